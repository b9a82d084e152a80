/** What plain SQLite makes of a workload. */
import { type Change, replay } from "../sql/change-stream.ts";
import { PlainConnection, sqlite } from "../sql/plain-sqlite.ts";
import { firstOf } from "./claims.ts";
import { inPlainDialect, type Workload } from "./workloads.ts";

function withSchema({ schema }: Workload): PlainConnection {
  const plain = new PlainConnection(":memory:");
  for (const sql of schema) plain.db.exec(sql);
  return plain;
}

const contentOf = (plain: PlainConnection, queries: readonly string[]): string =>
  JSON.stringify(queries.map((sql) => plain.run(sql).rows));

export class Expected {
  /** The results of all queries, and of those that a subscriber can answer, by the set of statements that has run. */
  readonly contents: readonly { readonly whole: string; readonly reported: string }[];
  readonly #workload: Workload;
  readonly #replayed = new Map<string, string>();

  constructor(workload: Workload) {
    const { statements, queries, virtualQueries } = workload;
    this.#workload = workload;
    this.contents = Array.from({ length: firstOf(statements.length) + 1 }, (_, set) => {
      using plain = withSchema(workload);
      for (const [at, sql] of statements.entries()) if (set & (1 << at)) plain.db.exec(inPlainDialect(sql));
      return { whole: contentOf(plain, [...queries, ...virtualQueries]), reported: contentOf(plain, queries) };
    });
  }

  /** Returns what a subscriber has after these changes. */
  afterChanges(changes: readonly Change[]): string {
    const key = JSON.stringify(changes);
    const content = this.#replayed.get(key) ?? this.#replay(changes);
    this.#replayed.set(key, content);
    return content;
  }

  #replay(changes: readonly Change[]): string {
    using plain = withSchema(this.#workload);
    sqlite.capi.sqlite3_db_config(plain.db, sqlite.capi.SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, 0);
    for (const change of changes) replay(plain, { ...change, sql: inPlainDialect(change.sql) });
    return contentOf(plain, this.#workload.queries);
  }
}

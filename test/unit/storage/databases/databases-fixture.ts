import { present, term } from "../../../../src/core/base/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import type { DatabaseCommand } from "../../../../src/core/sql/request/mod.ts";
import type { Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { DatabaseRows } from "../../../../src/core/storage/databases/mod.ts";
import type { WorkRequest } from "../../../../src/core/storage/work/mod.ts";
import { type Ask, GroupEngine, resultText } from "../writer/group-fixture.ts";

/** A writer with named databases. */
export class DatabasesEngine extends GroupEngine {
  commandRequest(command: DatabaseCommand): WorkRequest {
    return { ...this.request({ sql: JSON.stringify(command) }), kind: kinds.catalog };
  }

  /** Runs the catalog commands as one group. Returns the last response. */
  command(...orders: DatabaseCommand[]): string {
    return resultText(
      present(this.runRequests(orders.map((command) => this.commandRequest(command))).at(-1), "an command ran"),
    );
  }

  create(...names: string[]): void {
    this.command(...names.map((name) => ({ type: "create", name }) as const));
  }

  /** Returns the number of sweeps that were needed. */
  sweepAll(): number {
    let count = 1;
    while (this.command({ type: "sweep", isAnnounced: true }).includes(`"needsSweep":true`)) count++;
    return count;
  }

  /** Runs statements in a database, and returns the response. */
  in(database: string, ...sql: string[]): string {
    return this.run(ask(database, ...sql)).join();
  }

  /** Returns the rows of a query, or its error. Without a name it runs in the default database. */
  values(database: string | undefined, sql: string): unknown {
    const [text = ""] = this.run({ endpoint: "request", sql: [sql], options: database ? { database } : {} });
    const [result] = text.startsWith("{") ? JSON.parse(text).results : [{ error: text }];
    return result.error ?? result.values ?? [];
  }

  count(from: string): number {
    return Number(this.connection.firstColumn(`SELECT count(*) FROM ${from}`)[0]);
  }

  /** Gives a database the pages of another engine's first one, as a loaded file does. */
  takePages(name: string, { storage }: GroupEngine): void {
    const rows = new DatabaseRows(this.connection);
    const page = new Uint8Array(storage.pageSize);
    this.connection.run("BEGIN");
    const database = present(rows.find(name), "the database exists");
    for (let pgno = 1; pgno <= storage.pageCount; pgno++) {
      storage.readPage(pgno, page);
      rows.write(database, pgno, page);
    }
    rows.truncate(database, storage.pageCount);
    this.connection.run("COMMIT");
    this.command({ type: "sweep" });
  }
}

export const ask = (database: string, ...sql: string[]): Ask => ({ endpoint: "request", sql, options: { database } });

/** Returns SQL that adds rows of about 1 kB to `t(v)`. */
export const fill = (rows: number, letter = "x"): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows})
   INSERT INTO t(v) SELECT printf('%.*c', 1000, '${letter}') || i FROM n`;

/** Runs a request in a standalone database, with the fresh counters that a named one has. */
export function runInTwin(twin: GroupEngine, ask: Ask): string {
  twin.connection.restoreCounters({ lastInsertRowid: 0n, changes: 0, totalChanges: 0 });
  return twin.runAlone(ask);
}

export function copyOf({ storage }: GroupEngine, instance: Sqlite): GroupEngine {
  const copy = new GroupEngine(instance, false, storage.pageSize);
  copy.close();
  const page = new Uint8Array(storage.pageSize);
  for (let pgno = 1; pgno <= storage.pageCount; pgno++) {
    storage.readPage(pgno, page);
    copy.storage.writePage(pgno, page);
  }
  copy.storage.appendPending(term(1), new Uint8Array(0));
  return copy;
}

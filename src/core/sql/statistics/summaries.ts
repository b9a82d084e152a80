import { type KnownSchema, sqlSummary, summaryReadBytesMax } from "../request/mod.ts";
import type { SqlConnection, SqlStatement } from "../sqlite/mod.ts";
import { statementEnd, templateOf, WordReader } from "../words/mod.ts";

const summaryLengthMax = 2000;
/** Limits the total length of a thread's keys and summaries. */
const cachedLengthMax = 256 * 1024;

/** Summarizes the first statement of `sql`. */
export function summarize(sql: Uint8Array, schema?: KnownSchema): string {
  const { at } = new WordReader(sql);
  const start = sql.subarray(at, at + summaryReadBytesMax + 1);
  return sqlSummary(start.subarray(0, statementEnd(start, 0)), summaryLengthMax, schema);
}

/** Caches a thread's summaries for statements that differ only in their literals, because summarizing costs as much as a short statement. */
export class Summaries {
  readonly #byKey = new Map<string, string>();
  #length = 0;

  find(connection: SqlConnection, sql: Uint8Array): string | null {
    const key = keyOf(connection, sql);
    return key === null ? null : (this.#byKey.get(key) ?? null);
  }

  findOrAdd(connection: SqlConnection, statement: SqlStatement, sql: Uint8Array): string {
    const key = keyOf(connection, sql);
    const known = key === null ? undefined : this.#byKey.get(key);
    if (known !== undefined) return known;
    const summary = summarize(sql, {
      resultTables: () =>
        Array.from({ length: statement.columnCount() }, (_, at) => statement.columnTableName(at) ?? []).flat(),
      hasColumn: (table, column) => connection.hasColumn(table, column),
    });
    if (key === null) return summary;
    if (this.#length > cachedLengthMax) {
      this.#byKey.clear();
      this.#length = 0;
    }
    this.#byKey.set(key, summary);
    this.#length += key.length + summary.length;
    return summary;
  }
}

function keyOf(connection: SqlConnection, sql: Uint8Array): string | null {
  const template = templateOf(sql, summaryReadBytesMax);
  // The schema decides whether a word in double quotes is a name or a value.
  return template?.includes('"') ? `${connection.schemaKey} ${template}` : template;
}

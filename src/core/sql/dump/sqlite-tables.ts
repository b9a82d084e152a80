/**
 * Many tools dump `sqlite_sequence` and `sqlite_stat1` to `sqlite_stat4` like any table, although only SQLite may create them. In a load,
 * such a table appears as soon as a statement needs it, and a refused DROP or CREATE of it is skipped. So are the rows of the statistics
 * that this build doesn't use.
 *
 * A dump may also list a table's counter and statistics before it drops and creates that table, and SQLite deletes them with the old table.
 * They are meant for the new one, so they are put back.
 */
import { done, type Outcome } from "../../base/mod.ts";
import { type SqlConnection, type SqlError, untrustedColumn } from "../sqlite/mod.ts";
import { isOnSqliteTable, quotedText, readTableStatement, WordReader } from "../words/mod.ts";

interface UsedTable {
  readonly createSql: string;
  /** The column that names the table which a row is about. */
  readonly subject: string;
  /** Selects a row as SQL values. */
  readonly values: string;
}

const usedTables: ReadonlyMap<string, UsedTable> = new Map(
  Object.entries({
    sqlite_sequence: {
      createSql: "CREATE TABLE quolite_sequence(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE quolite_sequence",
      subject: "name",
      values: "format('%Q,%d', name, seq)",
    },
    sqlite_stat1: {
      createSql: "ANALYZE main.sqlite_schema",
      subject: "tbl",
      values: "format('%Q,%Q,%Q', tbl, idx, stat)",
    },
  }),
);

/** Loading a table's rows has created a counter beside the dump's, and some tools write counters as text. */
const irregularCounters = `SELECT name, min(rowid) AS first, max(CAST(seq AS INTEGER)) AS highest FROM main.sqlite_sequence
  GROUP BY name HAVING count(*) > 1 OR typeof(max(seq)) = 'text'`;
const mergeCounters = `UPDATE main.sqlite_sequence SET seq = highest FROM (${irregularCounters}) WHERE sqlite_sequence.rowid = first;
  DELETE FROM main.sqlite_sequence WHERE rowid NOT IN (SELECT min(rowid) FROM main.sqlite_sequence GROUP BY name)`;

export class SqliteTables {
  readonly #connection: SqlConnection;
  /** For each of SQLite's tables that the load has inserted into, the row ID after which its rows begin. */
  readonly #loadedAfter = new Map<string, number>();
  /** The statements that put back the rows about a dropped table. Empty once the load has created the table, whose own DROP is final. */
  readonly #restoring = new Map<string, readonly string[]>();
  /** True once it has changed the database by itself. */
  hasRun = false;

  constructor(connection: SqlConnection) {
    this.#connection = connection;
  }

  /** Call before the statement at `from` is prepared. */
  prepareFor(sql: Uint8Array, from: number): Outcome<unknown, SqlError> {
    const statement = readTableStatement(new WordReader(sql, from));
    if (statement?.schema !== "main") return done(null);
    const { verb, table } = statement;
    const used = usedTables.get(table);
    if (used !== undefined) {
      if (verb === "insert") this.#noteInsert(table);
      return verb === "drop" || this.#connection.hasTable(table) ? done(null) : this.#run(used.createSql);
    }
    if (verb === "drop" && !this.#restoring.has(table)) this.#restoring.set(table, this.#loadedRowsAbout(table));
    return verb === "create" ? this.#restore(table) : done(null);
  }

  /** Leaves each table one counter, the highest, so that no ID is used again. */
  finish(): Outcome<unknown, SqlError> {
    const irregular = untrustedColumn(this.#connection, irregularCounters);
    return irregular.ok && irregular.value.length > 0 ? this.#run(mergeCounters) : done(null);
  }

  #noteInsert(table: string): void {
    const last = Number(this.#connection.firstColumn(`SELECT ifnull(max(rowid), 0) FROM main.${table}`)[0] ?? 0);
    this.#loadedAfter.set(table, Math.min(last, this.#loadedAfter.get(table) ?? last));
  }

  #loadedRowsAbout(dropped: string): readonly string[] {
    return [...usedTables].flatMap(([table, { subject, values }]) => {
      const after = this.#loadedAfter.get(table);
      if (after === undefined || !this.#connection.hasTable(dropped)) return [];
      const isLoaded = `rowid > ${after} AND ${subject} = ${quotedText(dropped)} COLLATE NOCASE`;
      const rows = this.#connection.firstColumn(`SELECT ${values} FROM main.${table} WHERE ${isLoaded}`);
      return rows.map((row) => `INSERT INTO main.${table} VALUES(${row})`);
    });
  }

  #restore(created: string): Outcome<unknown, SqlError> {
    const inserts = this.#restoring.get(created) ?? [];
    this.#restoring.set(created, []);
    for (const insert of inserts) {
      const ran = untrustedColumn(this.#connection, insert);
      if (!ran.ok) return ran;
    }
    return done(null);
  }

  #run(sql: string): Outcome<unknown, SqlError> {
    this.hasRun = true;
    return this.#connection.run(sql);
  }
}

/** Whether a load goes on without the statement at `from`, which SQLite has refused. */
export function isSkipped(sql: Uint8Array, from: number, refusal: SqlError): boolean {
  const words = new WordReader(sql, from);
  const statement = readTableStatement(words);
  if (statement === null || !isOnSqliteTable(statement)) return false;
  if (statement.verb === "drop") return words.isAtEnd;
  if (statement.verb !== "create")
    return !usedTables.has(statement.table) && refusal.message.startsWith("no such table");
  if (!words.takeSign("(")) return false;
  while (words.name() !== null || words.takeSign(","));
  return words.takeSign(")") && words.isAtEnd;
}

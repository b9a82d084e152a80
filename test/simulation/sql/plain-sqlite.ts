/** SQLite's official build with its own JavaScript, VFS and instance. None of quolite's code runs here. */
import sqlite3InitModule, { type Database, type SqlValue } from "@sqlite.org/sqlite-wasm";
import { type Answer, type Expected, exactValue, failedWith, hasFailed } from "./answer.ts";
import { hasChildRows, inPlainDialect, lacksInsert, lacksValue } from "./differences.ts";

export const sqlite = await sqlite3InitModule();
// It would print each statement that fails.
sqlite.config.warn = () => undefined;
const { capi } = sqlite;
/** Offsets of `nDeferredCons` and `nDeferredImmCons` in the structure `sqlite3`. */
const deferredCounterOffsets = [536, 544];

/** Creates or replaces a file in the build's in-memory file system. */
export function putFile(name: string, bytes: Uint8Array = new Uint8Array(0)): void {
  // The header of a backup asks for WAL mode, which this VFS lacks.
  capi.sqlite3_js_posix_create_file(name, new Uint8Array(bytes).fill(1, 18, 20));
}

export function fileOf(name: string): Uint8Array {
  using connection = new PlainConnection(name);
  return connection.image();
}

/** What quolite enforces for a client, beyond SQLite's defaults. */
export interface Rules {
  readonly foreignKeys?: boolean;
  /** An unknown name in double quotes is an error, unless it is in a stored definition or in a query of the schema. */
  readonly names?: boolean;
  /** DROP TABLE fails if it could delete or change rows of another table. */
  readonly childRows?: boolean;
  /** `last_insert_rowid()` fails instead of returning 0. */
  readonly rowId?: boolean;
}

/** One client's connection. */
export class PlainConnection implements Disposable {
  readonly db: Database;
  readonly #rules: Rules;
  /** After an INSERT that has changed nothing, or a command of FTS5, whose row ID is 0, `last_insert_rowid()` may return 0. */
  #hasSkippedInsert = false;

  constructor(file: string, rules: Rules = {}) {
    this.#rules = rules;
    this.db = new sqlite.oo1.DB(file);
    this.db.createFunction("libsql_vector_idx", () => 0, { arity: -1, deterministic: true });
    for (const option of [capi.SQLITE_DBCONFIG_DQS_DML, capi.SQLITE_DBCONFIG_DQS_DDL])
      capi.sqlite3_db_config(this.db, option, 1, 0);
    this.#exec(`PRAGMA journal_mode=MEMORY; PRAGMA synchronous=OFF; PRAGMA foreign_keys=${rules.foreignKeys === true}`);
    if (rules.rowId) this.db.createFunction("last_insert_rowid", () => this.#lastRowId(), { arity: 0 });
  }

  /** Begins another call of the library. */
  forgetRowId(): void {
    capi.sqlite3_set_last_insert_rowid(this.db, 0n);
    this.#hasSkippedInsert = false;
  }

  get inTransaction(): boolean {
    return capi.sqlite3_get_autocommit(this.db) === 0;
  }

  /** A COMMIT also fails on negative counts, which `sqlite3_db_status` doesn't report. */
  get hasDeferredViolations(): boolean {
    return deferredCounterOffsets.some((offset) => sqlite.wasm.peek32(Number(this.db.pointer) + offset) !== 0);
  }

  /** Returns the database's file, with the changes of the open transaction. */
  image(): Buffer {
    return Buffer.from(capi.sqlite3_js_db_export(this.db));
  }

  /** Forgets the schema and the pages, because SQLite too can miss another connection's changes. */
  refresh(): void {
    this.#exec("PRAGMA writable_schema=RESET; PRAGMA shrink_memory");
  }

  run(sql: string, values: readonly SqlValue[] = []): Expected {
    const { inTransaction } = this;
    // The PRAGMA has no effect then, except that it damages the built-in LIKE of all connections, also in later seeds.
    if (sql.startsWith("PRAGMA case_sensitive_like") && this.#hasRunningStatement)
      return { sql, columns: [], rows: [] };
    if (this.#rules.childRows && this.#dropsChildRows(sql)) return { sql, error: hasChildRows };
    try {
      return { sql, ...this.#answerWithValidSchema(this.#withNames(inPlainDialect(sql)), values) };
    } catch (error) {
      if (!(error instanceof sqlite.SQLite3Error)) throw error;
      // Until the next read, a failed ALTER TABLE leaves its schema parsed, and an R-Tree keeps its lock after a failed write or
      // the rollback that one causes.
      if (/^ALTER| r /.test(sql) || inTransaction !== this.inTransaction)
        this.#exec("SELECT 1 FROM sqlite_schema LIMIT 0");
      return { sql, ...failedWith(error.message) };
    } finally {
      // After a failed ALTER TABLE, SQLite may keep a schema that is then rolled back. A missing table makes it check.
      if (inTransaction && (sql.startsWith("ROLLBACK") || !this.inTransaction))
        this.#exec("SELECT 1 FROM sqlite_missing");
    }
  }

  describe(sql: string): Expected {
    try {
      const statement = this.db.prepare(this.#withNames(sql));
      const columns = statement.columnCount === 0 ? [] : statement.getColumnNames();
      statement.finalize();
      return { sql, columns };
    } catch (error) {
      return { sql, ...failedWith((error as Error).message) };
    }
  }

  /** Runs all statements, and then a ROLLBACK if they have left a transaction open. */
  runAll(sqls: readonly string[]): Expected[] {
    const answers = sqls.map((sql) => this.run(sql));
    return this.inTransaction ? [...answers, this.run("ROLLBACK")] : answers;
  }

  runUntilError(sqls: readonly string[]): Expected[] {
    const answers: Expected[] = [];
    for (const sql of sqls) if (!answers.some(hasFailed)) answers.push(this.run(sql));
    return answers;
  }

  /** Runs all statements or none. If the COMMIT fails, its answer is the only one. */
  runAtomically(sqls: readonly string[]): Expected[] {
    const answers = this.runUntilError(["BEGIN", ...sqls, "COMMIT"]).slice(1);
    if (this.inTransaction) this.run("ROLLBACK");
    const commit = answers[sqls.length];
    return commit && hasFailed(commit) ? [commit] : answers.slice(0, sqls.length);
  }

  /** Begins a transaction, and runs statements until one of them ends it. */
  runInTransaction(sqls: readonly string[]): Expected[] {
    this.run("BEGIN");
    return sqls.flatMap((sql) => (this.inTransaction ? this.run(sql) : []));
  }

  [Symbol.dispose](): void {
    this.db.close();
  }

  /** A name in backticks is never a string. A statement that fails in any case keeps its own error. */
  #withNames(sql: string): string {
    if (!this.#rules.names || !sql.includes('"') || sql.includes("sqlite_schema")) return sql;
    this.db.prepare(sql).finalize();
    return sql.replaceAll('"', "`");
  }

  #lastRowId(): bigint {
    const id = capi.sqlite3_last_insert_rowid(this.db);
    if (id === 0n && !this.#hasSkippedInsert) throw new sqlite.SQLite3Error(lacksInsert);
    return id;
  }

  #dropsChildRows(sql: string): boolean {
    const parent = /^DROP TABLE (?:IF EXISTS )?(t\d)$/.exec(sql)?.[1];
    if (parent === undefined) return false;
    const rowsOf = (query: string) => this.run(query).rows ?? [];
    const keys = rowsOf(
      `SELECT name, "from" FROM sqlite_schema, pragma_foreign_key_list(name)
      WHERE name <> '${parent}' AND "table" = '${parent}' AND on_delete <> 'NO ACTION'`,
    );
    return keys.some(
      ([child, key]) => rowsOf(`SELECT 1 FROM ${child} AS c, ${parent} WHERE c.${key} NOTNULL`).length > 0,
    );
  }

  /** An R-Tree keeps a statement running from a write until the end of the transaction. */
  get #hasRunningStatement(): boolean {
    let statement = capi.sqlite3_next_stmt(this.db, 0);
    while (statement !== 0 && !capi.sqlite3_stmt_busy(statement))
      statement = capi.sqlite3_next_stmt(this.db, statement);
    return statement !== 0;
  }

  /** While an R-Tree's statement is running, a schema that was rolled back can stay, and no other virtual table can be opened. */
  #answerWithValidSchema(sql: string, values: readonly SqlValue[]): Answer {
    try {
      return this.#answer(sql, values);
    } catch (error) {
      if (!(error instanceof sqlite.SQLite3Error) || error.resultCode !== capi.SQLITE_SCHEMA) throw error;
      this.refresh();
      return this.#answer(sql, values);
    }
  }

  #answer(sql: string, values: readonly SqlValue[]): Answer {
    const idBefore = capi.sqlite3_last_insert_rowid(this.db);
    const statement = this.db.prepare(sql);
    try {
      if (values.length > 0) statement.bind(values);
      else if (statement.parameterCount > 0) return { error: lacksValue };
      const rows = [];
      while (statement.step()) rows.push(statement.get([]).map(exactValue));
      const columns = statement.columnCount === 0 ? [] : statement.getColumnNames();
      if (!/^(?:INSERT|REPLACE|UPDATE|DELETE)/.test(sql)) return { columns, rows };
      const id = capi.sqlite3_last_insert_rowid(this.db);
      const isInsert = /^(?:INSERT|REPLACE)/.test(sql);
      const hasInserted = isInsert && id !== idBefore;
      this.#hasSkippedInsert ||= isInsert && (this.db.changes() === 0 || sql.includes("f(f)"));
      return { columns, rows, changes: this.db.changes(), lastId: hasInserted ? Number(id) : undefined };
    } finally {
      statement.finalize();
    }
  }

  #exec(sql: string): void {
    capi.sqlite3_exec(this.db, sql, 0, 0, 0);
  }
}

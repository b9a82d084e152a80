import { done, failed, type Outcome } from "../../base/mod.ts";
import { ByteOutput, type ReadStep } from "../results/mod.ts";
import {
  isBuiltIn,
  isContentless,
  isDerived,
  isInnerTable,
  moduleOf,
  type SqlConnection,
  type SqlError,
  type SqlStatement,
  textRows,
} from "../sqlite/mod.ts";
import { quotedName } from "../words/mod.ts";
import { quotedText, SqlLiterals } from "./sql-literal.ts";

/** Generator that pauses when there are enough bytes. Returns the error that ended the dump, or null. */
type Writing = Generator<undefined, SqlError | null>;

interface Table {
  readonly name: string;
  readonly sql: string;
  /** "extension": a virtual table whose module SQLite itself lacks. */
  readonly kind: "table" | "virtual" | "extension";
}

const encoder = new TextEncoder();
/** `SQLITE_ERROR`: a module or collation is missing. */
const generalError = 1;
/** `SQLITE_CORRUPT_VTAB`: only this virtual table is damaged. */
const damagedVirtualTable = 267;
const sequenceTable = "sqlite_sequence";
const statisticsTable = "sqlite_stat1";
/** Statements that recreate SQLite's own tables, the same as in rqlite's dumps. */
const ownTables = new Map([
  [sequenceTable, `DELETE FROM "${sequenceTable}";`],
  [statisticsTable, 'ANALYZE "sqlite_master";'],
]);

/**
 * SQL text of one snapshot of a connection's database, written in parts. The dump recreates virtual tables and fills
 * them by INSERT. It omits their inner tables, because SQL may not write to those. SQLite's own tables come last,
 * because creating the other tables creates them. A comment replaces what can't be read.
 */
export class SqlDump {
  readonly #connection: SqlConnection;
  readonly #tables: ReadonlySet<string>;
  readonly #output = new ByteOutput();
  readonly #writing: Writing;
  #bytesMax = 0;
  #closed = false;

  /** `tables` limits the dump to tables with these exact names; empty means all. */
  constructor(connection: SqlConnection, tables: readonly string[]) {
    this.#connection = connection;
    this.#tables = new Set(tables);
    this.#writing = this.#write();
  }

  /** Returns about `bytesMax` more bytes. Do not call it after "done" or "broken". */
  next(bytesMax: number): Extract<ReadStep, { type: "chunk" | "broken" }> {
    this.#bytesMax = bytesMax;
    const step = this.#writing.next();
    if (step.done !== true) return { type: "chunk", bytes: this.#output.take(), state: "more" };
    if (step.value !== null) return { type: "broken", reason: step.value.message };
    return { type: "chunk", bytes: this.#output.take(), state: "done" };
  }

  /** Ends the dump's transaction, also in the middle of the dump. May be called twice. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#writing.return(null);
    this.#connection.resetState();
  }

  *#write(): Writing {
    this.#line("PRAGMA foreign_keys=OFF;");
    this.#line("BEGIN TRANSACTION;");
    const begun = this.#connection.run("BEGIN");
    if (!begun.ok) return begun.error;
    const tables = this.#listTables();
    if (!tables.ok) return tables.error;
    for (const table of tables.value) {
      const error = yield* this.#writeTable(table);
      if (error !== null) return error;
    }
    const error = yield* this.#writeRest();
    if (error === null) this.#line("COMMIT;");
    return error;
  }

  #listTables(): Outcome<readonly Table[], SqlError> {
    const schema = textRows(
      this.#connection,
      "SELECT name, sql, rootpage = 0 FROM sqlite_schema WHERE type = 'table' AND sql NOT NULL ORDER BY name",
    );
    if (!schema.ok) return schema;
    const all = schema.value.map(
      ([name = "", sql = "", isVirtual]): Table => ({
        name,
        sql,
        kind: isVirtual !== "1" ? "table" : isBuiltIn(sql) ? "virtual" : "extension",
      }),
    );
    const virtual = all.filter(({ kind }) => kind === "virtual");
    const tables = all.filter(({ name }) => {
      if (name.startsWith("sqlite_") && !ownTables.has(name)) return false;
      if (this.#tables.size > 0 && !this.#tables.has(name)) return false;
      return !virtual.some((table) => isInnerTable(this.#connection, table, name));
    });
    return done([
      ...tables.filter(({ name }) => !ownTables.has(name)),
      ...tables.filter(({ name }) => ownTables.has(name)),
    ]);
  }

  *#writeTable({ name, sql, kind }: Table): Writing {
    if (kind === "extension") {
      this.#writeExtensionTable(name, sql);
      return null;
    }
    const columns = this.#contentColumns(name);
    if (!columns.ok) return this.#leaveOut(name, columns.error);
    this.#line(`${ownTables.get(name) ?? sql};`);
    const quoted = columns.value.map(quotedName);
    if (kind === "table" || moduleOf(sql)?.startsWith("rtree")) {
      return yield* this.#writeRows(`${quotedName(name)} VALUES(`, quoted, name);
    }
    if (isDerived(sql)) return null;
    const settings = this.#writeSettings(name);
    if (settings !== null) return settings;
    if (isContentless(sql)) {
      this.#line(`-- ${JSON.stringify(name)} keeps no content of its own: its index can't be dumped`);
      return null;
    }
    const list = ["rowid", ...quoted];
    return yield* this.#writeRows(`${quotedName(name)}(${list.join(",")}) VALUES(`, list, name);
  }

  /**
   * Writes a table of an extension into the schema, as `sqlite3` does. Its inner tables follow as ordinary ones, so the dump
   * can be made and loaded without the extension.
   */
  #writeExtensionTable(name: string, sql: string): void {
    const [table, definition] = [name, sql].map(quotedText);
    this.#line("PRAGMA writable_schema=ON;");
    this.#line(
      `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql) VALUES('table',${table},${table},0,${definition});`,
    );
    this.#line("PRAGMA writable_schema=OFF;");
  }

  /** Writes the settings of an FTS5 table as the inserts that set them. */
  #writeSettings(name: string): SqlError | null {
    const settings = textRows(
      this.#connection,
      `SELECT quote(k), quote(v) FROM ${quotedName(`${name}_config`)} WHERE k <> 'version'`,
    );
    if (!settings.ok) return settings.error;
    const table = quotedName(name);
    for (const [key, value] of settings.value)
      this.#line(`INSERT INTO ${table}(${table},rank) VALUES(${key},${value});`);
    return null;
  }

  *#writeRows(head: string, columns: readonly string[], name: string): Writing {
    const quoteReal = this.#prepare("SELECT quote(?1)");
    if (!quoteReal.ok) return quoteReal.error;
    const literals = new SqlLiterals(quoteReal.value, this.#output);
    const prepared = this.#prepare(`SELECT ${columns.join(",")} FROM ${quotedName(name)}`);
    const insert = encoder.encode(`INSERT INTO ${head}`);
    const output = this.#output;
    try {
      if (!prepared.ok) return this.#leaveOut(name, prepared.error);
      const statement = prepared.value;
      for (;;) {
        const step = statement.step();
        if (typeof step === "object") return this.#leaveOut(name, step);
        if (step === "done") return null;
        output.raw(insert);
        for (let column = 0; column < columns.length; column++) {
          if (column > 0) output.byte(0x2c);
          literals.write(statement, column);
        }
        output.ascii(");\n");
        if (output.length >= this.#bytesMax) yield;
      }
    } finally {
      if (prepared.ok) prepared.value.release();
      quoteReal.value.release();
    }
  }

  /** Writes a comment instead of a table, or of its other rows. Returns errors that concern the whole dump. */
  #leaveOut(name: string, error: SqlError): SqlError | null {
    if ((error.code & 0xff) !== generalError && error.code !== damagedVirtualTable) return error;
    this.#line(`-- ${JSON.stringify(name)} can't be dumped: ${error.message.replaceAll(/\s+/g, " ")}`);
    return null;
  }

  /** Writes indexes, triggers and views in the order of their creation. With `tables`, only those of these tables. */
  *#writeRest(): Writing {
    const rest = textRows(
      this.#connection,
      "SELECT sql, tbl_name FROM sqlite_schema WHERE sql NOT NULL AND type IN ('index', 'trigger', 'view') ORDER BY rowid",
    );
    if (!rest.ok) return rest.error;
    for (const [sql, table = ""] of rest.value) {
      if (this.#tables.size > 0 && !this.#tables.has(table)) continue;
      this.#line(`${sql};`);
      if (this.#output.length >= this.#bytesMax) yield;
    }
    return null;
  }

  /** Returns the names of stored columns: neither generated nor hidden. */
  #contentColumns(table: string): Outcome<readonly string[], SqlError> {
    const columns = textRows(this.#connection, `PRAGMA main.table_xinfo(${quotedName(table)})`);
    if (!columns.ok) return columns;
    return done(columns.value.filter((column) => column[6] === "0").map(([, name = ""]) => name));
  }

  #prepare(sql: string): Outcome<SqlStatement, SqlError> {
    const prepared = this.#connection.prepare(encoder.encode(sql), 0);
    if (!prepared.ok) return prepared;
    const { statement } = prepared.value;
    return statement === null ? failed({ code: 1, message: `not a statement: ${sql}` }) : done(statement);
  }

  #line(text: string): void {
    this.#output.raw(encoder.encode(`${text}\n`));
  }
}

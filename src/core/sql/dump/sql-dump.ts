import { done, type Outcome, present, protocolTexts } from "../../base/mod.ts";
import { ByteOutput, type ReadStep } from "../results/mod.ts";
import {
  migrationsTable,
  ownerFinder,
  type SqlConnection,
  type SqlError,
  type SqlStatement,
  textRows,
} from "../sqlite/mod.ts";
import { withoutColumnOption } from "../vectors/mod.ts";
import {
  contentOf,
  foldCase,
  hasAutoincrement,
  innerEndings,
  isBuiltIn,
  isDerived,
  moduleOf,
  quotedName,
  quotedText,
  replaceTokens,
  terminated,
  wordOf,
} from "../words/mod.ts";
import { writeLiteral } from "./sql-literal.ts";
import { checkSelection } from "./table-selection.ts";
import { rowIdNames, storesUnknownRowIds, tablesWithUsedRowIds } from "./used-row-ids.ts";

/** Generator that pauses when there are enough bytes. */
type Writing = Generator<undefined, void>;

/** Thrown for an error of SQLite that ends the whole dump. */
class BrokenDump extends Error {}

/** Returns the value of an outcome, or ends the dump with its error. */
function must<T>(outcome: Outcome<T, SqlError>): T {
  if (!outcome.ok) throw new BrokenDump(outcome.error.message);
  return outcome.value;
}

interface Table {
  readonly name: string;
  readonly sql: string;
  /** "extension": a virtual table whose module SQLite itself lacks. */
  readonly kind: "table" | "virtual" | "extension";
  /** For a shadow table of one of SQLite's own modules, the name of its virtual table. */
  readonly owner?: string | undefined;
}

interface DumpOptions {
  /** Limits the dump to these tables and views. Empty means all. */
  readonly tables: readonly string[];
  /** Whether to write the row IDs that no column holds. */
  readonly keepsRowIds?: boolean;
  /** Whether the database's file contains named databases, which the dump then says that it lacks. */
  readonly hasNamedDatabases?: boolean;
}

/** When a dump writes the row IDs that no column holds. */
type RowIdWriting = "always" | "unless-consecutive" | "never";

const encoder = new TextEncoder();
/** `SQLITE_ERROR`: a tokenizer, a collation or another table is missing. */
const generalError = 1;
/** `SQLITE_CORRUPT_VTAB`: only this virtual table is damaged. */
const damagedVirtualTable = 267;
/** Statements that recreate SQLite's own tables, the same as in rqlite's dumps. */
const ownTables = new Map([
  ["sqlite_sequence", 'DELETE FROM "sqlite_sequence";'],
  ["sqlite_stat1", 'ANALYZE "sqlite_master";'],
]);
/** Views, triggers and virtual tables have no pages. */
const pagelessObjects = "SELECT sql FROM sqlite_schema WHERE rootpage = 0";
const allTables =
  "SELECT name, sql, rootpage = 0 FROM sqlite_schema WHERE type = 'table' AND sql NOT NULL ORDER BY name";
const allViews = "SELECT name FROM sqlite_schema WHERE type = 'view'";
const otherObjects =
  "SELECT sql, tbl_name FROM sqlite_schema WHERE sql NOT NULL AND type IN ('index', 'trigger', 'view') ORDER BY rowid";

/** Returns the error for a table that can't be read. It names the way out unless the cause concerns more than this table. */
function unreadable(name: string, { code, message }: SqlError): BrokenDump {
  if ((code & 0xff) !== generalError && code !== damagedVirtualTable) return new BrokenDump(message);
  const cure = "Take a backup without fmt=sql, or list the other tables in tables";
  return new BrokenDump(`the table ${JSON.stringify(name)} can't be read: ${message}. ${cure}`);
}

/**
 * Produces a SQL dump of one snapshot of a connection's database, in chunks. The dump recreates virtual tables and
 * fills them with INSERT, omitting their shadow tables, which only a load may write to. If their rows can't be read or
 * would build another index, it has the shadow tables instead. SQLite's own tables come last, because creating the other tables creates them. The dump
 * fails rather than leave out anything that was asked for.
 */
export class SqlDump {
  /** Name of the virtual table that is being read, or null. Its rows may come from a view, which can take any time. */
  virtualTable: string | null = null;
  readonly #connection: SqlConnection;
  readonly #options: DumpOptions;
  /** `options.tables` with their case folded. */
  readonly #tables: ReadonlySet<string>;
  /** The virtual tables so far that are dumped through their shadow tables. */
  readonly #opaque = new Set<string>();
  readonly #output = new ByteOutput();
  readonly #writing: Writing;
  #bytesMax = 0;
  #closed = false;

  constructor(connection: SqlConnection, options: DumpOptions) {
    this.#connection = connection;
    this.#options = options;
    this.#tables = new Set(options.tables.map(foldCase));
    this.#writing = this.#write();
  }

  /** Returns about `bytesMax` more bytes. Do not call it after "done" or "broken". */
  next(bytesMax: number): Extract<ReadStep, { type: "chunk" | "broken" }> {
    this.#bytesMax = bytesMax;
    try {
      const state = this.#writing.next().done === true ? "done" : "more";
      return { type: "chunk", bytes: this.#output.take(), state };
    } catch (thrown) {
      if (thrown instanceof BrokenDump) return { type: "broken", reason: thrown.message };
      throw thrown;
    }
  }

  /** Makes the running call of `next` return after the current row. */
  endChunk(): void {
    this.#bytesMax = 0;
  }

  /** Ends the dump's transaction, also in the middle of the dump. May be called twice. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#writing.return();
    this.#connection.resetState();
  }

  *#write(): Writing {
    this.#output.ascii(this.#options.hasNamedDatabases ? protocolTexts.partialDumpStart : protocolTexts.dumpStart);
    must(this.#connection.run("BEGIN"));
    const tables = this.#listTables();
    const definitions = this.#rows(pagelessObjects).flat();
    const numbered = tablesWithUsedRowIds(definitions);
    const otherRowIds = definitions.some(storesUnknownRowIds) ? "unless-consecutive" : "never";
    for (const table of tables) {
      // A virtual table's name sorts before those of its shadow tables.
      if (table.owner !== undefined && !this.#opaque.has(table.owner)) continue;
      this.virtualTable = table.kind === "virtual" ? table.name : null;
      const keepsRowIds = this.#options.keepsRowIds || numbered.has(foldCase(table.name));
      yield* this.#writeTable(table, keepsRowIds ? "always" : otherRowIds);
    }
    this.virtualTable = null;
    // Indexes, triggers and views come in the order of their creation.
    for (const [sql = "", table = ""] of this.#rows(otherObjects)) {
      if (this.#isWanted(table)) this.#line(terminated(withoutColumnOption(sql)));
      if (this.#output.length >= this.#bytesMax) yield;
    }
    if (tables.some(({ name }) => this.#isHistory(name)))
      this.#line(`PRAGMA user_version=${this.#rows("PRAGMA main.user_version")[0]?.[0]};`);
    this.#line("COMMIT;");
  }

  #listTables(): readonly Table[] {
    const all = this.#rows(allTables).map(
      ([name = "", sql = "", isVirtual]): Table => ({
        name,
        sql,
        kind: isVirtual !== "1" ? "table" : isBuiltIn(sql) ? "virtual" : "extension",
      }),
    );
    const virtual = all.filter(({ kind }) => kind === "virtual");
    const ownerOf = ownerFinder(this.#connection, virtual);
    const dumpable = all
      .filter(({ name }) => !name.startsWith("sqlite_") || ownTables.has(name))
      .map((table) => ({ ...table, owner: ownerOf(table.name)?.name }));
    const views = this.#rows(allViews).map(([name = ""]) => ({ name, owner: undefined }));
    const checked = checkSelection(this.#options.tables, [...dumpable, ...views]);
    if (!checked.ok) throw new BrokenDump(checked.error);
    // An extension may be missing, so only the beginning of their names tells its shadow tables, as in `sqlite3`.
    const named = all.filter(({ name, kind }) => kind === "extension" && this.#tables.has(foldCase(name)));
    const tables = dumpable.filter(
      ({ name, owner }) => this.#isWanted(owner ?? name) || named.some((table) => name.startsWith(`${table.name}_`)),
    );
    // `sqlite_sequence` outlives the last table that needs it, and then loading the dump would not create it.
    const hasSequences = all.some(({ sql, kind }) => kind === "table" && hasAutoincrement(sql));
    return [
      ...tables.filter(({ name }) => !name.startsWith("sqlite_")),
      ...tables.filter(({ name }) => ownTables.has(name) && (hasSequences || name !== "sqlite_sequence")),
    ];
  }

  #isWanted(table: string): boolean {
    return this.#tables.size === 0 || this.#tables.has(foldCase(table));
  }

  /** Only a dump of the whole database carries its migration history, which is this table and `user_version`. */
  #isHistory(table: string): boolean {
    return this.#tables.size === 0 && table === migrationsTable;
  }

  #writeDefinition(name: string, sql: string): void {
    if (this.#isHistory(name)) {
      // The table is hidden, so it is still there after a tool has dropped all tables that it can see.
      const definition = replaceTokens(sql, (token) =>
        wordOf(token) === "table" ? "TABLE IF NOT EXISTS" : token.text,
      );
      this.#line(terminated(definition));
      this.#line(`DELETE FROM ${quotedName(name)};`);
    } else this.#line(terminated(ownTables.get(name) ?? sql));
  }

  *#writeTable({ name, sql, kind }: Table, rowIds: RowIdWriting): Writing {
    if (kind === "extension") return this.#writeOpaqueTable(name, sql);
    if (kind === "virtual" && !(this.#hasReadableRows(name, sql) && (yield* this.#indexesItsRows(name, sql))))
      return this.#writeOpaqueTable(name, sql);
    const table = quotedName(name);
    const columns = textRows(this.#connection, `PRAGMA main.table_xinfo(${table})`);
    if (!columns.ok) throw unreadable(name, columns.error);
    this.#writeDefinition(name, sql);
    // Generated and hidden columns are not stored.
    const stored = columns.value.filter((column) => column[6] === "0").map(([, column = ""]) => quotedName(column));
    const rowId =
      rowIds !== "never" && kind === "table" && !ownTables.has(name) && this.#hiddenRowId(table, columns.value);
    if (rowId && (rowIds === "always" || !this.#isConsecutive(table, rowId)))
      return yield* this.#writeRows(`${table}(${[rowId, ...stored]})`, [rowId, ...stored], name);
    if (kind === "table" || moduleOf(sql)?.startsWith("rtree")) return yield* this.#writeRows(table, stored, name);
    if (isDerived(sql)) return;
    // The settings of an FTS5 table are set by inserts.
    const settings = `SELECT quote(k), quote(v) FROM ${quotedName(`${name}_config`)} WHERE k <> 'version'`;
    for (const [key, value] of this.#rows(settings))
      this.#line(`INSERT INTO ${table}(${table},rank) VALUES(${key},${value});`);
    const list = ["rowid", ...stored];
    yield* this.#writeRows(`${table}(${list.join(",")})`, list, name);
  }

  /** Returns false for a contentless FTS5 table, and for a table that needs something missing, such as an application's tokenizer. */
  #hasReadableRows(name: string, sql: string): boolean {
    const content = contentOf(sql);
    if (content === "") return false;
    const table = quotedName(name);
    // FTS5 looks for its tokenizer only in a search, and for its external content only when it reads a row.
    const probes = [`${table} LIMIT ${content === null ? 0 : 1}`, ...(isDerived(sql) ? [] : [`${table}('""')`])];
    return probes.every((probe) => {
      const read = textRows(this.#connection, `SELECT NULL FROM ${probe}`);
      if (!read.ok && (read.error.code & 0xff) !== generalError) throw unreadable(name, read.error);
      return read.ok;
    });
  }

  /** An FTS5 table shows all rows of its external content, whichever of them it has indexed. Only its table of sizes tells which those are. */
  *#indexesItsRows(name: string, sql: string): Generator<undefined, boolean> {
    if (contentOf(sql) === null) return true;
    if (!innerEndings(sql)?.includes("docsize")) return false;
    const sizes = quotedName(`${name}_docsize`);
    const indexedCount = Number(this.#connection.firstColumn(`SELECT count(*) FROM ${sizes}`)[0]);
    const select = must(
      this.#prepare(`SELECT EXISTS(SELECT 1 FROM ${sizes} WHERE id = shown.rowid) FROM ${quotedName(name)} AS shown`),
    );
    try {
      let count = 0;
      for (let step = select.step(); step !== "done"; step = select.step()) {
        if (step !== "row") throw unreadable(name, step);
        if (select.columnNumber(0) === 0 || ++count > indexedCount) return false;
        if (this.#output.length >= this.#bytesMax) yield;
      }
      return count === indexedCount;
    } finally {
      select.release();
    }
  }

  /** Returns a name for a table's row ID, unless it has none, has an INTEGER PRIMARY KEY, or has columns with all such names. */
  #hiddenRowId(table: string, columns: readonly (readonly string[])[]): string | undefined {
    const isWithoutRowId = this.#rows(`PRAGMA main.table_list(${table})`)[0]?.[4] === "1";
    const hasKeyIndex = this.#rows(`PRAGMA main.index_list(${table})`).some((index) => index[3] === "pk");
    if (isWithoutRowId || (!hasKeyIndex && columns.some((column) => column[5] === "1"))) return undefined;
    return rowIdNames.find((rowId) => columns.every(([, column = ""]) => foldCase(column) !== rowId));
  }

  /** Returns whether a table's rows are numbered from 1 without gaps, as a load would number them. */
  #isConsecutive(table: string, rowId: string): boolean {
    const of = (aggregate: string): string => `(SELECT ${aggregate} FROM ${table})`;
    const sql = `SELECT ${of(`min(${rowId})`)} = 1 AND ${of(`max(${rowId})`)} = ${of("count(*)")}`;
    return this.#connection.firstColumn(sql)[0] === "1";
  }

  /**
   * Writes a virtual table as an INSERT into the schema, as `sqlite3` does. Its shadow tables follow as
   * ordinary ones, so the dump can be made and loaded without using the table's module.
   */
  #writeOpaqueTable(name: string, sql: string): void {
    this.#opaque.add(name);
    const [table, definition] = [name, sql].map(quotedText);
    this.#line("PRAGMA writable_schema=ON;");
    this.#line(
      `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql) VALUES('table',${table},${table},0,${definition});`,
    );
    this.#line("PRAGMA writable_schema=OFF;");
  }

  /** Writes an INSERT for each row of the table `name`. `target` follows INSERT INTO. */
  *#writeRows(target: string, columns: readonly string[], name: string): Writing {
    const output = this.#output;
    const insert = encoder.encode(`INSERT INTO ${target} VALUES(`);
    const quoteReal = must(this.#prepare("SELECT quote(?1)"));
    // A covering index would yield the rows in another order than that of their row IDs.
    const select = this.#prepare(`SELECT ${columns.join(",")} FROM ${quotedName(name)} NOT INDEXED`);
    try {
      if (!select.ok) throw unreadable(name, select.error);
      for (let step = select.value.step(); step !== "done"; step = select.value.step()) {
        if (step !== "row") throw unreadable(name, step);
        output.raw(insert);
        for (let column = 0; column < columns.length; column++) {
          if (column > 0) output.byte(0x2c);
          writeLiteral(output, select.value, column, quoteReal);
        }
        output.ascii(");\n");
        if (output.length >= this.#bytesMax) yield;
      }
    } finally {
      if (select.ok) select.value.release();
      quoteReal.release();
    }
  }

  #rows(sql: string): readonly (readonly string[])[] {
    return must(textRows(this.#connection, sql));
  }

  #prepare(sql: string): Outcome<SqlStatement, SqlError> {
    const prepared = this.#connection.prepare(encoder.encode(sql), 0);
    return prepared.ok ? done(present(prepared.value.statement, "the text has a SELECT")) : prepared;
  }

  #line(text: string): void {
    this.#output.raw(encoder.encode(`${text}\n`));
  }
}

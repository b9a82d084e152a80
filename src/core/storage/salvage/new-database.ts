/** The database that receives the salvaged rows. */
import type { FileHandle } from "../../ports/mod.ts";
import {
  type SqlConnection,
  type Sqlite,
  SqliteCrash,
  type SqlStatement,
  textRows,
  type WritablePageStore,
} from "../../sql/sqlite/mod.ts";
import { foldCase, quotedName } from "../../sql/words/mod.ts";
import { WritableFilePages } from "../files/mod.ts";
import type { Row } from "./damaged-trees.ts";
import { textValue, type Value } from "./records.ts";

const cacheBytes = 16 * 1024 * 1024;
/** SQLite allows 2,000 columns, of which `lost_and_found` needs four for itself. */
const foundValuesMax = 1996;

/** How the records of a table or index are laid out. */
export interface Layout {
  readonly hasRowIds: boolean;
  /** The quoted name under which the row ID is inserted, if there is one. */
  readonly rowIdName: string | undefined;
  /** For each value of a record, its quoted column, or null if SQLite computes it. */
  readonly columns: readonly (string | null)[];
  /** The position of the INTEGER PRIMARY KEY, which records store as NULL, or -1. */
  readonly aliasAt: number;
}

export class NewDatabase {
  readonly connection: SqlConnection;
  readonly store: WritablePageStore;
  /** The table for rows that can't go back into their own. */
  foundTable = "lost_and_found";
  #foundColumns: number | null = null;

  /** Empties `file`. */
  constructor(sqlite: Sqlite, file: FileHandle, pageSize: number) {
    file.truncate(0);
    this.store = new WritableFilePages(file, pageSize, 0);
    this.connection = sqlite.openWriter(this.store, { foreignKeys: false, cacheBytes });
    this.run("PRAGMA ignore_check_constraints=ON");
  }

  /** Runs SQL that damage can't make fail. It may write to the schema table. */
  run(sql: string): void {
    const result = this.connection.runOnSchema(sql);
    if (!result.ok) throw new SqliteCrash(result.error.message);
  }

  /** Returns no rows if the query fails. */
  query(sql: string): readonly (readonly string[])[] {
    const rows = textRows(this.connection, sql);
    return rows.ok ? rows.value : [];
  }

  /** `target` is a quoted table, optionally with columns. Returns false if the row violates a constraint. */
  insert(target: string, values: readonly Value[]): boolean {
    const sql = `INSERT OR ABORT INTO ${target} VALUES(${"?,".repeat(values.length).slice(0, -1)})`;
    return this.connection.runNested(
      sql,
      (statement) => bindValues(statement, values),
      () => null,
      "all-tables",
    ).ok;
  }

  /** A record from before an ADD COLUMN is short, and gets the defaults. Returns false if the row doesn't fit. */
  insertRow(table: string, { hasRowIds, rowIdName, columns }: Layout, row: Row): boolean {
    if (!row.isWhole || row.values.length > columns.length || hasRowIds !== (row.rowId !== null)) return false;
    const names = columns.slice(0, row.values.length).filter((name) => name !== null);
    const values = row.values.filter((_, at) => columns[at] !== null);
    if (rowIdName !== undefined) {
      names.push(rowIdName);
      values.push(row.rowId);
    }
    return this.insert(`${quotedName(table)}(${names.join()})`, values);
  }

  /** Keeps a row in `foundTable`. `root` is the page number that it shares with related rows. */
  keepFound(reason: string, table: string | null, root: number, row: Row): void {
    const values = row.values.slice(0, foundValuesMax);
    if (this.#foundColumns === null) this.run(`CREATE TABLE ${this.foundTable}(reason, source, root, row_id)`);
    this.#foundColumns ??= 0;
    while (this.#foundColumns < values.length) this.run(`ALTER TABLE ${this.foundTable} ADD c${this.#foundColumns++}`);
    const target = `${this.foundTable}(reason, source, root, row_id${values.map((_, at) => `, c${at}`).join("")})`;
    this.insert(target, [
      textValue(reason),
      table === null ? null : textValue(table),
      BigInt(root),
      row.rowId,
      ...values,
    ]);
  }

  /** Returns null if there is no such table or index. */
  layoutOf(object: string): Layout | null {
    const about = (pragma: string): readonly (readonly string[])[] =>
      this.query(`PRAGMA ${pragma}(${quotedName(object)})`);
    const declared = about("table_xinfo").map(([, name = "", , , , key, hidden]) => ({
      name,
      isKey: key !== "0",
      isVirtual: hidden === "2",
      column: hidden === "0" ? quotedName(name) : null,
    }));
    const keyed = about("index_xinfo").map(([, id]) => declared[Number(id)]?.column ?? null);
    if (keyed.length > 0) return { hasRowIds: false, rowIdName: undefined, columns: keyed, aliasAt: -1 };
    if (declared.length === 0) return null;
    const stored = declared.filter(({ isVirtual }) => !isVirtual);
    const hasKeyIndex = about("index_list").some(([, , , origin]) => origin === "pk");
    const aliasAt = hasKeyIndex ? -1 : stored.findIndex(({ isKey }) => isKey);
    const free = ["rowid", "_rowid_", "oid"].find((word) => declared.every(({ name }) => foldCase(name) !== word));
    const columns = stored.map(({ column }, at) => (at === aliasAt ? null : column));
    return { hasRowIds: true, rowIdName: stored[aliasAt]?.column ?? free, columns, aliasAt };
  }

  /** Commits and closes the database. Returns the report's lines about `foundTable`. */
  finish(): readonly string[] {
    const found = this.query(`SELECT count(*), reason FROM ${this.foundTable} GROUP BY reason`);
    this.run("COMMIT");
    this.connection.close();
    return found.map(
      ([count, reason]) => `uncertain: rows set aside in the table ${this.foundTable} as "${reason}": ${count}`,
    );
  }
}

function bindValues(statement: SqlStatement, values: readonly Value[]): void {
  for (const [at, value] of values.entries()) {
    if (value === null) statement.bindNull(at + 1);
    else if (typeof value === "bigint") statement.bindInteger(at + 1, value);
    else if (typeof value === "number") statement.bindReal(at + 1, value);
    else if ("utf8" in value) statement.bindText(at + 1, value.utf8);
    else statement.bindBlob(at + 1, value);
  }
}

import { waitingPrefix } from "../../base/mod.ts";
import { quotedName } from "../../sql/dump/mod.ts";
import { isInnerTable, type SqlConnection, type SqlStatement } from "../../sql/sqlite/mod.ts";
import type { ChangedColumn, ChangedTable } from "../rows/mod.ts";

/** A table of the schema. */
export interface CatalogTable extends ChangedTable {
  /** The text of its CREATE statement. */
  readonly sql: string;
  /** A virtual table has no rows of its own. */
  readonly isVirtual: boolean;
  /** False for tables whose changes are not recorded. */
  readonly isRecorded: boolean;
  /** Place of the INTEGER PRIMARY KEY, which is the row ID; -1: there is none. */
  readonly rowIdColumn: number;
}

/**
 * FTS5 writes these inside of savepoint callbacks, so it can't be told which changes SQLite has undone. Nobody else
 * can read their content.
 */
const unrecorded = /_(?:data|idx)$/;

/** See sqlite.org/datatype3.html, section 3.1. */
const hasRealAffinity = (type: string): boolean =>
  /REAL|FLOA|DOUB/i.test(type) && !/INT|CHAR|CLOB|TEXT|BLOB/i.test(type);
const virtualColumn = 2;

const decoder = new TextDecoder();
const text = (row: SqlStatement, column: number): string => decoder.decode(row.columnBytes(column));

/** The schema's tables as SQLite has them. */
export class TableCatalog {
  #tables: ReadonlyMap<string, CatalogTable>;
  /** Value of `PRAGMA schema_version`. */
  version = -1;
  /** The schema's name in SQL, quoted. */
  readonly schema: string;

  /** Tables of another catalog spare describing them again. `alias`: that of an attached database. */
  constructor(known: ReadonlyMap<string, CatalogTable> = new Map(), alias = "main") {
    this.#tables = known;
    this.schema = quotedName(alias);
  }

  get tables(): ReadonlyMap<string, CatalogTable> {
    return this.#tables;
  }

  /** Reads the schema. Tables that have not changed stay the same objects. Returns SQLite's message if that fails. */
  refresh(connection: SqlConnection): string | null {
    const found: { readonly name: string; readonly sql: string; readonly isVirtual: boolean }[] = [];
    const read = connection.read(
      `SELECT name, sql, rootpage = 0 FROM ${this.schema}.sqlite_schema WHERE type = 'table'`,
      (row) => found.push({ name: text(row, 0), sql: text(row, 1), isVirtual: row.columnNumber(2) === 1 }),
    );
    if (!read.ok) return read.error.message;
    const virtual = found.filter(({ isVirtual }) => isVirtual);
    const tables = new Map<string, CatalogTable>();
    for (const { name, sql, isVirtual } of found) {
      const known = this.#tables.get(name);
      const isInner = virtual.some((table) => isInnerTable(connection, table, name));
      const isWaiting = name.startsWith(waitingPrefix);
      const isInternal = isInner || isWaiting || name.startsWith("sqlite_");
      if (known?.sql === sql && known.isInternal === isInternal) {
        tables.set(name, known);
        continue;
      }
      const described = isVirtual
        ? { hasRowIds: true, columns: [], rowIdColumn: -1 }
        : describe(connection, this.schema, name);
      if (typeof described === "string") return described;
      const isRecorded = !isVirtual && !isWaiting && !(isInner && unrecorded.test(name));
      tables.set(name, { name, sql, isVirtual, isInternal, isRecorded, ...described });
    }
    this.#tables = tables;
    return null;
  }

  /** Returns whether the schema has another version than at the last call. */
  hasNewVersion(connection: SqlConnection): boolean {
    const before = this.version;
    connection.read(`PRAGMA ${this.schema}.schema_version`, (row) => {
      this.version = row.columnNumber(0);
    });
    return this.version !== before;
  }
}

/** Returns SQLite's message if that fails. */
function describe(
  connection: SqlConnection,
  schema: string,
  name: string,
): Pick<CatalogTable, "hasRowIds" | "columns" | "rowIdColumn"> | string {
  const columns: ChangedColumn[] = [];
  const read = connection.read(`PRAGMA ${schema}.table_xinfo(${quotedName(name)})`, (row) =>
    columns.push({
      name: text(row, 1),
      isReal: hasRealAffinity(text(row, 2)),
      keyPosition: row.columnNumber(5),
      isVirtual: row.columnNumber(6) === virtualColumn,
    }),
  );
  if (!read.ok) return read.error.message;
  // No index has a table's name, and of the tables only those without row IDs are an index.
  let hasRowIds = true;
  const index = connection.read(`PRAGMA ${schema}.index_info(${quotedName(name)})`, () => {
    hasRowIds = false;
  });
  if (!index.ok) return index.error.message;
  let hasKeyIndex = false;
  const indexes = connection.read(`PRAGMA ${schema}.index_list(${quotedName(name)})`, (row) => {
    hasKeyIndex ||= text(row, 3) === "pk";
  });
  if (!indexes.ok) return indexes.error.message;
  const rowIdColumn = hasKeyIndex ? -1 : columns.findIndex(({ keyPosition }) => keyPosition > 0);
  return { hasRowIds, columns, rowIdColumn };
}

import { waitingPrefix } from "../../base/mod.ts";
import { ownerFinder, type SqlConnection, textRows } from "../../sql/sqlite/mod.ts";
import { quotedName } from "../../sql/words/mod.ts";
import type { ChangedTable } from "../rows/mod.ts";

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
 * Inner tables of FTS5 whose changes are not recorded. FTS5 writes them inside of savepoint callbacks, so it is unknown which
 * changes SQLite has undone. Only FTS5 can read their content.
 */
const unrecorded = /_(?:data|idx)$/;

/** See sqlite.org/datatype3.html, section 3.1. */
const hasRealAffinity = (type: string): boolean =>
  /REAL|FLOA|DOUB/i.test(type) && !/INT|CHAR|CLOB|TEXT|BLOB/i.test(type);
const virtualColumn = "2";

/** The schema's tables as SQLite has them. */
export class TableCatalog {
  /** Replaced by `refresh`, never changed. */
  tables: ReadonlyMap<string, CatalogTable>;
  /** Value of `PRAGMA schema_version`. */
  version = -1;
  /** The schema's name in SQL, quoted. */
  readonly schema: string;

  /** Tables of another catalog spare describing them again. `alias`: that of an attached database. */
  constructor(known: ReadonlyMap<string, CatalogTable> = new Map(), alias = "main") {
    this.tables = known;
    this.schema = quotedName(alias);
  }

  /** Reads the schema. Tables that have not changed stay the same objects. Returns SQLite's message if that fails. */
  refresh(connection: SqlConnection): string | null {
    const rows = textRows(
      connection,
      `SELECT name, sql, rootpage FROM ${this.schema}.sqlite_schema WHERE type = 'table'`,
    );
    if (!rows.ok) return rows.error.message;
    const found = rows.value.map(([name = "", sql = "", rootPage]) => ({ name, sql, isVirtual: rootPage === "0" }));
    const virtual = found.filter(({ isVirtual }) => isVirtual);
    const ownerOf = ownerFinder(connection, virtual);
    const tables = new Map<string, CatalogTable>();
    for (const { name, sql, isVirtual } of found) {
      const known = this.tables.get(name);
      const isInner = ownerOf(name) !== undefined;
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
    this.tables = tables;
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
  const about = (pragma: string) => textRows(connection, `PRAGMA ${schema}.${pragma}(${quotedName(name)})`);
  const [info, index, indexes] = [about("table_xinfo"), about("index_info"), about("index_list")];
  if (!info.ok) return info.error.message;
  if (!index.ok) return index.error.message;
  if (!indexes.ok) return indexes.error.message;
  const columns = info.value.map(([, name = "", type = "", , , key, hidden]) => ({
    name,
    isReal: hasRealAffinity(type),
    keyPosition: Number(key),
    isVirtual: hidden === virtualColumn,
  }));
  // No index has a table's name, and of the tables only those without row IDs are an index.
  const hasRowIds = index.value.length === 0;
  const hasKeyIndex = indexes.value.some(([, , , origin]) => origin === "pk");
  const rowIdColumn = hasKeyIndex ? -1 : columns.findIndex(({ keyPosition }) => keyPosition > 0);
  return { hasRowIds, columns, rowIdColumn };
}

import { waitingPrefix } from "../../base/mod.ts";
import { migrationsTable, ownerFinder, type SqlConnection, textRows } from "../../sql/sqlite/mod.ts";
import { quotedName } from "../../sql/words/mod.ts";
import type { ChangedTable } from "../rows/mod.ts";

export interface CatalogTable extends ChangedTable {
  /** The text of its CREATE statement. */
  readonly sql: string;
  /** A virtual table has no rows of its own. */
  readonly isVirtual: boolean;
  /** False for tables whose changes are not recorded. */
  readonly isRecorded: boolean;
  /** Index of the INTEGER PRIMARY KEY column, which aliases the row ID, or -1. */
  readonly rowIdColumn: number;
}

/**
 * FTS5 shadow tables whose changes are not recorded. FTS5 writes them inside savepoint callbacks, so we can't tell
 * which changes SQLite has rolled back. Only FTS5 can interpret their content anyway.
 */
const unrecorded = /_(?:data|idx)$/;

/** See sqlite.org/datatype3.html, section 3.1. */
const hasRealAffinity = (type: string): boolean =>
  /REAL|FLOA|DOUB/i.test(type) && !/INT|CHAR|CLOB|TEXT|BLOB/i.test(type);
const virtualColumn = "2";

/** A cache of the table definitions in one schema. */
export class TableCatalog {
  /** `refresh` replaces this map and never mutates it. */
  tables: ReadonlyMap<string, CatalogTable>;
  /** Value of `PRAGMA schema_version`. */
  version = -1;
  /** The schema's name in SQL, quoted. */
  readonly schema: string;

  /** `known`: tables from another catalog, reused if unchanged. `alias`: the schema name, for an attached database. */
  constructor(known: ReadonlyMap<string, CatalogTable> = new Map(), alias = "main") {
    this.tables = known;
    this.schema = quotedName(alias);
  }

  /** Rereads the schema. Unchanged tables keep their object identity. Returns SQLite's error message, or null. */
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
      const isInternal = isInner || isWaiting || name === migrationsTable || name.startsWith("sqlite_");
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

  /** Whether the schema version has changed since the last call. */
  hasNewVersion(connection: SqlConnection): boolean {
    const before = this.version;
    void connection.read(`PRAGMA ${this.schema}.schema_version`, (row) => {
      this.version = row.columnNumber(0);
    });
    return this.version !== before;
  }
}

/** Reads a table's columns and key. Returns SQLite's error message on failure. */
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
  // `index_info` returns rows for a table's name only if it is a WITHOUT ROWID table.
  const hasRowIds = index.value.length === 0;
  const hasKeyIndex = indexes.value.some(([, , , origin]) => origin === "pk");
  const rowIdColumn = hasKeyIndex ? -1 : columns.findIndex(({ keyPosition }) => keyPosition > 0);
  return { hasRowIds, columns, rowIdColumn };
}

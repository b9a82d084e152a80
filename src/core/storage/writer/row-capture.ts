import { protocolTexts } from "../../base/mod.ts";
import {
  type ChangedValue,
  migrationsTable,
  type RowChange,
  type SqlConnection,
  type SqlStatement,
  StorageClass,
  type WriteObserver,
  type WritingStatement,
} from "../../sql/sqlite/mod.ts";
import { foldCase, nameOf, quotedName, readDefinitionChange, unquoted } from "../../sql/words/mod.ts";
import type { PendingRows, RowSource } from "../files/mod.ts";
import { RecordKind, type ResetReason } from "../rows/mod.ts";
import { type CatalogTable, TableCatalog } from "./table-catalog.ts";

/** The name under which SQLite reports the schema table. Only loading a dump writes to it directly. */
const schemaTable = "sqlite_master";
const noBytes = new Uint8Array(0);
const noneAttached: SqlConnection["attached"] = new Map();

/** The connection's main database or an attached one. */
interface Schema {
  /** Null for the default database. */
  database: string | null;
  readonly catalog: TableCatalog;
}

interface DeletedRow {
  readonly catalog: TableCatalog;
  readonly table: CatalogTable;
  readonly rowId: number | bigint;
}

/** Change capture: records the rows that the writer changes (see `storage/rows`) for the next log entry. */
export class RowCapture implements WriteObserver {
  readonly #rows: PendingRows;
  readonly #source: RowSource;
  readonly #main: Schema;
  /** The attached databases by alias. `#attachedNames` is the connection's list from which the map was built. */
  #attached = new Map<string, Schema>();
  #attachedNames = noneAttached;
  /** False if a catalog may be out of date. */
  #isCatalogValid = false;
  /** The generation of the connection's schema when a catalog was last read. */
  #generation = 0;
  /** True if the open transaction has changed the schema, in which case a rollback changes it again. */
  #hasNewSchema = false;
  /** True while an INSERT, UPDATE or DELETE runs, which can't create tables. */
  #isData = false;
  /** The row whose deletion is the running statement's last recorded change, or null. */
  #lastDeleted: DeletedRow | null = null;
  /** Offsets of an update's old values in the encoder, followed by the end offset of the last one. */
  readonly #oldStarts: number[] = [];

  /** Passing an earlier writer's catalog avoids reading the whole schema again. */
  constructor(rows: PendingRows, catalog = new TableCatalog(), source: RowSource = "first") {
    this.#rows = rows;
    this.#main = { database: null, catalog };
    this.#source = source;
  }

  /** Returns an observer for the connection to named databases, whose transactions are nested in this observer's. */
  nested(): RowCapture {
    return new RowCapture(this.#rows, new TableCatalog(), "nested");
  }

  /** Switches to a named database. Must be called outside of that database's transactions. */
  enter(database: string): void {
    this.#main.database = database;
    this.commit();
    this.restart();
  }

  /** Records that a named database was created, replaced or dropped. */
  reset(database: string, reason: ResetReason): void {
    this.#rows.enter(database);
    this.#rows.encoder.reset(reason);
    this.#rows.ended();
    this.commit();
  }

  /** Whether change capture is on. When it is turned on, the writer must open a new connection. */
  get isOn(): boolean {
    return this.#rows.isOn;
  }

  /** Adds the changes that a session has recorded (`PendingRows.handOver`). They must be the entry's only changes. */
  take(changes: Uint8Array | string): void {
    if (typeof changes === "string") this.fail(changes);
    else this.#rows.encoder.copy(changes.subarray(1));
    this.#rows.ended();
    this.commit();
  }

  /** Call this after switching to another connection or snapshot. */
  restart(): void {
    this.#isCatalogValid = false;
    this.#hasNewSchema = false;
  }

  beforeStatement(connection: SqlConnection, { countsChanges }: WritingStatement): void {
    this.#isData = countsChanges;
    this.#lastDeleted = null;
    if (connection.attached !== this.#attachedNames) this.#followAttached(connection.attached);
    if (this.#isCatalogValid && this.#generation === connection.schema.generation) return;
    this.#isCatalogValid = true;
    for (const { catalog } of [this.#main, ...this.#attached.values()]) {
      catalog.hasNewVersion(connection);
      this.#refresh(connection, catalog);
    }
  }

  #followAttached(names: SqlConnection["attached"]): void {
    const { tables } = this.#main.catalog;
    this.#attachedNames = names;
    this.#attached = new Map(
      Array.from(names, ([alias, database]) => [alias, { database, catalog: new TableCatalog(tables, alias) }]),
    );
    this.#isCatalogValid = false;
  }

  rowChanges(change: RowChange): void {
    if (this.#rows.isCut) return;
    const schema = change.alias === null ? this.#main : this.#attached.get(change.alias);
    const table = schema?.catalog.tables.get(change.tableName);
    if (table === undefined && this.#isData && change.tableName !== schemaTable)
      this.fail(`changes of table ${change.tableName} can't be recorded`);
    if (schema === undefined || table === undefined || !table.isRecorded) return;
    const rows = this.#rows;
    const { encoder } = rows;
    const { hasRowIds } = table;
    const { operation, oldRowId, newRowId } = change;
    this.#lastDeleted = operation === "delete" ? { catalog: schema.catalog, table, rowId: oldRowId } : null;
    rows.enter(schema.database);
    const number = rows.numberOf(table);
    const start = encoder.length;
    encoder.change(RecordKind[operation], number);
    if (hasRowIds && operation !== "insert") encoder.rowId(oldRowId);
    if (hasRowIds && operation !== "delete") encoder.rowId(newRowId);
    if (operation !== "insert") this.#writeOld(table, change);
    else for (let at = 0; at < table.columns.length; at++) this.#writeNewValue(table, change, at);
    if (operation === "update" && !this.#writeChanged(table, change) && oldRowId === newRowId) encoder.truncate(start);
    rows.ended();
  }

  afterStatement(connection: SqlConnection, statement: WritingStatement, hasFailed: boolean): void {
    if (hasFailed && this.#lastDeleted !== null) this.#addIfKept(connection, this.#lastDeleted);
    // If the statement has caused a rollback, a new version is not its doing.
    if (statement.countsChanges || !this.#isCatalogValid) return;
    for (const schema of [this.#main, ...this.#attached.values()])
      if (schema.catalog.hasNewVersion(connection)) this.#addSchemaChange(connection, schema, statement);
  }

  #addSchemaChange(connection: SqlConnection, { database, catalog }: Schema, { kind, sql }: WritingStatement): void {
    this.#hasNewSchema = true;
    const before = catalog.tables;
    if (!this.#refresh(connection, catalog)) return;
    this.#rows.enter(database);
    const { tables } = catalog;
    const isGone = before.keys().some((name) => !tables.has(name));
    const created = [...tables.values()].filter(({ name }) => !before.has(name));
    // Subscribers were never told that this table exists, so they could not repeat its DROP.
    if (before.has(migrationsTable) && !tables.has(migrationsTable) && created.length === 0) return;
    if (!isGone && created.length > 0) {
      for (const table of created) if (!table.isInternal) this.#addCreated(connection, catalog, table);
    }
    // A PRAGMA changes the schema version only while a dump is loaded.
    else if (kind !== "pragma") this.#addSql(withStoredName(asWritten(sql), before));
  }

  savepoint(number: number): void {
    this.#rows.savepoint(number, this.#source);
  }

  rollbackTo(number: number): void {
    this.#lastDeleted = null;
    this.#rows.rollbackTo(number, this.#source);
    if (this.#hasNewSchema) this.#isCatalogValid = false;
  }

  commit(): void {
    this.#rows.commit(this.#source);
    this.#hasNewSchema = false;
  }

  rollback(): void {
    this.#lastDeleted = null;
    this.#rows.rollback(this.#source);
    if (this.#hasNewSchema) this.#isCatalogValid = false;
    this.#hasNewSchema = false;
  }

  fail(reason: string): void {
    this.#rows.fail(reason);
  }

  #refresh(connection: SqlConnection, catalog: TableCatalog): boolean {
    const problem = catalog.refresh(connection);
    this.#generation = connection.schema.generation;
    if (problem === null) return true;
    this.#isCatalogValid = false;
    this.fail(`the schema can't be read: ${problem}`);
    return false;
  }

  #addSql(sql: string): void {
    this.#rows.encoder.sql(sql);
    this.#rows.ended();
  }

  /** Records a new table and its rows. SQLite does not report the rows of `CREATE TABLE … AS`, whose row IDs count from 1. */
  #addCreated(connection: SqlConnection, { schema }: TableCatalog, table: CatalogTable): void {
    this.#addSql(table.sql);
    if (table.isVirtual) return;
    let rowId = 0;
    this.#addInserts(connection, table, `SELECT * FROM ${schema}.${quotedName(table.name)}`, () => ++rowId);
  }

  /**
   * A REPLACE reports the deletion of the row that it is about to overwrite. If a STRICT table then rejects the new row, SQLite has
   * nothing to roll back, and so we never hear that the old one has stayed.
   */
  #addIfKept(connection: SqlConnection, { catalog, table, rowId }: DeletedRow): void {
    if (!table.hasRowIds) return;
    const key = quotedName(table.columns[table.rowIdColumn]?.name ?? "_rowid_");
    const query = `SELECT * FROM ${catalog.schema}.${quotedName(table.name)} WHERE ${key} = ${rowId}`;
    this.#addInserts(connection, table, query, () => rowId);
  }

  /** Records the rows of a query of all columns as new rows of the table. */
  #addInserts(connection: SqlConnection, table: CatalogTable, query: string, nextRowId: () => number | bigint): void {
    const { encoder } = this.#rows;
    const read = connection.read(query, (row) => {
      if (this.#rows.isCut) return;
      const number = this.#rows.numberOf(table);
      encoder.change(RecordKind.insert, number);
      encoder.rowId(nextRowId());
      for (const [at, { isVirtual }] of table.columns.entries()) if (!isVirtual) this.#write(columnValue(row, at));
      this.#rows.ended();
    });
    if (!read.ok) this.fail(`the rows of table ${table.name} can't be read: ${read.error.message}`);
  }

  #writeOld({ columns, rowIdColumn }: CatalogTable, change: RowChange): void {
    const { encoder } = this.#rows;
    for (let at = 0; at < columns.length; at++) {
      this.#oldStarts[at] = encoder.length;
      if (at === rowIdColumn) encoder.integer(change.oldRowId);
      else if (columns[at]?.isVirtual === false) this.#write(change.oldValue(at));
    }
    this.#oldStarts[columns.length] = encoder.length;
  }

  /** Writes nothing for a virtual column. */
  #writeNewValue({ columns, rowIdColumn }: CatalogTable, change: RowChange, at: number): void {
    if (at === rowIdColumn) this.#rows.encoder.integer(change.newRowId);
    else if (columns[at]?.isVirtual === false) this.#write(change.newValue(at));
  }

  /** Writes an update's new values after the old ones. Returns whether any value has changed. */
  #writeChanged(table: CatalogTable, change: RowChange): boolean {
    const { encoder } = this.#rows;
    let isChanged = false;
    for (let at = 0; at < table.columns.length; at++) {
      const start = encoder.length;
      this.#writeNewValue(table, change, at);
      if (encoder.length === start) continue;
      const isSame = encoder.shorten(start, this.#oldStarts[at] ?? 0, this.#oldStarts[at + 1] ?? 0);
      isChanged ||= !isSame;
    }
    return isChanged;
  }

  /** Encodes a value. Null means that SQLite ran out of memory while fetching it. */
  #write(value: ChangedValue | null): void {
    const { encoder } = this.#rows;
    switch (value?.type) {
      case StorageClass.integer: {
        const { number } = value;
        encoder.integer(Number.isSafeInteger(number) ? number : value.bigInt);
        break;
      }
      case StorageClass.real:
        encoder.real(value.number);
        break;
      case StorageClass.text:
      case StorageClass.blob: {
        const { type, start, length, memory } = value;
        if (type === StorageClass.text) encoder.text(memory, start, length);
        else encoder.blob(memory, start, length);
        break;
      }
      case StorageClass.null:
        encoder.null();
        break;
      default:
        this.fail("no memory for a changed row");
    }
  }
}

/** Spells the table that a statement drops or alters as its row changes do, because a webhook's filter and receiver compare names exactly. */
function withStoredName(sql: string, tables: TableCatalog["tables"]): string {
  const table = readDefinitionChange(sql)?.table;
  if (table === undefined || tables.has(unquoted(table))) return sql;
  const written = nameOf(table);
  const stored = tables.keys().find((name) => foldCase(name) === written);
  return stored === undefined ? sql : sql.slice(0, table.start) + quotedName(stored) + sql.slice(table.end);
}

/** Reads a column of a result row. Uses only the accessors for the value's own type, because others make SQLite convert it. */
function columnValue(row: SqlStatement, column: number): ChangedValue {
  const type = row.columnType(column);
  const isBytes = type === StorageClass.text || type === StorageClass.blob;
  const memory = isBytes ? row.columnBytes(column) : noBytes;
  const bigInt = type === StorageClass.integer ? row.columnBigInt(column) : 0n;
  return { type, number: isBytes ? 0 : row.columnNumber(column), bigInt, start: 0, length: memory.length, memory };
}

/** Removes what the client's library has put around a statement. */
function asWritten(sql: string): string {
  const { migrationMark } = protocolTexts;
  return (sql.startsWith(migrationMark) ? sql.slice(migrationMark.length) : sql).trim().replace(/;$/, "");
}

import {
  type ChangedValue,
  type RowChange,
  type SqlConnection,
  type SqlStatement,
  StorageClass,
  type WriteObserver,
  type WritingStatement,
} from "../../sql/sqlite/mod.ts";
import { quotedName } from "../../sql/words/mod.ts";
import type { PendingRows, RowSource } from "../files/mod.ts";
import { RecordKind, type ResetReason } from "../rows/mod.ts";
import { type CatalogTable, TableCatalog } from "./table-catalog.ts";

/** The schema's own table, as SQLite reports it. Only a load of a dump writes to it. */
const schemaTable = "sqlite_master";
const noBytes = new Uint8Array(0);
const noneAttached: SqlConnection["attached"] = new Map();

/** A database of the connection. */
interface Schema {
  /** Null: the first one. */
  database: string | null;
  readonly catalog: TableCatalog;
}

/** Records what the writer changes (`storage/rows`), for the next entry. */
export class RowCapture implements WriteObserver {
  readonly #rows: PendingRows;
  readonly #source: RowSource;
  readonly #main: Schema;
  /** The attached databases by their aliases, and the connection's list from which they were made. */
  #attached = new Map<string, Schema>();
  #attachedNames = noneAttached;
  /** False if a schema may differ from its catalog. */
  #isCatalogValid = false;
  /** True if the open transaction has changed the schema. A rollback changes it again. */
  #hasNewSchema = false;
  /** True while a statement runs that can't create tables. */
  #isData = false;
  /** Positions of the old values of an update, and their end. */
  readonly #oldStarts: number[] = [];

  /** Another writer's catalog spares reading the whole schema again. */
  constructor(rows: PendingRows, catalog = new TableCatalog(), source: RowSource = "first") {
    this.#rows = rows;
    this.#main = { database: null, catalog };
    this.#source = source;
  }

  /** Returns the observer for a connection to named databases, whose transactions lie within this one's. */
  nested(): RowCapture {
    return new RowCapture(this.#rows, new TableCatalog(), "nested");
  }

  /** Begins with a named database, outside of its transactions. */
  enter(database: string): void {
    this.#main.database = database;
    this.commit();
    this.restart();
  }

  /** Records that a named database has other content now, or none. */
  reset(database: string, reason: ResetReason): void {
    this.#rows.enter(database);
    this.#rows.encoder.reset(reason);
    this.#rows.ended();
    this.commit();
  }

  /** True if changes have to be recorded. The writer's connection must be a new one then. */
  get isOn(): boolean {
    return this.#rows.isOn;
  }

  /** Adds the changes that an open transaction has recorded (`PendingRows.handOver`), as the only ones of the entry. */
  take(changes: Uint8Array | string): void {
    if (typeof changes === "string") this.fail(changes);
    else this.#rows.encoder.copy(changes.subarray(1));
    this.#rows.ended();
    this.commit();
  }

  /** Begins with another connection, or on another snapshot. */
  restart(): void {
    this.#isCatalogValid = false;
    this.#hasNewSchema = false;
  }

  beforeStatement(connection: SqlConnection, { countsChanges }: WritingStatement): void {
    this.#isData = countsChanges;
    if (connection.attached !== this.#attachedNames) this.#followAttached(connection.attached);
    if (this.#isCatalogValid) return;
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

  afterStatement(connection: SqlConnection, statement: WritingStatement): void {
    if (statement.countsChanges) return;
    for (const schema of [this.#main, ...this.#attached.values()])
      if (schema.catalog.hasNewVersion(connection)) this.#addSchemaChange(connection, schema, statement);
  }

  #addSchemaChange(connection: SqlConnection, { database, catalog }: Schema, { kind, sql }: WritingStatement): void {
    this.#hasNewSchema = true;
    const before = catalog.tables;
    if (!this.#refresh(connection, catalog)) return;
    this.#rows.enter(database);
    const { tables } = catalog;
    const isGone = [...before.keys()].some((name) => !tables.has(name));
    const created = [...tables.values()].filter(({ name }) => !before.has(name));
    if (!isGone && created.length > 0) {
      for (const table of created) if (!table.isInternal) this.#addCreated(connection, catalog, table);
    }
    // Only a load of a dump sets the schema's version.
    else if (kind !== "pragma") this.#addSql(sql.trim().replace(/;$/, ""));
  }

  savepoint(number: number): void {
    this.#rows.savepoint(number, this.#source);
  }

  rollbackTo(number: number): void {
    this.#rows.rollbackTo(number, this.#source);
    if (this.#hasNewSchema) this.#isCatalogValid = false;
  }

  commit(): void {
    this.#rows.commit(this.#source);
    this.#hasNewSchema = false;
  }

  rollback(): void {
    this.#rows.rollback(this.#source);
    if (this.#hasNewSchema) this.#isCatalogValid = false;
    this.#hasNewSchema = false;
  }

  fail(reason: string): void {
    this.#rows.fail(reason);
  }

  #refresh(connection: SqlConnection, catalog: TableCatalog): boolean {
    const problem = catalog.refresh(connection);
    if (problem === null) return true;
    this.#isCatalogValid = false;
    this.fail(`the schema can't be read: ${problem}`);
    return false;
  }

  #addSql(sql: string): void {
    this.#rows.encoder.sql(sql);
    this.#rows.ended();
  }

  /** Adds a new table with its rows: `CREATE TABLE … AS` has numbered them from 1, and SQLite has not reported them. */
  #addCreated(connection: SqlConnection, { schema }: TableCatalog, table: CatalogTable): void {
    this.#addSql(table.sql);
    if (table.isVirtual) return;
    const { encoder } = this.#rows;
    let rowId = 0;
    const read = connection.read(`SELECT * FROM ${schema}.${quotedName(table.name)}`, (row) => {
      if (this.#rows.isCut) return;
      const number = this.#rows.numberOf(table);
      encoder.change(RecordKind.insert, number);
      encoder.rowId(++rowId);
      for (const at of table.columns.keys()) this.#write(columnValue(row, at));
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

  /** Writes the new values of an update after the old ones. Returns whether one of them is different. */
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

  /** Writes a value. Null: SQLite had no memory for it. */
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

/** Returns a value of a row that was read. It asks only for the form of the value's type, because SQLite would convert it. */
function columnValue(row: SqlStatement, column: number): ChangedValue {
  const type = row.columnType(column);
  const isBytes = type === StorageClass.text || type === StorageClass.blob;
  const memory = isBytes ? row.columnBytes(column) : noBytes;
  const bigInt = type === StorageClass.integer ? row.columnBigInt(column) : 0n;
  return { type, number: isBytes ? 0 : row.columnNumber(column), bigInt, start: 0, length: memory.length, memory };
}

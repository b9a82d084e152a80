import {
  type ChangedColumn,
  type ChangedTable,
  ColumnFlag,
  RecordKind,
  type ResetReason,
  resetReasons,
  rowsFormat,
  TableFlag,
  ValueKind,
} from "./format.ts";

/** A value in a changed row. Integers beyond 2^53 are `bigint`. Texts may be invalid UTF-8. */
export type RowValue =
  | { readonly type: "integer"; readonly value: number | bigint }
  | { readonly type: "real"; readonly value: number }
  | { readonly type: "text" | "blob"; readonly bytes: Uint8Array }
  | { readonly type: "null" };

/** A changed row. Its values are those of all columns but virtual ones. Row IDs are 0 in tables without them. */
export interface RowChange {
  readonly type: "insert" | "update" | "delete";
  readonly table: ChangedTable;
  readonly oldRowId: number | bigint;
  readonly newRowId: number | bigint;
  /** Null for an INSERT. */
  readonly before: readonly RowValue[] | null;
  /** Null for a DELETE. */
  readonly after: readonly RowValue[] | null;
}

/** A statement that has changed the schema, in UTF-8. */
export interface SchemaChange {
  readonly type: "sql";
  readonly text: Uint8Array;
}

/** A change of a whole named database, without rows. */
export interface DatabaseReset {
  readonly type: "reset";
  readonly reason: ResetReason;
}

const nothing: RowValue = { type: "null" };
const naturalBitsMax = 31;
/** Zigzag encoding of an integer of 64 bits has at most 10 bytes. */
const zigzagBytesMax = 10;

/** Reads records of `rowsFormat`. The bytes are not copied. */
export class RowDecoder {
  /** Reason why `next` has returned null before the end. Null: there is none. */
  fault: string | null = null;
  /** The database of the change that `next` has returned. Null for the default database. */
  database: string | null = null;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #tables = new Map<number, ChangedTable>();
  #at = 1;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    if (bytes[0] !== rowsFormat) this.#fail("they have an unknown format");
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  /** Returns the next change. Null: there is none, or the bytes are damaged. */
  next(): RowChange | SchemaChange | DatabaseReset | null {
    while (this.fault === null && !this.isAtEnd) {
      const kind = this.#byte();
      if (kind === RecordKind.table) this.#table();
      else if (kind === RecordKind.database) this.database = this.#name() || null;
      else {
        const change = this.#change(kind);
        return this.fault === null ? change : null;
      }
    }
    return null;
  }

  #change(kind: number): RowChange | SchemaChange | DatabaseReset | null {
    if (kind === RecordKind.reset) {
      const reason = resetReasons[this.#byte()];
      return reason === undefined ? this.#fail("a reset has an unknown reason") : { type: "reset", reason };
    }
    if (kind === RecordKind.sql) return { type: "sql", text: this.#string() };
    if (kind !== RecordKind.insert && kind !== RecordKind.update && kind !== RecordKind.delete)
      return this.#fail(`there is no record ${kind}`);
    const table = this.#tables.get(this.#natural());
    if (table === undefined) return this.#fail("a table is not described");
    const firstId = table.hasRowIds ? this.#zigzag() : 0;
    switch (kind) {
      case RecordKind.insert:
        return {
          type: "insert",
          table,
          oldRowId: 0,
          newRowId: firstId,
          before: null,
          after: this.#values(table, null),
        };
      case RecordKind.delete:
        return {
          type: "delete",
          table,
          oldRowId: firstId,
          newRowId: 0,
          before: this.#values(table, null),
          after: null,
        };
      case RecordKind.update: {
        const newRowId = table.hasRowIds ? this.#zigzag() : 0;
        const before = this.#values(table, null);
        return { type: "update", table, oldRowId: firstId, newRowId, before, after: this.#values(table, before) };
      }
    }
  }

  #table(): void {
    const number = this.#natural();
    const flags = this.#byte();
    const name = this.#name();
    const columns: ChangedColumn[] = [];
    for (let left = this.#natural(); left > 0 && this.fault === null; left--) {
      const columnFlags = this.#byte();
      const keyPosition = this.#natural();
      columns.push({
        name: this.#name(),
        isVirtual: (columnFlags & ColumnFlag.virtual) !== 0,
        isReal: (columnFlags & ColumnFlag.real) !== 0,
        keyPosition,
      });
    }
    const hasRowIds = (flags & TableFlag.withoutRowid) === 0;
    this.#tables.set(number, { name, hasRowIds, isInternal: (flags & TableFlag.internal) !== 0, columns });
  }

  #values({ columns }: ChangedTable, before: readonly RowValue[] | null): readonly RowValue[] {
    const values: RowValue[] = [];
    for (const { isVirtual, isReal } of columns) {
      if (isVirtual) continue;
      if (this.fault !== null) break;
      const value = this.#value(before?.[values.length] ?? null);
      // For a column that was added later, SQLite reports the default as written, without applying REAL affinity.
      const isWhole = isReal && value.type === "integer";
      values.push(isWhole ? { type: "real", value: Number(value.value) } : value);
    }
    return values;
  }

  #value(old: RowValue | null): RowValue {
    const kind = this.#byte();
    switch (kind) {
      case ValueKind.integer:
        return { type: "integer", value: this.#zigzag() };
      case ValueKind.real: {
        const at = this.#skip(8);
        return { type: "real", value: at === null ? 0 : this.#view.getFloat64(at, true) };
      }
      case ValueKind.text:
        return { type: "text", bytes: this.#string() };
      case ValueKind.blob:
        return { type: "blob", bytes: this.#string() };
      case ValueKind.null:
        return nothing;
      case ValueKind.same:
        return old ?? this.#fail("there is no old value") ?? nothing;
      default:
        return this.#fail(`there is no value ${kind}`) ?? nothing;
    }
  }

  #name(): string {
    return new TextDecoder("utf-8", { ignoreBOM: true }).decode(this.#string());
  }

  #string(): Uint8Array {
    const length = this.#natural();
    const at = this.#skip(length) ?? 0;
    return this.#bytes.subarray(at, this.fault === null ? at + length : at);
  }

  #byte(): number {
    const at = this.#skip(1);
    return at === null ? 0 : (this.#bytes[at] ?? 0);
  }

  /** Consumes `length` bytes and returns their offset, or null if there are too few. */
  #skip(length: number): number | null {
    const at = this.#at;
    if (length > this.#bytes.length - at) return this.#fail("they end early");
    this.#at += length;
    return at;
  }

  #natural(): number {
    let value = 0;
    for (let shift = 0; shift < naturalBitsMax; shift += 7) {
      const byte = this.#byte();
      value += (byte & 127) * 2 ** shift;
      if (byte < 128) return value;
    }
    return this.#fail("a number is too long") ?? 0;
  }

  #zigzag(): number | bigint {
    let value = 0;
    for (let shift = 0; shift < 49; shift += 7) {
      const byte = this.#byte();
      value += (byte & 127) * 2 ** shift;
      if (byte < 128) return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
    }
    return this.#longZigzag(BigInt(value));
  }

  /** Reads the rest of an integer of which 49 bits are known. */
  #longZigzag(known: bigint): number | bigint {
    let value = known;
    for (let nth = 7; nth < zigzagBytesMax; nth++) {
      const byte = this.#byte();
      value |= BigInt(byte & 127) << BigInt(7 * nth);
      if (byte >= 128) continue;
      const signed = BigInt.asIntN(64, (value >> 1n) ^ -(value & 1n));
      const number = Number(signed);
      return Number.isSafeInteger(number) ? number : signed;
    }
    return this.#fail("a number is too long") ?? 0;
  }

  #fail(reason: string): null {
    this.fault ??= `row changes can't be read: ${reason}`;
    return null;
  }
}

import {
  type ChangedTable,
  ColumnFlag,
  RecordKind,
  type ResetReason,
  resetReasons,
  rowsFormat,
  TableFlag,
  ValueKind,
} from "./format.ts";

const firstBytes = 16 * 1024;
/** Longer strings and blobs are copied with `set`, whose overhead is not worth it for short ones. */
const copiedByteByByte = 24;
/** Zigzag encoding of smaller integers is exact in a double. */
const exactMax = 2 ** 52;

/** Cache of encoded table descriptions, because most transactions describe the same few tables. */
const descriptions = new WeakMap<ChangedTable, Uint8Array>();

/** Writes records (`rowsFormat`) to a buffer that can be truncated for a rollback. */
export class RowEncoder {
  #bytes = new Uint8Array(0);
  #length = 0;
  readonly #real = new DataView(new ArrayBuffer(8));

  get length(): number {
    return this.#length;
  }

  /** A view of everything written, valid until the next call. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Discards everything after `length`. */
  truncate(length: number): void {
    this.#length = length;
  }

  /** Empties the buffer. Releases its memory if it has more than `keptBytes`. */
  clear(keptBytes: number): void {
    this.#length = 0;
    if (this.#bytes.length > keptBytes) this.#bytes = new Uint8Array(0);
  }

  /** Begins the stream of a transaction. */
  begin(): void {
    this.#byte(rowsFormat);
  }

  /** Adds what another encoder has written. */
  copy(bytes: Uint8Array): void {
    this.#append(bytes, 0, bytes.length);
  }

  /** Describes a table, to which later records refer by `number`. */
  table(number: number, table: ChangedTable): void {
    this.#byte(RecordKind.table);
    this.#natural(number);
    const start = this.#length;
    const known = descriptions.get(table);
    if (known !== undefined) {
      this.#append(known, 0, known.length);
      return;
    }
    const { name, hasRowIds, isInternal, columns } = table;
    this.#byte((hasRowIds ? 0 : TableFlag.withoutRowid) | (isInternal ? TableFlag.internal : 0));
    this.#string(name);
    this.#natural(columns.length);
    for (const column of columns) {
      this.#byte((column.isVirtual ? ColumnFlag.virtual : 0) | (column.isReal ? ColumnFlag.real : 0));
      this.#natural(column.keyPosition);
      this.#string(column.name);
    }
    descriptions.set(table, this.#bytes.slice(start, this.#length));
  }

  /** Writes the text of a statement that has changed the schema. */
  sql(text: string): void {
    this.#byte(RecordKind.sql);
    this.#string(text);
  }

  /** Names the database of the following changes. Null is the default database. */
  database(name: string | null): void {
    this.#byte(RecordKind.database);
    this.#string(name ?? "");
  }

  reset(reason: ResetReason): void {
    this.#byte(RecordKind.reset);
    this.#byte(resetReasons.indexOf(reason));
  }

  /** Begins a changed row. Its row IDs and values follow. */
  change(kind: typeof RecordKind.insert | typeof RecordKind.update | typeof RecordKind.delete, table: number): void {
    this.#byte(kind);
    this.#natural(table);
  }

  rowId(id: number | bigint): void {
    this.#zigzag(id);
  }

  integer(value: number | bigint): void {
    this.#byte(ValueKind.integer);
    this.#zigzag(value);
  }

  real(value: number): void {
    this.#byte(ValueKind.real);
    this.#real.setFloat64(0, value, true);
    for (let at = 0; at < 8; at++) this.#byte(this.#real.getUint8(at));
  }

  /** Writes the text whose UTF-8 lies in `source` at `from`. */
  text(source: Uint8Array, from: number, length: number): void {
    this.#byte(ValueKind.text);
    this.#measured(source, from, length);
  }

  blob(source: Uint8Array, from: number, length: number): void {
    this.#byte(ValueKind.blob);
    this.#measured(source, from, length);
  }

  null(): void {
    this.#byte(ValueKind.null);
  }

  /** Replaces the last value, which starts at `from`, with `same` if it equals the bytes from `oldFrom` to `oldEnd`. True if so. */
  shorten(from: number, oldFrom: number, oldEnd: number): boolean {
    const length = this.#length - from;
    if (oldEnd - oldFrom !== length) return false;
    for (let at = 0; at < length; at++) if (this.#bytes[from + at] !== this.#bytes[oldFrom + at]) return false;
    this.#length = from;
    this.#byte(ValueKind.same);
    return true;
  }

  #byte(value: number): void {
    if (this.#length === this.#bytes.length) this.#grow(1);
    this.#bytes[this.#length++] = value;
  }

  #natural(value: number): void {
    let left = value;
    for (; left >= 2 ** 31; left = Math.floor(left / 128)) this.#byte((left % 128) | 128);
    for (; left >= 128; left >>>= 7) this.#byte((left & 127) | 128);
    this.#byte(left);
  }

  #zigzag(value: number | bigint): void {
    const exact = Number(value);
    if (Math.abs(exact) < exactMax) {
      this.#natural(exact < 0 ? -2 * exact - 1 : 2 * exact);
      return;
    }
    const wide = BigInt(value);
    let left = wide < 0n ? -2n * wide - 1n : 2n * wide;
    for (; left >= 128n; left >>= 7n) this.#byte(Number(left & 127n) | 128);
    this.#byte(Number(left));
  }

  #string(text: string): void {
    const bytes = new TextEncoder().encode(text);
    this.#measured(bytes, 0, bytes.length);
  }

  #measured(source: Uint8Array, from: number, length: number): void {
    this.#natural(length);
    this.#append(source, from, length);
  }

  #append(source: Uint8Array, from: number, length: number): void {
    if (this.#length + length > this.#bytes.length) this.#grow(length);
    if (length > copiedByteByByte) this.#bytes.set(source.subarray(from, from + length), this.#length);
    else for (let at = 0; at < length; at++) this.#bytes[this.#length + at] = source[from + at] ?? 0;
    this.#length += length;
  }

  #grow(wantedBytes: number): void {
    const grown = new Uint8Array(Math.max(firstBytes, 2 * this.#bytes.length, this.#length + wantedBytes));
    grown.set(this.bytes);
    this.#bytes = grown;
  }
}

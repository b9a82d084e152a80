import { assert, present } from "../../base/mod.ts";
import { ColumnFlag, RecordKind, type ResetReason, resetReasons, rowsFormat, TableFlag, ValueKind } from "./format.ts";

/** A self-contained part of an entry's changes. */
interface CutPiece {
  /** Number of the first change in the entry. */
  readonly firstRow: number;
  /** Number of changes. */
  readonly rowCount: number;
  readonly isLast: boolean;
  /** A view, valid until `put` returns. */
  readonly changes: Uint8Array;
}

interface KnownTable {
  /** The record that describes it. */
  readonly description: Uint8Array;
  readonly hasRowIds: boolean;
  /** Number of values in a row. */
  readonly valueCount: number;
}

/** Whether to erase a change in a named database. `row` counts from the start of the stream. `reset` is only set for resets. */
export type IsErased = (database: string, row: number, reset?: ResetReason) => boolean;

const firstBytes = 4096;
/** Replaces an erased change, so that the others keep their numbers. It is a reset of a database that can't exist. */
const erasedChange = Uint8Array.of(RecordKind.database, 1, "?".charCodeAt(0), RecordKind.reset, 0);
const decoder = new TextDecoder();

/** Splits an entry's change stream (`rowsFormat`) into pieces, each of which repeats the tables and database that it needs. */
export class RowCutter {
  readonly #bytesMax: number;
  readonly #put: (piece: CutPiece) => void;
  readonly #isErased: IsErased | undefined;
  /** Name in `#database`. */
  #name = "";
  readonly #tables = new Map<number, KnownTable>();
  /** The tables already described in the current piece. */
  readonly #described = new Set<number>();
  /** The newest record `database`, or null. */
  #database: Uint8Array | null = null;
  /** The same record, until it has been written to the current piece. */
  #untold: Uint8Array | null = null;
  /** The bytes from `#from` to `#end` are not processed yet. */
  #input = new Uint8Array(0);
  #from = 0;
  #end = 0;
  #hasBegun = false;
  #piece = new Uint8Array(firstBytes);
  #pieceBytes = 0;
  #firstRow = 0;
  /** Number of changes in this piece and those before. */
  #rows = 0;

  /** A piece exceeds `bytesMax` only if a single change does. */
  constructor(bytesMax: number, put: (piece: CutPiece) => void, isErased?: IsErased) {
    this.#isErased = isErased;
    this.#bytesMax = bytesMax;
    this.#put = put;
  }

  /** Takes the next bytes of the stream, which may be cut anywhere. */
  add(bytes: Uint8Array): void {
    this.#append(bytes);
    if (!this.#hasBegun && this.#end > 0) {
      assert(this.#input[0] === rowsFormat, "changes of rows have a known format");
      this.#hasBegun = true;
      this.#from++;
    }
    const scanner = new Scanner(this.#input, this.#end);
    for (;;) {
      scanner.at = this.#from;
      if (scanner.at === this.#end || !this.#cutRecord(scanner)) break;
      this.#from = scanner.at;
    }
  }

  /** Ends the stream. Without any change, `put` is never called. */
  end(): void {
    assert(this.#from === this.#end, "a transaction's changes end with a whole one");
    if (this.#pieceBytes > 0) this.#putPiece(true);
  }

  #append(bytes: Uint8Array): void {
    const left = this.#input.subarray(this.#from, this.#end);
    if (left.length + bytes.length > this.#input.length)
      this.#input = new Uint8Array(Math.max(left.length + bytes.length, 2 * left.length, firstBytes));
    this.#input.set(left);
    this.#input.set(bytes, left.length);
    this.#from = 0;
    this.#end = left.length + bytes.length;
  }

  /** Returns false if the record is still incomplete. */
  #cutRecord(scanner: Scanner): boolean {
    const from = scanner.at;
    const kind = scanner.byte();
    if (kind === RecordKind.table) {
      const number = scanner.natural();
      const table = scanner.table();
      if (scanner.isCut) return false;
      this.#tables.set(number, { ...table, description: this.#input.slice(from, scanner.at) });
      this.#described.delete(number);
      return true;
    }
    if (kind === RecordKind.database) {
      const length = scanner.natural();
      scanner.skip(length);
      if (scanner.isCut) return false;
      if (this.#isErased !== undefined)
        this.#name = decoder.decode(this.#input.subarray(scanner.at - length, scanner.at));
      this.#database = this.#input.slice(from, scanner.at);
      this.#untold = this.#database;
      return true;
    }
    let number: number | null = null;
    let reset: ResetReason | undefined;
    if (kind === RecordKind.sql) scanner.skip(scanner.natural());
    else if (kind === RecordKind.reset) reset = resetReasons[scanner.byte()];
    else {
      assert(
        kind === RecordKind.insert || kind === RecordKind.delete || kind === RecordKind.update,
        `a change of kind ${kind} is known`,
      );
      number = scanner.natural();
      if (!scanner.isCut) scanner.skipRow(kind, present(this.#tables.get(number), "a changed table is described"));
    }
    if (scanner.isCut) return false;
    if (this.#name !== "" && this.#isErased?.(this.#name, this.#rows, reset) === true) {
      this.#untold = null;
      this.#add(null, erasedChange);
      this.#untold = this.#database;
    } else this.#add(number, this.#input.subarray(from, scanner.at));
    this.#rows++;
    return true;
  }

  /** Adds a change of the table with this number to the current piece, or to the next one if it doesn't fit. */
  #add(number: number | null, record: Uint8Array): void {
    const described = (): Uint8Array | null =>
      number === null || this.#described.has(number) ? null : (this.#tables.get(number)?.description ?? null);
    const bytes = record.length + (described()?.length ?? 0) + (this.#untold?.length ?? 0);
    if (this.#pieceBytes > 0 && this.#pieceBytes + bytes > this.#bytesMax) this.#putPiece(false);
    if (this.#pieceBytes === 0) this.#copy(Uint8Array.of(rowsFormat));
    if (this.#untold !== null) this.#copy(this.#untold);
    this.#untold = null;
    const description = described();
    if (description !== null && number !== null) {
      this.#copy(description);
      this.#described.add(number);
    }
    this.#copy(record);
  }

  #copy(bytes: Uint8Array): void {
    const end = this.#pieceBytes + bytes.length;
    if (end > this.#piece.length) {
      const grown = new Uint8Array(Math.max(end, 2 * this.#piece.length));
      grown.set(this.#piece.subarray(0, this.#pieceBytes));
      this.#piece = grown;
    }
    this.#piece.set(bytes, this.#pieceBytes);
    this.#pieceBytes = end;
  }

  #putPiece(isLast: boolean): void {
    const changes = this.#piece.subarray(0, this.#pieceBytes);
    this.#put({ firstRow: this.#firstRow, rowCount: this.#rows - this.#firstRow, isLast, changes });
    this.#firstRow = this.#rows;
    this.#pieceBytes = 0;
    this.#described.clear();
    this.#untold = this.#database;
  }
}

/** Skips over records. `isCut` becomes true when it runs past the end of the input. */
class Scanner {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  at = 0;

  constructor(bytes: Uint8Array, end: number) {
    this.#bytes = bytes;
    this.#end = end;
  }

  get isCut(): boolean {
    return this.at > this.#end;
  }

  byte(): number {
    const byte = this.at < this.#end ? (this.#bytes[this.at] ?? 0) : 0;
    this.at++;
    return byte;
  }

  natural(): number {
    let value = 0;
    for (let unit = 1; ; unit *= 128) {
      const byte = this.byte();
      value += (byte & 127) * unit;
      if (byte < 128) return value;
    }
  }

  skip(count: number): void {
    this.at += count;
  }

  table(): Omit<KnownTable, "description"> {
    const flags = this.byte();
    this.skip(this.natural());
    const columnCount = this.natural();
    let valueCount = 0;
    for (let nth = 0; nth < columnCount && !this.isCut; nth++) {
      if ((this.byte() & ColumnFlag.virtual) === 0) valueCount++;
      this.natural();
      this.skip(this.natural());
    }
    return { hasRowIds: (flags & TableFlag.withoutRowid) === 0, valueCount };
  }

  skipRow(kind: number, { hasRowIds, valueCount }: KnownTable): void {
    const images = kind === RecordKind.update ? 2 : 1;
    if (hasRowIds) for (let nth = 0; nth < images; nth++) this.natural();
    for (let nth = 0; nth < images * valueCount && !this.isCut; nth++) this.#skipValue();
  }

  #skipValue(): void {
    const kind = this.byte();
    switch (kind) {
      case ValueKind.integer:
        this.natural();
        break;
      case ValueKind.real:
        this.skip(8);
        break;
      case ValueKind.text:
      case ValueKind.blob:
        this.skip(this.natural());
        break;
      case ValueKind.null:
      case ValueKind.same:
        break;
      default:
        assert(this.isCut, `a value of kind ${kind} is known`);
    }
  }
}

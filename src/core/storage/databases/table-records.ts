/**
 * Reads the rows of a small table straight from its pages (sqlite.org/fileformat2.html §1.6 and §2.1). A tenant can load any file, so
 * everything irregular is rejected, because SQLite might read it differently.
 */
import { localBytesOf, PageType, pgnoBytes, usableBytesIn } from "./btree-pages.ts";
import { fileHeaderBytes, uint16At, uint32At } from "./packed-page.ts";

export interface ReadablePages {
  readonly firstPage: Uint8Array;
  readonly pageCount: number;
  readPage(pgno: number, into: Uint8Array): void;
}

const varintBytesMax = 4;
const rowIdBytesMax = 9;
/** The sizes of the values whose serial types are below 10. */
const numberBytes = [0, 1, 2, 3, 4, 6, 8, 8, 0, 0];
export const valueBytesOf = (type: number): number =>
  type < 12 ? (numberBytes[type] ?? Number.NaN) : (type - 12) >> 1;

/** Returns the position after the varint at `at`. */
function afterVarint(bytes: Uint8Array, at: number): number {
  let last = at;
  while ((bytes[last] ?? 0) >= 0x80 && last - at < rowIdBytesMax - 1) last++;
  return last + 1;
}

/** Returns NaN for a varint that is too long to be a size. */
function varintIn(bytes: Uint8Array, from: number, to: number): number {
  let value = 0;
  for (let at = from; at < to; at++) value = (value << 7) | ((bytes[at] ?? 0) & 0x7f);
  return to - from <= varintBytesMax ? value : Number.NaN;
}

/** The positions in one record. It is reused for each row. */
export class RecordFields {
  readonly types: number[] = [];
  /** Where each column's serial type is. */
  readonly typesAt: number[] = [];
  /** Where each column's value begins, followed by the end of the record. */
  readonly valuesAt: number[] = [];

  /** Returns the end of the record that begins at `from`, or NaN if it doesn't have this many columns. */
  read(bytes: Uint8Array, from: number, columnCount: number): number {
    const headerEnd = from + (bytes[from] ?? 0);
    let typeAt = from + 1;
    let valueAt = headerEnd;
    for (let column = 0; column < columnCount; column++) {
      const next = afterVarint(bytes, typeAt);
      const type = varintIn(bytes, typeAt, next);
      if (Number.isNaN(type)) return type;
      this.types[column] = type;
      this.typesAt[column] = typeAt;
      this.valuesAt[column] = valueAt;
      valueAt += valueBytesOf(type);
      typeAt = next;
    }
    this.valuesAt[columnCount] = valueAt;
    return typeAt === headerEnd ? valueAt : Number.NaN;
  }
}

let page = new Uint8Array(0);

/** Reads tables of one database, up to a total size. */
export class TableRecords {
  /** The pages that were read. */
  readonly pgnos: number[] = [];
  readonly #store: ReadablePages;
  readonly #usableBytes: number;
  readonly #bytesMax: number;
  #recordBytes = 0;

  constructor(store: ReadablePages, bytesMax: number) {
    this.#store = store;
    this.#usableBytes = usableBytesIn(store.firstPage);
    this.#bytesMax = bytesMax;
    if (page.length !== store.firstPage.length) page = new Uint8Array(store.firstPage.length);
  }

  /** Passes the records in order, each valid only during its call. Returns false if `accept` does, or if the table is damaged or too large. */
  every(root: number, accept: (record: Uint8Array) => boolean): boolean {
    const waiting = [root];
    for (let pgno = waiting.pop(); pgno !== undefined; pgno = waiting.pop()) {
      if (!this.#read(pgno, page)) return false;
      const header = pgno === 1 ? fileHeaderBytes : 0;
      const isSound =
        page[header] === PageType.tableLeaf ? this.#leaf(header, accept) : this.#interior(header, waiting);
      if (!isSound) return false;
    }
    return true;
  }

  #interior(header: number, waiting: number[]): boolean {
    if (page[header] !== PageType.tableInterior) return false;
    waiting.push(uint32At(page, header + 8));
    for (let cell = uint16At(page, header + 3) - 1; cell >= 0; cell--) {
      const at = uint16At(page, header + 12 + 2 * cell);
      if (at + pgnoBytes > this.#usableBytes) return false;
      waiting.push(uint32At(page, at));
    }
    return waiting.length * page.length <= this.#bytesMax;
  }

  #leaf(header: number, accept: (record: Uint8Array) => boolean): boolean {
    const cellCount = uint16At(page, header + 3);
    for (let cell = 0; cell < cellCount; cell++) {
      const record = this.#record(uint16At(page, header + 8 + 2 * cell));
      if (record === null || !accept(record)) return false;
    }
    return true;
  }

  #record(cellAt: number): Uint8Array | null {
    const rowIdAt = afterVarint(page, cellAt);
    const size = varintIn(page, cellAt, rowIdAt);
    this.#recordBytes += size;
    if (!(size > 0 && this.#recordBytes <= this.#bytesMax)) return null;
    const from = afterVarint(page, rowIdAt);
    const to = from + localBytesOf(size, this.#usableBytes, PageType.tableLeaf);
    const isLocal = to - from === size;
    if (to + (isLocal ? 0 : pgnoBytes) > this.#usableBytes) return null;
    const local = page.subarray(from, to);
    return isLocal ? local : this.#withOverflow(local, size, uint32At(page, to));
  }

  #withOverflow(local: Uint8Array, size: number, firstPgno: number): Uint8Array | null {
    const record = new Uint8Array(size + page.length);
    const overflow = new Uint8Array(page.length);
    record.set(local);
    let pgno = firstPgno;
    for (let filled = local.length; filled < size; filled += this.#usableBytes - pgnoBytes) {
      if (pgno === 1 || !this.#read(pgno, overflow)) return null;
      record.set(overflow.subarray(pgnoBytes), filled);
      pgno = uint32At(overflow, 0);
    }
    return record.subarray(0, size);
  }

  #read(pgno: number, into: Uint8Array): boolean {
    if (pgno < 1 || pgno > this.#store.pageCount || this.pgnos.length * into.length > this.#bytesMax) return false;
    this.pgnos.push(pgno);
    this.#store.readPage(pgno, into);
    return true;
  }
}

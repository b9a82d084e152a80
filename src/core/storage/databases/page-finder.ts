/**
 * Finds rows of `sqlite_pages` by walking its B-tree (sqlite.org/fileformat2.html §1.6), because in a long read, one SQL statement for
 * each page costs more than reading the page. The finder only accepts a well-formed row with exactly the wanted ID. It leaves
 * everything else to SQL, so that SQLite alone decides what is corrupt.
 *
 * A reader thread uses it once a transaction has read 512 pages. The pages still come from the snapshot, so their checksums
 * are verified and live queries record them.
 */
import type { PageStore } from "../../sql/sqlite/mod.ts";
import { localBytesOf, PageType, pgnoBytes, usableBytesIn } from "./btree-pages.ts";
import { uint16At, uint32At, unpackPage } from "./packed-page.ts";

/** SQLite's limit for the depth of a B-tree. It also ends the walk through a cycle. */
const depthMax = 20;
/** The most that the record's header and the packing add to a page. */
const overheadBytesMax = 9;
/** The interior pages that a finder keeps, which are all of them for about 400 MB of rows. */
const interiorBytesMax = 1024 * 1024;
const cellCountAt = 3;
const lastChildAt = 8;
const leafHeaderBytes = 8;
const interiorHeaderBytes = 12;
const nullSerialType = 0;
const blobSerialType = (length: number): number => 12 + 2 * length;

/** A copy of a page of the default database. `pgno` is 0 while the copy is incomplete. */
interface HeldPage {
  pgno: number;
  readonly bytes: Uint8Array;
  /** An interior page's keys by cell, because each lookup would decode the same ones again. 0 until a key is decoded. */
  readonly keys: Float64Array | null;
}

/** Looks up rows of `sqlite_pages` in one snapshot. It keeps the interior pages that it has passed, so a row usually takes one read. */
export class PageFinder {
  /** The overflow pages of the row that was found last. */
  readonly overflowPgnos: number[] = [];
  readonly #store: PageStore;
  readonly #root: number;
  readonly #usableBytes: number;
  readonly #interior = new Map<number, HeldPage>();
  /** The last leaf of each cursor. */
  readonly #leaves: HeldPage[] = [];
  readonly #overflow: Uint8Array;
  /** Buffer for a record that continues on overflow pages. */
  #record = new Uint8Array(0);
  /** The offset of the next varint. */
  #at = 0;

  constructor(store: PageStore, root: number) {
    this.#store = store;
    this.#root = root;
    this.#overflow = new Uint8Array(store.pageSize);
    store.readPage(1, this.#overflow);
    this.#usableBytes = usableBytesIn(this.#overflow);
  }

  /**
   * Unpacks the page in the row `id` into `into`. After "unknown", the caller must use SQL. Lookups of nearby rows should pass the same
   * `cursor`, which is a small index.
   */
  read(id: number, into: Uint8Array, cursor: number): "found" | "absent" | "unknown" {
    this.#leaves[cursor] ??= { pgno: 0, bytes: new Uint8Array(this.#store.pageSize), keys: null };
    const leaf = this.#leaves[cursor];
    const cell = Number.isSafeInteger(id) && this.#descend(id, leaf) ? this.#search(leaf, id) : null;
    if (cell === null) return "unknown";
    if (cell === uint16At(leaf.bytes, cellCountAt) || this.#keyOf(leaf.bytes, cell) !== id) return "absent";
    return this.#unpack(leaf.bytes, cell, into) ? "found" : "unknown";
  }

  /** Makes `leaf` hold the leaf on which the row `id` belongs. Returns false if the tree is malformed. */
  #descend(id: number, leaf: HeldPage): boolean {
    let pgno = this.#root;
    for (let depth = 0; depth < depthMax && this.#exists(pgno); depth++) {
      const page = this.#interior.get(pgno) ?? this.#load(pgno, leaf);
      if (page === leaf) return leaf.bytes[0] === PageType.tableLeaf;
      const cell = this.#search(page, id);
      if (cell === null) return false;
      const { bytes } = page;
      pgno = uint32At(bytes, cell === uint16At(bytes, cellCountAt) ? lastChildAt : cellAt(bytes, cell));
    }
    return false;
  }

  #exists(pgno: number): boolean {
    return pgno > 1 && pgno <= this.#store.pageCount;
  }

  /** Reads a page into `leaf`, and returns that. If it turns out to be an interior page, keeps and returns a copy. */
  #load(pgno: number, leaf: HeldPage): HeldPage {
    const { bytes } = leaf;
    if (leaf.pgno !== pgno) {
      // The read throws if the page's checksum is wrong.
      leaf.pgno = 0;
      this.#store.readPage(pgno, bytes);
      leaf.pgno = pgno;
    }
    if (bytes[0] !== PageType.tableInterior) return leaf;
    if (this.#interior.size * bytes.length >= interiorBytesMax) this.#interior.clear();
    // A damaged page may claim more cells than it has room for.
    const cellCount = Math.min(uint16At(bytes, cellCountAt), bytes.length / pgnoBytes);
    const page = { pgno, bytes: bytes.slice(), keys: new Float64Array(cellCount) };
    this.#interior.set(pgno, page);
    return page;
  }

  /** Returns the first cell whose key is at least `id`, or else the number of cells. Null for a malformed page. */
  #search({ bytes, keys }: HeldPage, id: number): number | null {
    let low = 0;
    let high = uint16At(bytes, cellCountAt);
    if (high === 0) return null;
    while (low < high) {
      const middle = (low + high - 1) >> 1;
      const key = keys?.[middle] || this.#keyOf(bytes, middle);
      if (Number.isNaN(key)) return null;
      if (keys !== null) keys[middle] = key;
      if (key === id) return middle;
      if (key < id) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns NaN for a malformed cell. */
  #keyOf(page: Uint8Array, cell: number): number {
    this.#at = cellAt(page, cell);
    if (this.#at < pointerAt(page, uint16At(page, cellCountAt))) return Number.NaN;
    if (page[0] === PageType.tableInterior) this.#at += pgnoBytes;
    else if (Number.isNaN(this.#varint(page))) return Number.NaN;
    return this.#varint(page);
  }

  /** Unpacks a row's `data`. Returns false unless the record is a NULL for the ID followed by one BLOB. */
  #unpack(leaf: Uint8Array, cell: number, into: Uint8Array): boolean {
    this.overflowPgnos.length = 0;
    this.#at = cellAt(leaf, cell);
    const recordBytes = this.#varint(leaf);
    // Skip the row ID.
    this.#varint(leaf);
    const start = this.#at;
    const headerBytes = this.#varint(leaf);
    if (this.#varint(leaf) !== nullSerialType) return false;
    if (this.#varint(leaf) !== blobSerialType(recordBytes - headerBytes)) return false;
    if (this.#at !== start + headerBytes || recordBytes > into.length + overheadBytesMax) return false;

    const localBytes = localBytesOf(recordBytes, this.#usableBytes, PageType.tableLeaf);
    const end = start + localBytes;
    if (localBytes === recordBytes) return end <= this.#usableBytes && unpackPage(leaf, into, this.#at, end);
    if (end + pgnoBytes > this.#usableBytes) return false;
    const packed = this.#withOverflow(leaf.subarray(this.#at, end), uint32At(leaf, end), recordBytes - headerBytes);
    return packed !== null && unpackPage(packed, into);
  }

  /** Returns the `length` bytes that begin with `local` and continue on the overflow page `first`, or null for a broken chain. */
  #withOverflow(local: Uint8Array, first: number, length: number): Uint8Array | null {
    if (this.#record.length < length) this.#record = new Uint8Array(length);
    this.#record.set(local);
    let pgno = first;
    for (let done = local.length; done < length;) {
      if (!this.#exists(pgno)) return null;
      this.#store.readPage(pgno, this.#overflow);
      this.overflowPgnos.push(pgno);
      const partBytes = Math.min(length - done, this.#usableBytes - pgnoBytes);
      this.#record.set(this.#overflow.subarray(pgnoBytes, pgnoBytes + partBytes), done);
      done += partBytes;
      pgno = uint32At(this.#overflow, 0);
    }
    return pgno === 0 ? this.#record.subarray(0, length) : null;
  }

  /** Returns NaN for a varint that runs past the page's end, or has nine bytes, as negative numbers do. */
  #varint(page: Uint8Array): number {
    const end = Math.min(this.#at + 8, this.#usableBytes);
    let value = 0;
    while (this.#at < end) {
      const byte = page[this.#at++] ?? 0;
      value = value * 128 + (byte & 0x7f);
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  }
}

const pointerAt = (page: Uint8Array, cell: number): number =>
  (page[0] === PageType.tableLeaf ? leafHeaderBytes : interiorHeaderBytes) + 2 * cell;
const cellAt = (page: Uint8Array, cell: number): number => uint16At(page, pointerAt(page, cell));

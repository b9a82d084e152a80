/**
 * A page as the value of its row. This format never changes.
 *
 * | bytes | content |
 * |---|---|
 * | 0-1 | `start`, big-endian: length of the page's beginning |
 * | 2-3 | `end`, big-endian: where the page continues. Bytes from `start` to `end` are zero |
 * | 4 … 3 + `start` | the beginning |
 * | the rest | the page from `end` on. Missing bytes at the page's end are zero |
 *
 * The zeros in the middle are the free space of a B-tree page, so a table with one short row takes about 20 bytes. Two bytes suffice
 * for pages of 64 KiB, because `end` comes from a field of two bytes.
 */
const headBytes = 4;
/** Length of the file's header, which precedes the B-tree's on page 1 (sqlite.org/fileformat2.html §1.3). */
export const fileHeaderBytes = 100;
/** Offset, in a B-tree page header, of the field that says where the cell content starts. */
const cellsStartAt = 5;

export const uint16At = (bytes: Uint8Array, at: number): number => ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
export const uint32At = (bytes: Uint8Array, at: number): number =>
  uint16At(bytes, at) * 0x10000 + uint16At(bytes, at + 2);

/** Compresses pages by omitting runs of zeros. Works for any page, but saves most for B-tree pages. */
export class PagePacker {
  #bytes = new Uint8Array(0);
  #words = new Int32Array(0);

  /** Returns a view that is valid until the next call. */
  pack(pgno: number, page: Uint8Array): Uint8Array {
    if (this.#bytes.length < headBytes + page.length) {
      this.#bytes = new Uint8Array(headBytes + page.length);
      this.#words = new Int32Array(this.#bytes.buffer);
    }
    const bytes = this.#bytes;
    bytes.set(page, headBytes);
    const length = this.#beforeZeros(page.length);
    const end = Math.min(length, uint16At(page, (pgno === 1 ? fileHeaderBytes : 0) + cellsStartAt));
    const start = this.#beforeZeros(end);
    bytes.copyWithin(headBytes + start, headBytes + end, headBytes + length);
    bytes[0] = start >> 8;
    bytes[1] = start;
    bytes[2] = end >> 8;
    bytes[3] = end;
    return bytes.subarray(0, headBytes + start + length - end);
  }

  /** Returns the offset in the page at which the zeros before `end` begin. */
  #beforeZeros(end: number): number {
    const bytes = this.#bytes;
    const words = this.#words;
    let at = end;
    while (at > 0 && bytes[headBytes + at - 1] === 0) {
      at--;
      // The 4-byte header occupies word 0.
      if (at % 4 === 0) while (at > 0 && words[at >> 2] === 0) at -= 4;
    }
    return at;
  }
}

/** Unpacks a row's value, which lies between `from` and `to` in `source`. Returns false if it is not a packed page of `into`'s size. */
export function unpackPage(source: Uint8Array, into: Uint8Array, from = 0, to = source.length): boolean {
  const start = uint16At(source, from);
  const end = uint16At(source, from + 2);
  const restAt = from + headBytes + start;
  const length = end + to - restAt;
  if (start > end || length < end || length > into.length) return false;
  if (source.length <= into.length) {
    // Moving the parts in place is faster than allocating views of them. All other bytes are zeroed below.
    into.set(source);
    into.copyWithin(0, from + headBytes, restAt);
    into.copyWithin(end, restAt, to);
  } else {
    into.set(source.subarray(from + headBytes, restAt));
    into.set(source.subarray(restAt, to), end);
  }
  into.fill(0, start, end);
  into.fill(0, length);
  return true;
}

/** Returns the page size that a packed page 1 states, or null if SQLite has no such size. */
export const pageSizeIn = (packed: Uint8Array): number | null => statedPageSize(packed, headBytes);

/** The same for a page 1 that begins at this offset. */
export function statedPageSize(bytes: Uint8Array, pageAt: number): number | null {
  const stated = uint16At(bytes, pageAt + 16);
  const size = stated === 1 ? 65_536 : stated;
  return size >= 512 && (size & (size - 1)) === 0 ? size : null;
}

/** Returns the number of pages that page 1 states. */
export const pageCountIn = (firstPage: Uint8Array): number => uint32At(firstPage, 28);

export const setPageCountIn = (first: Uint8Array, pageCount: number): void =>
  new DataView(first.buffer, first.byteOffset).setUint32(28, pageCount);

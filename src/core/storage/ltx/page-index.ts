import { done, failed, joinBytes, type Outcome } from "../../base/mod.ts";
import { Crc64 } from "./crc64.ts";

/** Size of all that follows the index: its size, and two checksums. */
export const trailerBytes = 24;
const indexEntryBytesMax = 24;
const partBytes = 64 * 1024;

/** Writes the index entry for a page's frame at `at`. Returns the position after it. */
function putIndexEntry(into: Uint8Array, at: number, pgno: number, position: number, bytes: number): number {
  return putVarint(into, putVarint(into, putVarint(into, at, pgno), position), bytes);
}

/** Writes a number in groups of 7 bits, lowest first (unsigned LEB128). */
function putVarint(into: Uint8Array, at: number, value: number): number {
  let out = at;
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) into[out++] = (rest % 0x80) | 0x80;
  into[out++] = rest;
  return out;
}

/** The index at the end of a file, while the file is written. */
export class PageIndexWriter {
  readonly #full: Uint8Array[] = [];
  #part: Uint8Array<ArrayBuffer> = new Uint8Array(indexEntryBytesMax);
  #length = 0;

  /** Adds the index entry for a page's frame. */
  add(pgno: number, position: number, bytes: number): void {
    if (this.#length + indexEntryBytesMax > this.#part.length) {
      this.#full.push(this.#part.subarray(0, this.#length));
      this.#part = new Uint8Array(Math.min(2 * this.#part.length, partBytes));
      this.#length = 0;
    }
    this.#length = putIndexEntry(this.#part, this.#length, pgno, position, bytes);
  }

  /** Returns the index with the 0 that ends it. */
  finish(): Uint8Array<ArrayBuffer> {
    return joinBytes([...this.#full, this.#part.subarray(0, this.#length), new Uint8Array(1)]);
  }
}

type PageIndexRead =
  /** Numbers of all pages in the file, ascending. */
  | { readonly type: "pages"; readonly pgnos: Uint32Array }
  /** The index is longer than the bytes given: read this many bytes from the file's end. */
  | { readonly type: "needs"; readonly tailBytes: number };

/** Reads the page numbers in a file from its last bytes, at least `trailerBytes`. Checksums are not verified. */
export function readPageIndex(tail: Uint8Array): Outcome<PageIndexRead> {
  const end = tail.length - trailerBytes;
  if (end < 0) return failed("is cut off");
  const view = new DataView(tail.buffer, tail.byteOffset, tail.length);
  const indexBytes = Number(view.getBigUint64(end));
  if (!Number.isSafeInteger(indexBytes) || indexBytes < 1) return failed("has a damaged index");
  if (indexBytes > end) return done({ type: "needs", tailBytes: indexBytes + trailerBytes });
  const pgnos: number[] = [];
  let at = end - indexBytes;
  const next = (): number => {
    let value = 0;
    for (let scale = 1; at < end; scale *= 0x80) {
      const byte = tail[at++] ?? 0;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
    return Number.NaN;
  };
  for (let pgno = next(); pgno !== 0; pgno = next()) {
    const frameBytes = next() + next();
    if (!(pgno > (pgnos.at(-1) ?? 0) && pgno < 2 ** 32 && frameBytes > 0)) return failed("has a damaged index");
    pgnos.push(pgno);
  }
  return at === end ? done({ type: "pages", pgnos: Uint32Array.from(pgnos) }) : failed("has a damaged index");
}

/** Compares the index of a file with the pages read before. Keeps only checksums, since an index may be long. */
export class PageIndexCheck {
  readonly #expected = new Crc64();
  readonly #found = new Crc64();
  readonly #entry = new Uint8Array(indexEntryBytesMax);
  #length = 1;
  #foundLength = 0;

  /** Adds the index entry for a page's frame. */
  add(pgno: number, position: number, bytes: number): void {
    const length = putIndexEntry(this.#entry, 0, pgno, position, bytes);
    this.#expected.add(this.#entry.subarray(0, length));
    this.#length += length;
  }

  /** Takes the index from the start of `input`, as far as it is there. Returns the number of its bytes. */
  take(input: Uint8Array): number {
    const taken = input.subarray(0, this.#length - this.#foundLength);
    this.#found.add(taken);
    this.#foundLength += taken.length;
    return taken.length;
  }

  /** Whether the index was taken as a whole. */
  get isWhole(): boolean {
    return this.#foundLength === this.#length;
  }

  /** Returns whether the whole index is right. The file gives its size. */
  accepts(indexBytes: bigint): boolean {
    this.#expected.add(new Uint8Array(1));
    return indexBytes === BigInt(this.#length) && this.#expected.value === this.#found.value;
  }
}

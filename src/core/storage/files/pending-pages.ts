import { assert, freeBytes, type Reservation } from "../../base/mod.ts";
import { BufferedFile, type Files, type TemporaryFile } from "../../ports/mod.ts";
import { absent, PageMap } from "../pages/mod.ts";
import type { TransactionChanges } from "./transaction-changes.ts";

const chunkBytes = 64 * 1024;
/** Number of chunks that stay allocated between transactions. This equals a small node's whole allowance. */
const chunksKept = 64;

/** A chunk that one session passes on to the next. Allocating one for each transaction makes V8 collect its whole heap every second. */
let spareChunk: Uint8Array<ArrayBuffer> | undefined;

interface PendingLimits {
  /** Is charged for the pages in memory. Once it can't grow, further pages spill to the file. */
  readonly reservation?: Reservation;
  readonly transactionPagesMax?: number;
  /** Buffers the spill file, if pages may be in memory at all. The file is then incomplete, so `layout` must not be used. */
  readonly isBuffered?: boolean;
}

/** The dirty pages of an open transaction: in memory up to a limit, then in a spill file. */
export class PendingPages {
  readonly #files: Files;
  readonly #path: string;
  readonly #memoryBytesMax: number;
  #file: TemporaryFile | null = null;
  #pageSize: number;
  readonly #slots = new PageMap();
  #chunks: Uint8Array<ArrayBuffer>[] = [];
  #slotCount = 0;
  /** Slots below this number are in memory, and the others in the file. */
  #memorySlots: number;
  readonly #limits: PendingLimits;

  /** Pages beyond `memoryMax` bytes spill to the file `path`. Deletes a leftover file of that name. Throws FileError. */
  constructor(files: Files, path: string, pageSize: number, memoryMax: number, limits: PendingLimits = {}) {
    this.#files = files;
    this.#path = path;
    this.#pageSize = pageSize;
    this.#memoryBytesMax = memoryMax;
    this.#memorySlots = Math.floor(memoryMax / pageSize);
    this.#limits = limits;
    files.remove(path);
  }

  get pageSize(): number {
    return this.#pageSize;
  }

  /** Size of all written pages, including those that were truncated since. */
  get bytesWritten(): number {
    return this.#slotCount * this.#pageSize;
  }

  /** True once there are more pages than the node's memory can index. */
  get isOverLimit(): boolean {
    return this.#slotCount > (this.#limits.transactionPagesMax ?? Number.POSITIVE_INFINITY);
  }

  /** Returns the page numbers, ascending. */
  pgnos(): Uint32Array<ArrayBuffer> {
    return this.#slots.keys();
  }

  has(pgno: number): boolean {
    return this.#slots.get(pgno) !== absent;
  }

  /** Throws FileError, in which case a page that was not pending before is still not pending. */
  write(pgno: number, bytes: Uint8Array): void {
    assert(bytes.length === this.#pageSize, "a page has the size of all");
    const known = this.#slots.get(pgno);
    const slot = known === absent ? this.#slotCount : known;
    const needsChunk = slot < this.#memorySlots && slot * this.#pageSize >= this.#chunks.length * chunkBytes;
    if (needsChunk && this.#limits.reservation?.add(chunkBytes) === false) this.#memorySlots = slot;
    if (slot < this.#memorySlots) this.#inMemory(slot).set(bytes);
    else this.#scratch().writeAt(bytes, (slot - this.#memorySlots) * this.#pageSize);
    if (known !== absent) return;
    this.#slotCount++;
    this.#slots.set(pgno, slot);
  }

  /** Returns a pending page: as a view of memory, or in `buffer` if it comes from the file. */
  view(pgno: number, buffer: Uint8Array): Uint8Array {
    const slot = this.#slots.get(pgno);
    assert(slot !== absent, "the page is pending");
    if (slot < this.#memorySlots) return this.#inMemory(slot);
    const read = this.#scratch().readAt(buffer, (slot - this.#memorySlots) * this.#pageSize);
    assert(read === this.#pageSize, "the scratch file holds what was put there");
    return buffer;
  }

  /** Exports the pages: their numbers in slot order (0 if truncated), the contents of those in memory, and the spill file. */
  layout(): Pick<TransactionChanges, "pgnos" | "pages" | "file"> {
    const pgnos = new Uint32Array(this.#slotCount);
    for (const pgno of this.pgnos()) pgnos[this.#slots.get(pgno)] = pgno;
    const pages = new Uint8Array(Math.min(this.#slotCount, this.#memorySlots) * this.#pageSize);
    for (let at = 0; at < pages.length; at += this.#pageSize) pages.set(this.#inMemory(at / this.#pageSize), at);
    return { pgnos, pages, file: this.#file === null ? null : this.#path };
  }

  /** Until the next `clear`, allocates no more memory than stays allocated anyway. */
  spillEarly(): void {
    const keptSlots = (chunksKept * chunkBytes) / this.#pageSize;
    this.#memorySlots = Math.min(this.#memorySlots, Math.max(this.#slotCount, keptSlots));
  }

  /** Removes the pages above `pageCount`. */
  dropAbove(pageCount: number): void {
    for (const pgno of this.pgnos()) if (pgno > pageCount) this.#slots.set(pgno, absent);
  }

  /** Removes all pages. The next transaction may have another page size. */
  clear(pageSize: number): void {
    this.#slots.clear();
    if (pageSize !== this.#pageSize) this.#chunks = [];
    for (const chunk of this.#chunks.splice(chunksKept)) freeBytes(chunk);
    this.#pageSize = pageSize;
    this.#slotCount = 0;
    this.#memorySlots = Math.floor(this.#memoryBytesMax / pageSize);
    this.close();
  }

  close(): void {
    const { reservation } = this.#limits;
    if (reservation !== undefined) {
      spareChunk ??= this.#chunks.pop();
      for (const chunk of this.#chunks.splice(0)) freeBytes(chunk);
      reservation.resize(0);
    }
    if (this.#file === null) return;
    this.#file.close();
    this.#file = null;
    this.#files.remove(this.#path);
  }

  #inMemory(slot: number): Uint8Array {
    const perChunk = chunkBytes / this.#pageSize;
    const number = Math.floor(slot / perChunk);
    let chunk = this.#chunks[number];
    if (chunk === undefined) {
      chunk = spareChunk ?? new Uint8Array(chunkBytes);
      spareChunk = undefined;
      this.#chunks[number] = chunk;
    }
    const at = (slot % perChunk) * this.#pageSize;
    return chunk.subarray(at, at + this.#pageSize);
  }

  #scratch(): TemporaryFile {
    if (this.#file !== null) return this.#file;
    const file = this.#files.open(this.#path, "create");
    this.#file = this.#limits.isBuffered === true && this.#memoryBytesMax > 0 ? new BufferedFile(file) : file;
    return this.#file;
  }
}

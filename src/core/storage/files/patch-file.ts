/**
 * A patch has the pages in which a snapshot differs from this node's base file, so that catching up needs no second database.
 *
 * It takes the place of an image. Readers of the new state see the base file through the patch, while readers of the old state see the
 * base file alone, which does not change until a checkpoint passes them. That checkpoint applies the patch before it copies the log.
 * Applying is idempotent, so a start that finds the patch in a snapshot's or a replacement's record simply applies it again.
 *
 * The file begins with slots, each with a page's number and size (u32 each) and its bytes. A finished patch continues with a table, which
 * has a row for each page in ascending order (u32 number, u32 slot, u64 hash), and ends with a footer (u32 rows, u32 page size, u32 page
 * count of the database, u32 zero, u64 hash of the table and the footer so far). All numbers are little-endian.
 */
import { type Hasher, partitionPoint } from "../../base/mod.ts";
import { DamageError, type FileHandle, type Files, openStored, verifyStored } from "../../ports/mod.ts";
import { repairAdvice } from "../log/mod.ts";
import { pageHash } from "../pages/mod.ts";
import { BaseFile, checksumOf, readSums, SumsWriter } from "./base-sums.ts";
import { SyncingWriter } from "./syncing-writer.ts";

/** A data directory. */
export type Disk = { readonly files: Files; readonly dir: string; readonly hasher: Hasher };

export const slotHeaderBytes = 8;
export const patchRowBytes = 16;
const footerBytes = 24;
const footerHashAt = 16;
/** Consecutive pages are coalesced into writes of up to this size. */
const batchBytes = 1024 * 1024;

/** Returns the end of a patch. `slots` and `hashes` have an element for each page of the database, and slots count from 1. */
export function encodePatchTable(
  hasher: Hasher,
  pageSize: number,
  slots: Uint32Array,
  hashes: BigUint64Array,
): Uint8Array<ArrayBuffer> {
  const rowCount = slots.reduce((count, slot) => count + Math.sign(slot), 0);
  const bytes = new Uint8Array(rowCount * patchRowBytes + footerBytes);
  const view = new DataView(bytes.buffer);
  let at = 0;
  for (const [nth, slot] of slots.entries()) {
    if (slot === 0) continue;
    view.setUint32(at, nth + 1, true);
    view.setUint32(at + 4, slot, true);
    view.setBigUint64(at + 8, hashes[nth] ?? 0n, true);
    at += patchRowBytes;
  }
  view.setUint32(at, rowCount, true);
  view.setUint32(at + 4, pageSize, true);
  view.setUint32(at + 8, slots.length, true);
  view.setBigUint64(at + footerHashAt, hasher.hash64(bytes.subarray(0, at + footerHashAt)), true);
  return bytes;
}

/** Returns the table with the footer, or null if they are damaged. */
function readTable(handle: FileHandle, hasher: Hasher): DataView | null {
  const sizeBytes = handle.sizeBytes();
  if (sizeBytes < footerBytes) return null;
  const footer = new DataView(new ArrayBuffer(footerBytes));
  handle.readAt(new Uint8Array(footer.buffer), sizeBytes - footerBytes);
  const rowsBytes = footer.getUint32(0, true) * patchRowBytes;
  if (rowsBytes + footerBytes > sizeBytes) return null;
  const bytes = new Uint8Array(rowsBytes + footerBytes);
  handle.readAt(bytes, sizeBytes - bytes.length);
  const isIntact =
    hasher.hash64(bytes.subarray(0, rowsBytes + footerHashAt)) === footer.getBigUint64(footerHashAt, true);
  return isIntact ? new DataView(bytes.buffer) : null;
}

/** A finished patch. Throws FileError. */
export class Patch {
  readonly name: string;
  readonly pageSize: number;
  /** Number of pages in the patched database. */
  readonly pageCount: number;
  readonly #disk: Disk;
  readonly #handle: FileHandle;
  readonly #table: DataView;
  readonly #rowCount: number;

  /** Takes over `handle`. */
  constructor(disk: Disk, name: string, handle = openStored(disk.files, `${disk.dir}/${name}`)) {
    const table = readTable(handle, disk.hasher);
    if (table === null) {
      handle.close();
      throw new DamageError("EIO", `the file ${name} is corrupt. ${repairAdvice}`);
    }
    const footerAt = table.byteLength - footerBytes;
    this.name = name;
    this.#disk = disk;
    this.#handle = handle;
    this.#table = table;
    this.#rowCount = table.getUint32(footerAt, true);
    this.pageSize = table.getUint32(footerAt + 4, true);
    this.pageCount = table.getUint32(footerAt + 8, true);
  }

  /** Returns the page's hash, or null if the patch lacks the page. */
  hashOf(pgno: number): bigint | null {
    const row = this.#rowFrom(pgno);
    return this.#pgnoAt(row) === pgno ? this.#hashAt(row) : null;
  }

  /** `pages` has consecutive pages from `first` on. Overwrites those that the patch has. */
  overlay(first: number, pages: Uint8Array): void {
    const { pageSize } = this;
    for (let row = this.#rowFrom(first); this.#pgnoAt(row) < first + pages.length / pageSize; row++) {
      const at = (this.#pgnoAt(row) - first) * pageSize;
      const slot = this.#table.getUint32(row * patchRowBytes + 4, true);
      const page = pages.subarray(at, at + pageSize);
      const read = this.#handle.readAt(page, (slot - 1) * (slotHeaderBytes + pageSize) + slotHeaderBytes);
      verifyStored(read === page.length, `${this.name} holds every page of its table`);
    }
  }

  /** Returns the rolling checksum that `base` has with this patch, according to its hash file. Applying the patch does not change it. */
  checksumOver(base: string): bigint {
    const hashes = readSums(this.#disk.files, this.#disk.dir, base, 1, this.pageCount);
    for (let row = 0; row < this.#rowCount; row++) hashes[this.#pgnoAt(row) - 1] = this.#hashAt(row);
    return checksumOf(hashes);
  }

  /**
   * Writes the pages into `base`, cuts it to the patched database's length, and syncs it. The hashes come from the table, so that a page
   * that was damaged in the patch is still noticed when it is read.
   */
  applyTo(base: string): void {
    const { files, dir, hasher } = this.#disk;
    const { pageSize, pageCount } = this;
    const handle = files.open(`${dir}/${base}`, "create");
    const writer = new SyncingWriter(handle);
    const sums = new SumsWriter(files, dir, hasher, base, pageSize);
    try {
      const batch = new Uint8Array(Math.max(batchBytes, pageSize));
      for (let row = 0; row < this.#rowCount;) {
        const first = this.#pgnoAt(row);
        const hashes: bigint[] = [];
        while (hashes.length * pageSize < batch.length && this.#pgnoAt(row) === first + hashes.length)
          hashes.push(this.#hashAt(row++));
        const pages = batch.subarray(0, hashes.length * pageSize);
        this.overlay(first, pages);
        sums.putHashes(first, BigUint64Array.from(hashes));
        writer.writeAt(pages, (first - 1) * pageSize);
      }
      if (handle.sizeBytes() > pageCount * pageSize) handle.truncate(pageCount * pageSize);
      sums.finish(pageCount);
      handle.dataSync();
    } finally {
      handle.close();
      sums.close();
    }
  }

  close(): void {
    this.#handle.close();
  }

  #rowFrom(pgno: number): number {
    return partitionPoint(0, this.#rowCount, (row) => this.#pgnoAt(row) < pgno);
  }

  /** Returns infinity after the last row. */
  #pgnoAt(row: number): number {
    return row < this.#rowCount ? this.#table.getUint32(row * patchRowBytes, true) : Number.POSITIVE_INFINITY;
  }

  #hashAt(row: number): bigint {
    return this.#table.getBigUint64(row * patchRowBytes + 8, true);
  }
}

/** Opens a patch for the duration of `use`. Throws FileError. */
export function withPatch<T>(disk: Disk, name: string, use: (patch: Patch) => T): T {
  const patch = new Patch(disk, name);
  try {
    return use(patch);
  } finally {
    patch.close();
  }
}

/** A base file as seen through a patch. */
export class PatchedBase extends BaseFile {
  readonly #hasher: Hasher;
  readonly #patch: Patch;

  /** Takes over `patch`. Throws FileError. */
  constructor({ files, dir, hasher }: Disk, base: string, patch: Patch) {
    super(files, dir, hasher, base);
    this.#hasher = hasher;
    this.#patch = patch;
  }

  /** `position` must be the start of a page. */
  override readAt(into: Uint8Array, position: number): number {
    const { pageSize, pageCount } = this.#patch;
    const pages = into.subarray(0, Math.max(0, pageCount * pageSize - position));
    pages.fill(0, super.readAt(pages, position));
    this.#patch.overlay(position / pageSize + 1, pages);
    return pages.length;
  }

  override verify(pgno: number, page: Uint8Array): void {
    const hash = this.#patch.hashOf(pgno);
    if (hash === null) super.verify(pgno, page);
    else if (hash !== pageHash(this.#hasher, pgno, page))
      throw new DamageError("EIO", `page ${pgno} of ${this.#patch.name} is corrupt. ${repairAdvice}`);
  }

  override close(): void {
    super.close();
    this.#patch.close();
  }
}

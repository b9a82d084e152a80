import { dataPaths, done, failed, type Outcome, present } from "../../base/mod.ts";
import { type FileHandle, openStored } from "../../ports/mod.ts";
import {
  type CheckedImage,
  type Disk,
  encodePatchTable,
  fillWithZeros,
  type ImageShape,
  lastCheckpoint,
  patchRowBytes,
  readSums,
  SyncingWriter,
  slotHeaderBytes,
  sumBytes,
  sumsNameOf,
  withPatch,
} from "../files/mod.ts";
import { type PageChunk, pageHash } from "../pages/mod.ts";
import { type Draft, type DraftNames, hashesOf } from "./snapshot-fetch.ts";

const { patchDraftFile } = dataPaths;

/** Returns the base file to which a patch would apply, or null if most of the snapshot's pages are certain to be new. */
export function patchableBase(disk: Disk, { pageSize, pageCount }: ImageShape): string | null {
  const own = lastCheckpoint(disk);
  const isSimilar = own.pageSize === pageSize && own.pageCount > 0 && 2 * own.pageCount >= pageCount;
  const isThere = [own.base, sumsNameOf(own.base)].every((name) => disk.files.exists(`${disk.dir}/${name}`));
  return isSimilar && isThere ? own.base : null;
}

/**
 * Builds a patch (`patch-file.ts`), starting from the slots that an earlier download has left. None of them has to be trusted, because
 * each page is hashed and compared with the sender's. After `discard`, it goes on counting the pages that differ, without storing them.
 */
export class PatchDraft implements Draft {
  readonly #disk: Disk;
  readonly #shape: ImageShape;
  readonly #baseName: string;
  readonly #base: FileHandle;
  /** The lengths of the base file and its hash file before `finish` has extended them. */
  #lengthsBefore: readonly (readonly [path: string, sizeBytes: number])[] = [];
  /** Number of pages by which the base file has to grow. */
  readonly #newPages: number;
  readonly #slotBytes: number;
  #file: { readonly handle: FileHandle; readonly writer: SyncingWriter } | null = null;
  /** The slot of each page, from 1, or 0 if the base file supplies the page. */
  readonly #slots: Uint32Array;
  #slotCount = 0;

  constructor(disk: Disk, shape: ImageShape, base: string, mode: "store" | "count") {
    const { files, dir } = disk;
    this.#disk = disk;
    this.#shape = shape;
    this.#baseName = base;
    this.#base = openStored(files, `${dir}/${base}`);
    this.#newPages = Math.max(0, shape.pageCount - Math.floor(this.#base.sizeBytes() / shape.pageSize));
    this.#slotBytes = slotHeaderBytes + shape.pageSize;
    this.#slots = new Uint32Array(shape.pageCount);
    if (mode === "count") return;
    const handle = files.open(`${dir}/${patchDraftFile}`, "create");
    this.#file = { handle, writer: new SyncingWriter(handle) };
    this.#findSlots(handle);
  }

  get isStoring(): boolean {
    return this.#file !== null;
  }

  /** The room for the pages that are known to differ so far, and for the growth of the base file. */
  get neededBytes(): number {
    const pages = Math.max(this.#slotCount, this.#newPages);
    return pages * (this.#slotBytes + patchRowBytes) + this.#newPages * (this.#shape.pageSize + sumBytes);
  }

  knownHashes(first: number, count: number): BigUint64Array<ArrayBuffer> {
    const { files, dir, hasher } = this.#disk;
    const { pageSize } = this.#shape;
    const pages = new Uint8Array(count * pageSize);
    const ownPages = Math.floor(this.#base.readAt(pages, (first - 1) * pageSize) / pageSize);
    const hashes = hashesOf(hasher, first, pages, pageSize);
    const stored = readSums(files, dir, this.#baseName, first, count);
    const page = pages.subarray(0, pageSize);
    for (let nth = 0; nth < count; nth++) {
      const slot = this.#slots[first - 1 + nth] ?? 0;
      if (slot > 0 && this.#file !== null) {
        const read = this.#file.handle.readAt(page, (slot - 1) * this.#slotBytes + slotHeaderBytes);
        hashes[nth] = read === pageSize ? pageHash(hasher, first + nth, page) : 0n;
      } else if (nth >= ownPages || hashes[nth] !== stored[nth]) {
        // Readers verify a page against its stored hash, and damage or an interrupted checkpoint can have separated the two.
        hashes[nth] = 0n;
      }
    }
    return hashes;
  }

  /** Coalesces consecutive slots into one write. */
  put({ pageSize, pgnos, pages }: PageChunk): void {
    const slotBytes = this.#slotBytes;
    const bytes = new Uint8Array(pgnos.length * slotBytes);
    const view = new DataView(bytes.buffer);
    for (const [nth, pgno] of pgnos.entries()) {
      this.#slots[pgno - 1] ||= ++this.#slotCount;
      view.setUint32(nth * slotBytes, pgno, true);
      view.setUint32(nth * slotBytes + 4, pageSize, true);
      bytes.set(pages.subarray(nth * pageSize, (nth + 1) * pageSize), nth * slotBytes + slotHeaderBytes);
    }
    const slots = pgnos.map((pgno) => this.#slots[pgno - 1] ?? 0);
    for (let from = 0; from < slots.length;) {
      let until = from + 1;
      while (slots[until] === (slots[until - 1] ?? 0) + 1) until++;
      const run = bytes.subarray(from * slotBytes, until * slotBytes);
      this.#file?.writer.writeAt(run, ((slots[from] ?? 1) - 1) * slotBytes);
      from = until;
    }
  }

  /** The error means that a checkpoint has changed a page on which the patch relies. The next download will fetch that page. */
  finish(hashes: BigUint64Array<ArrayBuffer>, names: DraftNames): Outcome<CheckedImage> {
    const { files, dir, hasher } = this.#disk;
    const { pageSize, pageCount, checksum } = this.#shape;
    const { handle } = present(this.#file, "only a stored patch is finished");
    const beneath = this.#baseName;
    const table = encodePatchTable(hasher, pageSize, this.#slots, hashes);
    handle.truncate(this.#slotCount * this.#slotBytes);
    handle.writeAt(table, this.#slotCount * this.#slotBytes);
    handle.dataSync();
    const fits =
      lastCheckpoint(this.#disk).base === beneath &&
      withPatch(this.#disk, patchDraftFile, (patch) => patch.checksumOver(beneath)) === checksum;
    if (!fits) return failed("a checkpoint has changed this node's database meanwhile");
    this.#secure(`${dir}/${beneath}`, pageCount * pageSize);
    this.#secure(`${dir}/${sumsNameOf(beneath)}`, pageCount * sumBytes);
    const file = dataPaths.patchNameOf(names.next(files.list(dir)));
    files.rename(`${dir}/${patchDraftFile}`, `${dir}/${file}`);
    files.syncDir(dir);
    return done({ file, beneath, pageSize, pageCount, checksum });
  }

  discard(): void {
    const { files, dir } = this.#disk;
    this.#file?.handle.close();
    this.#file = null;
    files.remove(`${dir}/${patchDraftFile}`);
    this.shrinkBase();
  }

  /** Frees the room that `finish` has taken for the base file's growth. No checkpoint may have run since then. */
  shrinkBase(): void {
    for (const [path, sizeBytes] of this.#lengthsBefore) {
      const handle = this.#disk.files.open(path, "write");
      if (handle.sizeBytes() > sizeBytes) handle.truncate(sizeBytes);
      handle.close();
    }
    this.#lengthsBefore = [];
  }

  close(): void {
    this.#file?.handle.close();
    this.#file = null;
    this.#base.close();
  }

  /** Adopts the slots up to the first one that is torn, or belongs to another kind of database. */
  #findSlots(handle: FileHandle): void {
    const header = new DataView(new ArrayBuffer(slotHeaderBytes));
    const countMax = Math.floor(handle.sizeBytes() / this.#slotBytes);
    while (this.#slotCount < countMax) {
      handle.readAt(new Uint8Array(header.buffer), this.#slotCount * this.#slotBytes);
      const pgno = header.getUint32(0, true);
      if (pgno === 0 || header.getUint32(4, true) !== this.#shape.pageSize) break;
      this.#slotCount++;
      if (pgno <= this.#slots.length) this.#slots[pgno - 1] = this.#slotCount;
    }
    handle.truncate(this.#slotCount * this.#slotBytes);
  }

  /**
   * Gives a file of the base its new length now, because a start must be able to apply the patch on a full disk. Also syncs it, because
   * the patch may rely on pages that an interrupted checkpoint has written.
   */
  #secure(path: string, sizeBytes: number): void {
    const handle = this.#disk.files.open(path, "write");
    try {
      const lengthBefore = handle.sizeBytes();
      this.#lengthsBefore = [...this.#lengthsBefore, [path, lengthBefore]];
      fillWithZeros(handle, lengthBefore, sizeBytes, new SyncingWriter(handle));
      handle.dataSync();
    } finally {
      handle.close();
    }
  }
}

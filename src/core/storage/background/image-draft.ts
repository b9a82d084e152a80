import { dataPaths, done, type Outcome } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import {
  type CheckedImage,
  type Disk,
  type ImageShape,
  openUnlessGone,
  SyncingWriter,
  sumBytes,
  writeSums,
} from "../files/mod.ts";
import type { PageChunk } from "../pages/mod.ts";
import { type Draft, type DraftNames, hashesOf } from "./snapshot-fetch.ts";

const { fetchFile } = dataPaths;

/** Returns the room that an image takes with its hashes. */
export const imageBytes = ({ pageSize, pageCount }: ImageShape): number => pageCount * (pageSize + sumBytes);

/** Builds a whole database file. It starts from what an earlier download has left, or else from this node's own database. */
export class ImageDraft implements Draft {
  readonly isStoring = true;
  readonly #disk: Disk;
  readonly #shape: ImageShape;
  readonly #handle: FileHandle;
  readonly #writer: SyncingWriter;
  /** Number of pages that an earlier transfer has left in the file. */
  readonly #leftoverPages: number;
  readonly #base: FileHandle | null;
  readonly #basePages: number;

  /** `older` is this node's database file. */
  constructor(disk: Disk, shape: ImageShape, older: string) {
    const { files, dir } = disk;
    this.#disk = disk;
    this.#shape = shape;
    this.#handle = files.open(`${dir}/${fetchFile}`, "create");
    this.#writer = new SyncingWriter(this.#handle);
    this.#leftoverPages = Math.floor(this.#handle.sizeBytes() / shape.pageSize);
    this.#base = openUnlessGone(files, `${dir}/${older}`);
    this.#basePages = this.#base === null ? 0 : Math.floor(this.#base.sizeBytes() / shape.pageSize);
  }

  get neededBytes(): number {
    return imageBytes(this.#shape);
  }

  /** Also copies the node's own versions of these pages to the file. */
  knownHashes(first: number, count: number): BigUint64Array<ArrayBuffer> {
    const { pageSize } = this.#shape;
    const last = first + count - 1;
    const left = Math.max(0, Math.min(last, this.#leftoverPages) + 1 - first);
    const own = Math.max(left, Math.min(last, this.#basePages) + 1 - first, 0);
    const pages = new Uint8Array(own * pageSize);
    if (left > 0) this.#handle.readAt(pages.subarray(0, left * pageSize), (first - 1) * pageSize);
    if (own > left) {
      const at = (first - 1 + left) * pageSize;
      const rest = pages.subarray(left * pageSize);
      this.#base?.readAt(rest, at);
      this.#writer.writeAt(rest, at);
    }
    return hashesOf(this.#disk.hasher, first, pages, pageSize);
  }

  /** Coalesces consecutive pages into one write. */
  put({ pageSize, pgnos, pages }: PageChunk): void {
    for (let from = 0; from < pgnos.length;) {
      let until = from + 1;
      while (until < pgnos.length && pgnos[until] === (pgnos[until - 1] ?? 0) + 1) until++;
      this.#writer.writeAt(pages.subarray(from * pageSize, until * pageSize), ((pgnos[from] ?? 1) - 1) * pageSize);
      from = until;
    }
  }

  finish(hashes: BigUint64Array<ArrayBuffer>, names: DraftNames): Outcome<CheckedImage> {
    const { files, dir } = this.#disk;
    const { pageSize, pageCount, checksum } = this.#shape;
    this.#handle.truncate(pageCount * pageSize);
    this.#handle.dataSync();
    const file = names.next(files.list(dir));
    writeSums(files, dir, file, hashes);
    files.rename(`${dir}/${fetchFile}`, `${dir}/${file}`);
    files.syncDir(dir);
    return done({ file, pageSize, pageCount, checksum });
  }

  discard(): void {
    this.#disk.files.remove(`${this.#disk.dir}/${fetchFile}`);
  }

  close(): void {
    this.#handle.close();
    this.#base?.close();
  }
}

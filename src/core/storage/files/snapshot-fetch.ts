import { assert, done, failed, type Hasher, type Outcome } from "../../base/mod.ts";
import type { FileHandle, Files } from "../../ports/mod.ts";
import { decodePageChunk, type PageChunk, type PageRequest, pageHash, pagesPerChunk } from "../pages/mod.ts";
import { checksumOf, writeSums } from "./base-sums.ts";
import { openUnlessGone } from "./file-pages.ts";
import { fetchFile } from "./paths.ts";
import type { CheckedImage, ImageShape } from "./shapes.ts";
import { SyncingWriter } from "./syncing-writer.ts";

/** Maximum page requests in flight. */
const requestsMax = 16;

/**
 * A resumable download of another node's database. The partial file, or else this node's own database, serves as the starting
 * point, so that only pages with different hashes are sent. The rolling checksum verifies the result. Throws FileError.
 */
export class SnapshotFetch {
  readonly shape: ImageShape;
  readonly #files: Files;
  readonly #dir: string;
  readonly #hasher: Hasher;
  readonly #handle: FileHandle;
  readonly #writer: SyncingWriter;
  /** Number of pages that an earlier transfer has left in the file. */
  readonly #leftoverPages: number;
  readonly #base: FileHandle | null;
  readonly #basePages: number;
  #nextPgno = 1;
  readonly #requests = new Map<number, PageRequest>();
  readonly #hashes: BigUint64Array<ArrayBuffer>;

  constructor(files: Files, dir: string, hasher: Hasher, shape: ImageShape, older: string) {
    this.shape = shape;
    this.#files = files;
    this.#dir = dir;
    this.#hasher = hasher;
    this.#hashes = new BigUint64Array(shape.pageCount);
    const { pageSize } = shape;
    this.#handle = files.open(`${dir}/${fetchFile}`, "create");
    this.#writer = new SyncingWriter(this.#handle);
    this.#leftoverPages = Math.floor(this.#handle.sizeBytes() / pageSize);
    this.#base = openUnlessGone(files, `${dir}/${older}`);
    this.#basePages = this.#base === null ? 0 : Math.floor(this.#base.sizeBytes() / pageSize);
  }

  /** Returns the requests to send now, up to the limit. */
  asks(): readonly PageRequest[] {
    const fresh: PageRequest[] = [];
    while (this.#requests.size < requestsMax && this.#nextPgno <= this.shape.pageCount) {
      const ask = this.#makeRequest(this.#nextPgno);
      this.#requests.set(ask.first, ask);
      fresh.push(ask);
      this.#nextPgno += this.#countFrom(ask.first);
    }
    return fresh;
  }

  /** True once all pages have arrived. */
  get isWhole(): boolean {
    return this.#requests.size === 0 && this.#nextPgno > this.shape.pageCount;
  }

  /** Stores a received chunk, ignoring duplicates. On an error the chunk is unusable, and its request stays open. */
  take(bytes: Uint8Array<ArrayBuffer>): Outcome<null> {
    const decoded = decodePageChunk(bytes, this.#hasher);
    if (!decoded.ok) return decoded;
    const chunk = decoded.value;
    const ask = this.#requests.get(chunk.first);
    if (ask === undefined) return done(null);
    const problem = this.#problemOf(chunk, ask);
    if (problem !== null) return failed(problem);
    this.#write(chunk);
    this.#hashes.set(chunk.hashes, chunk.first - 1);
    this.#requests.delete(chunk.first);
    return done(null);
  }

  /** Syncs and renames the completed file, and returns the image. On a checksum mismatch, deletes it and returns an error. */
  finish(names: { next(taken: readonly string[]): string }): Outcome<CheckedImage> {
    assert(this.isWhole, "a transfer ends with its last page");
    const { pageSize, pageCount, checksum } = this.shape;
    const found = checksumOf(this.#hashes);
    if (found !== checksum) {
      this.drop();
      return failed(`the image's checksum is ${found.toString(16)} instead of ${checksum.toString(16)}`);
    }
    this.#handle.truncate(pageCount * pageSize);
    this.#handle.dataSync();
    this.close();
    const file = names.next(this.#files.list(this.#dir));
    writeSums(this.#files, this.#dir, file, this.#hashes);
    this.#files.rename(`${this.#dir}/${fetchFile}`, `${this.#dir}/${file}`);
    this.#files.syncDir(this.#dir);
    return done({ file, pageSize, pageCount, checksum });
  }

  /** Closes the file. The next transfer continues with its pages. */
  close(): void {
    this.#handle.close();
    this.#base?.close();
  }

  /** Closes and deletes the file. */
  drop(): void {
    this.close();
    this.#files.remove(`${this.#dir}/${fetchFile}`);
  }

  #countFrom(first: number): number {
    return Math.min(pagesPerChunk(this.shape.pageSize), this.shape.pageCount + 1 - first);
  }

  /** Copies the existing versions of these pages to the file. Returns a request with their hashes. */
  #makeRequest(first: number): PageRequest {
    const { pageSize } = this.shape;
    const last = first + this.#countFrom(first) - 1;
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
    const hashes = new BigUint64Array(own);
    for (let nth = 0; nth < own; nth++) {
      hashes[nth] = pageHash(this.#hasher, first + nth, pages.subarray(nth * pageSize, (nth + 1) * pageSize));
    }
    return { first, hashes };
  }

  #problemOf({ first, pageSize, hashes, pgnos }: PageChunk, ask: PageRequest): string | null {
    if (pageSize !== this.shape.pageSize || hashes.length !== this.#countFrom(first))
      return "pages of another database";
    let place = 0;
    for (let nth = 0; nth < hashes.length; nth++) {
      if (pgnos[place] === first + nth) place++;
      else if (hashes[nth] !== ask.hashes[nth]) return `page ${first + nth} was not sent`;
    }
    return place === pgnos.length ? null : "pages out of order";
  }

  /** Writes a chunk's pages, coalescing consecutive ones into one write. */
  #write({ pageSize, pgnos, pages }: PageChunk): void {
    for (let from = 0; from < pgnos.length; ) {
      let until = from + 1;
      while (until < pgnos.length && pgnos[until] === (pgnos[until - 1] ?? 0) + 1) until++;
      this.#writer.writeAt(pages.subarray(from * pageSize, until * pageSize), ((pgnos[from] ?? 1) - 1) * pageSize);
      from = until;
    }
  }
}

import { assert, done, failed, type Hasher, type Outcome } from "../../base/mod.ts";
import { type CheckedImage, checksumOf, type ImageShape } from "../files/mod.ts";
import { decodePageChunk, type PageChunk, type PageRequest, pageHash, pagesPerChunk } from "../pages/mod.ts";
import type { PatchProgress } from "./fetch-plan.ts";

/** Maximum page requests in flight. */
const requestsMax = 16;

export interface DraftNames {
  next(taken: readonly string[]): string;
}

/** The file in which a download collects its pages. The next download continues with it, unless it is discarded. Throws FileError. */
export interface Draft {
  /** The room that the download takes in all, as far as that is known yet. */
  readonly neededBytes: number;
  /** False if the pages are only counted. */
  readonly isStoring: boolean;
  /** Returns the hashes of the versions of these pages that need not be sent. The last ones may be missing. */
  knownHashes(first: number, count: number): BigUint64Array<ArrayBuffer>;
  put(chunk: PageChunk): void;
  /** Syncs and renames the completed file. `hashes` are those of all pages. */
  finish(hashes: BigUint64Array<ArrayBuffer>, names: DraftNames): Outcome<CheckedImage>;
  /** Deletes the file. */
  discard(): void;
  close(): void;
}

/** Returns the hashes of consecutive pages, from page `first` on. */
export const hashesOf = (
  hasher: Hasher,
  first: number,
  pages: Uint8Array,
  pageSize: number,
): BigUint64Array<ArrayBuffer> =>
  BigUint64Array.from({ length: pages.length / pageSize }, (_, nth) =>
    pageHash(hasher, first + nth, pages.subarray(nth * pageSize, (nth + 1) * pageSize)),
  );

/**
 * A resumable download of another node's database. Only pages whose hashes differ from the draft's are sent, and the rolling checksum
 * verifies the result. Throws FileError.
 */
export class SnapshotFetch {
  readonly shape: ImageShape;
  readonly draft: Draft;
  readonly #hasher: Hasher;
  #nextPgno = 1;
  #receivedPages = 0;
  #comparedPages = 0;
  readonly #requests = new Map<number, PageRequest>();
  readonly #hashes: BigUint64Array<ArrayBuffer>;

  constructor(hasher: Hasher, shape: ImageShape, draft: Draft) {
    this.shape = shape;
    this.draft = draft;
    this.#hasher = hasher;
    this.#hashes = new BigUint64Array(shape.pageCount);
  }

  /** Returns the requests to send now, up to the limit. */
  asks(): readonly PageRequest[] {
    const fresh: PageRequest[] = [];
    while (this.#requests.size < requestsMax && this.#nextPgno <= this.shape.pageCount) {
      const first = this.#nextPgno;
      const ask = { first, hashes: this.draft.knownHashes(first, this.#countFrom(first)) };
      this.#requests.set(first, ask);
      fresh.push(ask);
      this.#nextPgno += this.#countFrom(first);
    }
    return fresh;
  }

  get progress(): PatchProgress {
    const { pageSize, pageCount } = this.shape;
    return {
      receivedBytes: this.#receivedPages * pageSize,
      comparedBytes: this.#comparedPages * pageSize,
      totalBytes: pageCount * pageSize,
    };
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
    this.draft.put(chunk);
    this.#receivedPages += chunk.pgnos.length;
    this.#comparedPages += chunk.hashes.length;
    this.#hashes.set(chunk.hashes, chunk.first - 1);
    this.#requests.delete(chunk.first);
    return done(null);
  }

  /** Finishes the draft, which must still be closed. On a checksum mismatch, discards it and returns an error. */
  finish(names: DraftNames): Outcome<CheckedImage> {
    assert(this.isWhole, "a transfer ends with its last page");
    const { checksum } = this.shape;
    const found = checksumOf(this.#hashes);
    if (found === checksum) return this.draft.finish(this.#hashes, names);
    this.draft.discard();
    return failed(`the image's checksum is ${found.toString(16)} instead of ${checksum.toString(16)}`);
  }

  #countFrom(first: number): number {
    return Math.min(pagesPerChunk(this.shape.pageSize), this.shape.pageCount + 1 - first);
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
}

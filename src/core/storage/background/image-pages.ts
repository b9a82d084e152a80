import type { Hasher } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import type { SnapshotStore } from "../../sql/sqlite/mod.ts";
import { pageHash } from "../pages/mod.ts";

/** Read-ahead size. SQLite reads an intact file almost sequentially. */
const readAheadBytes = 256 * 1024;

/**
 * A database file as a snapshot. It computes the hashes while SQLite reads the pages, so that a large file is read only
 * once.
 */
export class ImagePages implements SnapshotStore {
  readonly view = 0;
  readonly stamp = 1;
  readonly pageSize: number;
  readonly pageCount: number;
  readonly #handle: FileHandle;
  readonly #hasher: Hasher;
  readonly #hashed: Uint8Array;
  readonly #hashes: BigUint64Array<ArrayBuffer>;
  readonly #window: Uint8Array;
  /** First page of the window and number of pages in it. */
  #windowFrom = 1;
  #windowPages = 0;

  constructor(handle: FileHandle, hasher: Hasher, pageSize: number, pageCount: number) {
    this.#handle = handle;
    this.#hasher = hasher;
    this.pageSize = pageSize;
    this.pageCount = pageCount;
    this.#hashed = new Uint8Array(pageCount + 1);
    this.#hashes = new BigUint64Array(pageCount);
    this.#window = new Uint8Array(Math.max(readAheadBytes, pageSize));
  }

  pin(): void {}

  release(): void {}

  readPage(pgno: number, into: Uint8Array): void {
    into.set(this.#page(pgno));
  }

  /** Returns the hashes of all pages. */
  hashes(): BigUint64Array<ArrayBuffer> {
    for (let pgno = 1; pgno <= this.pageCount; pgno++) {
      if (this.#hashed[pgno] === 0) this.#page(pgno);
    }
    return this.#hashes;
  }

  #page(pgno: number): Uint8Array {
    if (pgno < this.#windowFrom || pgno >= this.#windowFrom + this.#windowPages) this.#fill(pgno);
    const position = (pgno - this.#windowFrom) * this.pageSize;
    const page = this.#window.subarray(position, position + this.pageSize);
    if (this.#hashed[pgno] === 0) {
      this.#hashed[pgno] = 1;
      this.#hashes[pgno - 1] = pageHash(this.#hasher, pgno, page);
    }
    return page;
  }

  #fill(pgno: number): void {
    // Read ahead only if the pages are read in order.
    const follows = pgno === this.#windowFrom + this.#windowPages;
    const pages = follows ? Math.floor(this.#window.length / this.pageSize) : 1;
    this.#windowFrom = pgno;
    this.#windowPages = Math.min(pages, this.pageCount + 1 - pgno);
    this.#handle.readAt(this.#window.subarray(0, this.#windowPages * this.pageSize), (pgno - 1) * this.pageSize);
  }
}

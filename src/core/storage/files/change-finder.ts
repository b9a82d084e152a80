import { assert, equalBytes, type Hasher } from "../../base/mod.ts";
import { type PageHashes, pageHash } from "../pages/mod.ts";
import type { PendingPages } from "./pending-pages.ts";
import type { WriterStore } from "./writer-store.ts";

/** The pages that a transaction has really changed, with their new hashes. */
export interface Changes {
  /** Ascending. */
  readonly pgnos: Uint32Array<ArrayBuffer>;
  readonly hashes: BigUint64Array<ArrayBuffer>;
  readonly pageCount: number;
  /** The database's rolling checksum after the changes. */
  readonly checksum: bigint;
}

/** The pages of a replicated entry, with their hashes. */
type NewPages = Pick<Changes, "pgnos" | "hashes">;

/** Finds the pages that a transaction has changed. Modifies only the cache of page hashes. Throws FileError. */
export class ChangeFinder {
  readonly #hasher: Hasher;
  readonly #store: WriterStore;
  readonly #pending: PendingPages;
  readonly #before: PageHashes;
  #bytes = new Uint8Array(0);
  #bytesBefore = new Uint8Array(0);

  /** `before` caches the hashes that pages had before the transaction. */
  constructor(hasher: Hasher, store: WriterStore, pending: PendingPages, before: PageHashes) {
    this.#hasher = hasher;
    this.#store = store;
    this.#pending = pending;
    this.#before = before;
  }

  /** `checksum` is the database's rolling checksum before the transaction. The store must have no gaps. */
  find(checksum: bigint): Changes {
    const { pageSize, pageCount, pagesBefore } = this.#store;
    this.#resizeBuffers(pageSize);
    const pgnos = this.#pending.pgnos();
    const hashes = new BigUint64Array(pgnos.length);
    let count = 0;
    let after = checksum;
    for (const pgno of pgnos) {
      const bytes = this.#pending.view(pgno, this.#bytes);
      const hash = pageHash(this.#hasher, pgno, bytes);
      if (pgno <= pagesBefore) {
        const hashBefore = this.#hashBefore(pgno);
        if (hash === hashBefore && this.#isUnchanged(pgno, bytes)) continue;
        after ^= hashBefore;
      }
      after ^= hash;
      pgnos[count] = pgno;
      hashes[count++] = hash;
    }
    after ^= this.#hashTruncated(pageCount);
    // Copy instead of `subarray`, which would move the array off the JavaScript heap. Few transactions write an unchanged page.
    const isAll = count === pgnos.length;
    return {
      pgnos: isAll ? pgnos : pgnos.slice(0, count),
      hashes: isAll ? hashes : hashes.slice(0, count),
      pageCount,
      checksum: after,
    };
  }

  /**
   * Returns the rolling checksum after a replicated transaction with these page hashes. Caches the hashes, so the entry
   * must be appended next. Throws AssertionError if the entry lacks a page by which the database grows.
   */
  checksumAfter(checksum: bigint, parts: readonly NewPages[], pageCount: number): bigint {
    const { pageSize, pagesBefore } = this.#store;
    this.#resizeBuffers(pageSize);
    let after = checksum;
    let added = 0;
    for (const { pgnos, hashes } of parts) {
      for (let i = 0; i < pgnos.length; i++) {
        const pgno = pgnos[i] ?? 0;
        if (pgno <= pagesBefore) after ^= this.#hashBefore(pgno);
        else added++;
        after ^= hashes[i] ?? 0n;
      }
    }
    assert(added === Math.max(0, pageCount - pagesBefore), "an entry holds every page by which the database grows");
    after ^= this.#hashTruncated(pageCount);
    for (const { pgnos, hashes } of parts) {
      for (let i = 0; i < pgnos.length; i++) this.#before.set(pgnos[i] ?? 0, hashes[i] ?? 0n);
    }
    return after;
  }

  #resizeBuffers(pageSize: number): void {
    if (this.#bytes.length === pageSize) return;
    this.#bytes = new Uint8Array(pageSize);
    this.#bytesBefore = new Uint8Array(pageSize);
  }

  /** Returns the XOR of the hashes of the pages that truncation to `pageCount` removes. */
  #hashTruncated(pageCount: number): bigint {
    const { pagesBefore } = this.#store;
    let after = 0n;
    for (let pgno = pageCount + 1; pgno <= pagesBefore; pgno++) after ^= this.#hashBefore(pgno);
    return after;
  }

  #hashBefore(pgno: number): bigint {
    const known = this.#before.get(pgno);
    if (known !== 0n) return known;
    this.#store.readBefore(pgno, this.#bytesBefore);
    const hash = pageHash(this.#hasher, pgno, this.#bytesBefore);
    this.#before.set(pgno, hash);
    return hash;
  }

  /** Compares the bytes, because a client that controls a page's content could craft a hash collision. */
  #isUnchanged(pgno: number, bytes: Uint8Array): boolean {
    this.#store.readBefore(pgno, this.#bytesBefore);
    return equalBytes(bytes, this.#bytesBefore);
  }
}

import type { Hasher } from "../../base/mod.ts";

/** Returns the hash of a page: of its bytes, seeded with its number. */
export const pageHash = (hasher: Hasher, pgno: number, bytes: Uint8Array): bigint => hasher.hash64(bytes, BigInt(pgno));

const blockPages = 4096;

/**
 * Caches the hash of each page's latest version, so that updating the rolling checksum need not read the old page.
 * Filled as pages are read or written.
 */
export class PageHashes {
  /** One block per 4096 pages, created when needed. 0 means unknown. */
  #blocks: (BigUint64Array | undefined)[] = [];

  /** Returns 0n if the hash is unknown. */
  get(pgno: number): bigint {
    return this.#blocks[Math.floor(pgno / blockPages)]?.[pgno % blockPages] ?? 0n;
  }

  set(pgno: number, hash: bigint): void {
    const block = Math.floor(pgno / blockPages);
    const hashes = this.#blocks[block] ?? new BigUint64Array(blockPages);
    this.#blocks[block] = hashes;
    hashes[pgno % blockPages] = hash;
  }

  clear(): void {
    this.#blocks = [];
  }
}

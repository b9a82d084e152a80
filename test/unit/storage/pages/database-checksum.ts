import type { Hasher } from "../../../../src/core/base/mod.ts";
import { pageHash } from "../../../../src/core/storage/pages/page-hashes.ts";

/** Pages that can be read one at a time. */
export interface ReadablePages {
  readonly pageSize: number;
  readonly pageCount: number;
  readPage(pgno: number, into: Uint8Array): void;
}

/**
 * Returns the rolling checksum of a whole database: the exclusive or of all page hashes, 0 for an empty one. Each entry
 * contains this value, updated for the pages that it changes.
 */
export function databaseChecksum(hasher: Hasher, pages: ReadablePages): bigint {
  const bytes = new Uint8Array(pages.pageSize);
  let checksum = 0n;
  for (let pgno = 1; pgno <= pages.pageCount; pgno++) {
    pages.readPage(pgno, bytes);
    checksum ^= pageHash(hasher, pgno, bytes);
  }
  return checksum;
}

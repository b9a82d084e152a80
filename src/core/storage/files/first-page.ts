/**
 * Bytes of page 1 that a transaction reads only to add or free pages (sqlite.org/fileformat2.html §1.3): change
 * counter, number of pages, free pages; and the version of SQLite that has written them.
 */
export const sizeFieldOffsets: readonly number[] = Array.from({ length: 100 }, (_, at) => at).filter(
  (at) => (at >= 24 && at < 40) || at >= 92,
);

/** Returns whether two versions of page 1 have the same content for a transaction that neither adds nor frees pages. */
export function hasOnlyNewSizes(before: Uint8Array, now: Uint8Array): boolean {
  return before.every((byte, at) => byte === now[at] || sizeFieldOffsets.includes(at));
}

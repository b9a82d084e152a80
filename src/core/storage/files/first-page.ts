/**
 * Offsets in page 1 that only matter to a transaction that adds or frees pages (sqlite.org/fileformat2.html §1.3): the
 * change counter, the page count, the freelist, and the SQLite version that wrote them.
 */
export const sizeFieldOffsets: readonly number[] = Array.from({ length: 100 }, (_, at) => at).filter(
  (at) => (at >= 24 && at < 40) || at >= 92,
);

/** Whether two versions of page 1 differ only in `sizeFieldOffsets`. */
export function hasOnlyNewSizes(before: Uint8Array, now: Uint8Array): boolean {
  return before.every((byte, at) => byte === now[at] || sizeFieldOffsets.includes(at));
}

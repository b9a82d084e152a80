import { logIndex, term } from "../../base/mod.ts";
import type { EntryFrames } from "../../storage/pages/mod.ts";
import { createCells } from "../../storage/work/mod.ts";

/** A ring buffer in shared memory. `end` has one cell: the number of words written so far, modulo 2^32. */
export interface CommitRing {
  readonly words: Float64Array<SharedArrayBuffer>;
  readonly end: Int32Array<SharedArrayBuffer>;
}

/** Words in an entry's header, and per page. */
const [headWords, pageWords] = [8, 3];

/** Returns a ring for the frames of the latest commits. `words` is a power of two; the default holds 1,500 small ones in 128 KiB. */
export const createCommitRing = (words = 16_384): CommitRing => ({
  words: new Float64Array(new SharedArrayBuffer(words * Float64Array.BYTES_PER_ELEMENT)),
  end: createCells(1),
});

/** Maximum size of one commit in words. The main thread may be in the middle of writing this many after `end`. */
const commitWordsMax = ({ words }: CommitRing): number => words.length / 4;

/** Returns the position after the last commit. */
export const ringEnd = ({ end }: CommitRing): number => Atomics.load(end, 0);

/** Adds the entries of a commit. Returns false and adds nothing if they are too large, or one replaces the database. */
export function writeCommit(ring: CommitRing, entries: readonly EntryFrames[]): boolean {
  const size = entries.reduce((sum, { pgnos }) => sum + headWords + pgnos.length * pageWords, 0);
  if (size > commitWordsMax(ring) || entries.some(({ image }) => image !== null)) return false;
  const { words } = ring;
  let at = ringEnd(ring);
  const put = (values: Iterable<number>): void => {
    for (const value of values) words[at++ & (words.length - 1)] = value;
  };
  for (const entry of entries) {
    const { checksum, pgnos } = entry;
    put([entry.index, entry.term, entry.pageSize, entry.pageCount, entry.leaderTimeMs ?? Number.NaN]);
    put([Number(checksum >> 32n), Number(checksum & 0xffff_ffffn), pgnos.length]);
    for (const list of [pgnos, entry.segments, entry.positions]) put(list);
  }
  Atomics.store(ring.end, 0, at);
  return true;
}

/** Returns the entries between two positions, or null if the main thread may have overwritten them. */
export function readCommits(ring: CommitRing, from: number, to: number): EntryFrames[] | null {
  const { words } = ring;
  const isIntact = (): boolean => (ringEnd(ring) - from) >>> 0 <= words.length - commitWordsMax(ring);
  if (!isIntact()) return null;
  const copy = new Float64Array((to - from) | 0);
  for (let at = 0; at < copy.length; at++) copy[at] = words[(from + at) & (words.length - 1)] ?? 0;
  if (!isIntact()) return null;
  const entries: EntryFrames[] = [];
  let at = 0;
  const next = (): number => copy[at++] ?? 0;
  const list = (length: number): Float64Array => {
    at += length;
    return copy.subarray(at - length, at);
  };
  while (at < copy.length) {
    const [index, entryTerm, pageSize, pageCount, timeMs] = [next(), next(), next(), next(), next()];
    const checksum = (BigInt(next()) << 32n) | BigInt(next());
    const pages = next();
    entries.push({
      index: logIndex(index),
      term: term(entryTerm),
      pageSize,
      pageCount,
      checksum,
      leaderTimeMs: Number.isNaN(timeMs) ? null : timeMs,
      pgnos: new Uint32Array(list(pages)),
      segments: new Uint32Array(list(pages)),
      positions: list(pages),
      image: null,
    });
  }
  return entries;
}

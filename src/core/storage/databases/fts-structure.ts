/**
 * Reads and rearranges the structure record of an FTS5 index, which lists its segments (sqlite.org/fts5.html, "Structure Record Format").
 *
 * A delete adds a marker with the row's words, and FTS5 removes both only in a merge whose output is on the last level. Its `optimize`
 * doesn't always run such a merge: it leaves a single segment alone, and it may merge into a level that has empty ones behind it. With all
 * segments on the only level, and at least two of them, the next merge rewrites everything and keeps only live words.
 */
import { equalBytes, joinBytes } from "../../base/mod.ts";
import { varintAt } from "./btree-pages.ts";

const cookieBytes = 4;
/** Follows the cookie in an index with `contentless_delete`, whose segments have more fields. */
const version2Mark = Uint8Array.of(0xff, 0, 0, 1);
const fieldCounts = { version1: 3, version2: 8 } as const;
/** The fields of a segment in version 2 that tell which of the index's commits it covers. */
const originFields = { first: 3, last: 4 } as const;

/** A varint, as a number and as it is stored. */
interface Field {
  readonly value: number;
  readonly bytes: Uint8Array;
}

export interface FtsStructure {
  readonly head: Uint8Array;
  readonly writeCounter: Field;
  /** Oldest first. A segment's first field is its ID. */
  readonly segments: readonly (readonly Field[])[];
}

/** Returns null for a corrupt record. */
export function readStructure(record: Uint8Array): FtsStructure | null {
  const isVersion2 = equalBytes(record.subarray(cookieBytes, cookieBytes + version2Mark.length), version2Mark);
  const head = record.subarray(0, cookieBytes + (isVersion2 ? version2Mark.length : 0));
  const length = isVersion2 ? fieldCounts.version2 : fieldCounts.version1;
  let at = head.length;
  const field = (): Field => {
    const [value, end] = varintAt(record, at);
    const bytes = record.subarray(at, end);
    at = end;
    return { value, bytes };
  };
  const levelCount = field().value;
  const segmentCount = field().value;
  const writeCounter = field();
  const levels: Field[][][] = [];
  while (levels.length < levelCount && at <= record.length) {
    // Skip the number of segments that an unfinished merge reads. They and its output are valid segments of their own.
    field();
    const level: Field[][] = [];
    for (let left = field().value; left > 0 && at <= record.length; left--) level.push(Array.from({ length }, field));
    levels.push(level);
  }
  const segments = levels.reverse().flat();
  return at <= record.length && segments.length === segmentCount ? { head, writeCounter, segments } : null;
}

/** Returns a record with all segments on one level, and an empty one after them. The index must have a segment. */
export function withOneLevel({ head, writeCounter, segments }: FtsStructure): Uint8Array {
  const ids = new Set(segments.map(([id]) => id?.value));
  let id = 1;
  while (ids.has(id)) id++;
  const newest = segments.at(-1) ?? [];
  const lastOrigin = newest[originFields.last]?.bytes ?? shortVarint(0);
  // A segment without pages is how FTS5 itself lists one that a merge has used up.
  const empty = newest.map((_, nth) => {
    if (nth === originFields.first || nth === originFields.last) return lastOrigin;
    return shortVarint(nth === 0 ? id : 0);
  });
  const count = shortVarint(segments.length + 1);
  const fields = segments.flat().map(({ bytes }) => bytes);
  return joinBytes([head, shortVarint(1), count, writeCounter.bytes, shortVarint(0), count, ...fields, ...empty]);
}

/** Encodes a number below 16,384. An index has at most 2,000 segments. */
const shortVarint = (value: number): Uint8Array =>
  value < 0x80 ? Uint8Array.of(value) : Uint8Array.of(0x80 | (value >> 7), value & 0x7f);

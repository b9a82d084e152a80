import type { LogIndex, Term } from "../../base/mod.ts";

/** Where each page of an entry is in the log, and the database's shape after the entry. Can be sent between threads. */
export interface EntryFrames {
  readonly index: LogIndex;
  readonly term: Term;
  readonly pageSize: number;
  /** Number of pages in the database after this entry. */
  readonly pageCount: number;
  /** The database's rolling checksum after this entry. */
  readonly checksum: bigint;
  /** The leader's Unix time in ms when it created the entry. Null for an image entry, which has no timestamp. */
  readonly leaderTimeMs: number | null;
  /** Page numbers in the entry, ascending, without duplicates. */
  readonly pgnos: Uint32Array;
  /** Segment of each page in `pgnos`. The pages of a large transaction may lie in several. See `SegmentId`. */
  readonly segments: Uint32Array;
  /** Byte position of each page in its segment, below 2^32. See `isDifference`. */
  readonly positions: Float64Array;
  /** For an image entry, the file in the data directory that replaces the whole database; `pgnos` is then empty. Otherwise null. */
  readonly image: string | null;
  /** Present if `image` is only a patch: the base file to which it applies. */
  readonly beneath?: string;
}

/** Flag bit in the position of a page delta. The bit is free, because everything in the log is 4-byte aligned. */
export const differenceMark = 1;

/** Whether the log stores only a delta against the page's previous version at this position. */
export const isDifference = (position: number): boolean => (position & differenceMark) !== 0;

/** A database file that contains all entries up to `index`. Later page versions are in the log. */
export interface BaseShape {
  readonly index: LogIndex;
  /** File name in the data directory. */
  readonly file: string;
  /** Present if `file` is only a patch: the base file to which it applies. The next checkpoint merges the two. */
  readonly beneath?: string;
  readonly pageSize: number;
  readonly pageCount: number;
}

import type { LogIndex, Term } from "../../base/mod.ts";

/**
 * Index of an entry's pages: where each lies in the log, and the database after the entry. Can be sent between threads.
 */
export interface EntryFrames {
  readonly index: LogIndex;
  readonly term: Term;
  readonly pageSize: number;
  /** Number of pages in the database after this entry. */
  readonly pageCount: number;
  /** The database's rolling checksum after this entry. */
  readonly checksum: bigint;
  /**
   * Unix time in ms of the leader that made the entry. Null if the entry replaces the whole database: such entries have
   * no time.
   */
  readonly leaderTimeMs: number | null;
  /** Page numbers in the entry, ascending, without duplicates. */
  readonly pgnos: Uint32Array;
  /** Segment of each page in `pgnos`. The pages of a large transaction may lie in several. See `SegmentId`. */
  readonly segments: Uint32Array;
  /** Byte position of each page in its segment, below 2^32. See `isDifference`. */
  readonly positions: Float64Array;
  /**
   * File in the data folder by which the entry replaces the whole database; `pgnos` is empty then. Null for other
   * entries.
   */
  readonly image: string | null;
}

/** Added to the position of a difference. Everything in the log begins at a multiple of 4. */
export const differenceMark = 1;

/** Returns whether the log has only a difference from the page's version before. */
export const isDifference = (position: number): boolean => (position & differenceMark) !== 0;

/** A database file that contains all entries up to `index`. Later page versions are in the log. */
export interface BaseShape {
  readonly index: LogIndex;
  /** Name in the data folder. */
  readonly file: string;
  readonly pageSize: number;
  readonly pageCount: number;
}

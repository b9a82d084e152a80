import { done, failed, type Outcome, type SegmentId } from "../../base/mod.ts";
import type { EntryFrames } from "../pages/mod.ts";
import { EntryKind } from "./entry-header.ts";
import { type DecodedPages, noRows } from "./pages-body.ts";
import type { VerifiedEntry } from "./verify-entry.ts";

/** Position of the pages of one entry. */
interface Frames {
  readonly segment: SegmentId;
  /** Position of the first whole page in the segment. */
  readonly pagesAt: number;
  readonly pages: DecodedPages;
}

/**
 * Creates `EntryFrames` from consecutive entries of a log. The pages of a transaction may come from several entries.
 */
export class FrameIndexer {
  /** The parts of a transaction whose final entry has not been seen yet. */
  #parts: Frames[] = [];

  /**
   * Returns the parts that belong to the given `pages` entry, which must be next. The error means that parts are
   * missing.
   */
  partsOf(pages: DecodedPages): Outcome<readonly Frames[]> {
    const from = this.#parts.length - pages.partCount;
    return from < 0 ? failed("completes a transaction whose earlier parts are missing") : done(this.#parts.slice(from));
  }

  /**
   * Adds the next entry, which lies in `segment`. Returns its frames, or null if it doesn't change the visible
   * database. Fails like `partsOf`.
   */
  add(entry: VerifiedEntry, segment: SegmentId): Outcome<EntryFrames | null> {
    const { index, term } = entry.header;
    switch (entry.kind) {
      case EntryKind.part:
        // Drop the row changes, because a view of them would keep the whole entry in memory.
        this.#parts.push({ segment, pagesAt: entry.pagesAt, pages: { ...entry.pages, rows: noRows } });
        return done(null);
      case EntryKind.pages: {
        const parts = this.partsOf(entry.pages);
        if (!parts.ok) return parts;
        this.#parts = [];
        const { pageSize, pageCount, checksum, leaderTimeMs } = entry.pages;
        const places = placesOf([...parts.value, { segment, pagesAt: entry.pagesAt, pages: entry.pages }]);
        return done({ index, term, pageSize, pageCount, checksum, leaderTimeMs, ...places, image: null });
      }
      case EntryKind.image: {
        this.#parts = [];
        const { file: image, pageSize, pageCount, checksum } = entry.image;
        return done({ index, term, pageSize, pageCount, checksum, leaderTimeMs: null, ...placesOf([]), image });
      }
      case EntryKind.noop:
      case EntryKind.membership:
      case EntryKind.settings:
        this.#parts = [];
        return done(null);
    }
  }

  /** Drops the parts of an unfinished transaction, because another entry follows or they were truncated. */
  clear(): void {
    if (this.#parts.length > 0) this.#parts = [];
  }
}

function placesOf(frames: readonly Frames[]): Pick<EntryFrames, "pgnos" | "segments" | "positions"> {
  const length = frames.reduce((sum, { pages }) => sum + pages.pgnos.length, 0);
  const pgnos = new Uint32Array(length);
  const segments = new Uint32Array(length);
  const positions = new Float64Array(length);
  let at = 0;
  for (const { segment, pagesAt, pages } of frames) {
    pgnos.set(pages.pgnos, at);
    segments.fill(segment, at, at + pages.pgnos.length);
    for (let i = 0; i < pages.pgnos.length; i++) positions[at++] = pagesAt + (pages.places?.[i] ?? i * pages.pageSize);
  }
  return { pgnos, segments, positions };
}

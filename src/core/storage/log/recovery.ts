import { damaged, done, failed, type Hasher, type SegmentId, type Verified } from "../../base/mod.ts";
import type { EntryFrames } from "../pages/mod.ts";
import {
  decodeEntryHeader,
  EntryKind,
  entryHeaderBytes,
  groupStartAt,
  isEndMark,
  possibleEntryPositions,
  type SegmentBytes,
} from "./entry-header.ts";
import { EntryTable, type LogPoint } from "./entry-table.ts";
import { FrameIndexer } from "./frame-indexer.ts";
import type { EntryReplies } from "./logged-replies.ts";
import type { MembershipEntry } from "./membership-entry.ts";
import { bodyBytesOf } from "./pages-body.ts";
import { decodeSegmentHeader, segmentHeaderBytes } from "./segment-header.ts";
import type { SettingsEntry } from "./settings-entry.ts";
import { checksumAfter, type NoEntry, type VerifiedEntry, verifyEntry } from "./verify-entry.ts";

/** Advice for the operator of a node whose data directory is corrupt. Appended to the reason why the node doesn't start, or a read fails. */
export const repairAdvice =
  "Remove this node from its cluster by starting it once with 'repair' before its usual flags and -join, and then let it rejoin; " +
  "for a single node, save its data with 'quolite check -salvage FILE DIR', start with an empty directory, and load that file or load a backup. " +
  "A read replica or guest normally copies the database again by itself. If a guest doesn't, start it with an empty directory";

/** Position of the next entry. Position 0 means that the segment's header is missing too. */
export interface LogEnd {
  readonly segment: SegmentId;
  readonly position: number;
}

/** Content of a log after its starting point. */
export interface RecoveredLog {
  readonly entries: EntryTable;
  readonly frames: readonly EntryFrames[];
  readonly memberships: readonly MembershipEntry[];
  readonly settings: readonly SettingsEntry[];
  /** The stored replies of the entries that have any, ascending. */
  readonly answers: readonly EntryReplies[];
  /** Contains the parts at the end whose transaction may still continue. */
  readonly frameIndexer: FrameIndexer;
  /**
   * End of the log. Before anything is written, delete the segments after it, the last one first. In its own segment,
   * zero everything after it that looks like an entry (`possibleEntryPositions`).
   */
  readonly end: LogEnd;
  /** Describes the torn write that was discarded from the end, or null. */
  readonly cut: string | null;
}

/** The entries after the checkpoint are `live`. Those before it are only `kept` for other nodes, and yield no frames or replies. */
type LogPart = "live" | "kept";

/**
 * Reads and verifies the log from a checkpoint on. Segments must be scanned in ascending order.
 *
 * Only a torn write at the end may be discarded. Each entry records where its sync group began, and everything before that had
 * been synced. So an error that precedes a later group, a later segment or an end mark is corruption, and recovery fails.
 */
export class LogRecovery {
  readonly #hasher: Hasher;
  readonly #hashPage: (pgno: number, bytes: Uint8Array) => bigint;
  readonly #entries: EntryTable;
  readonly #frames: EntryFrames[] = [];
  readonly #memberships: MembershipEntry[] = [];
  readonly #settings: SettingsEntry[] = [];
  readonly #answers: EntryReplies[] = [];
  readonly #frameIndexer = new FrameIndexer();
  readonly #limit: LogEnd | null;
  readonly #part: LogPart;
  #end: LogEnd;
  #cut: string | null = null;
  /** Reason why the scan of the last segment ended. */
  #stop: NoEntry = { kind: "none", reason: "no entry" };

  /** The log ends at `limit`, whatever follows it. If that is null, it ends after its last valid entry. */
  constructor(
    start: LogPoint,
    hasher: Hasher,
    hashPage: (pgno: number, bytes: Uint8Array) => bigint,
    limit: LogEnd | null,
    part: LogPart = "live",
  ) {
    this.#part = part;
    this.#hasher = hasher;
    this.#hashPage = hashPage;
    this.#entries = new EntryTable(start);
    this.#end = start;
    this.#limit = limit;
  }

  /**
   * Scans a segment's file. Begin with the segment of the starting point, or with the next one if it is missing.
   * `isLast` is true if there is no segment with a higher ID. The error is the reason why the log must not be used.
   */
  scan(id: SegmentId, bytes: Uint8Array, isLast: boolean): Verified<null> {
    const isContinued = id === this.#end.segment && this.#end.position > 0;
    const header = decodeSegmentHeader(bytes, id, this.#hasher);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    if (header === "newer") return failed(`segment ${id} of the log was written by a newer version of quolite.`);
    if (header === "invalid")
      return isContinued || !isLast ? this.#damaged(id, 0, "no header") : this.#checkBlankSegment(id, view);
    const { lastIndex, last } = this.#entries;
    if (!isContinued) {
      if (header.firstIndex !== lastIndex + 1 || header.previousChecksum !== last.entryChecksum) {
        const gap = `segment ${id}, which follows, begins with entry ${header.firstIndex}`;
        return this.#damaged(this.#end.segment, this.#end.position, `${this.#stop.reason}; ${gap}`);
      }
      this.#end = { segment: id, position: segmentHeaderBytes };
    }
    return this.#scanEntries({ id, salt: header.salt, bytes, view });
  }

  /** Returns the result after all segments were scanned. */
  finish(): RecoveredLog {
    return {
      entries: this.#entries,
      frames: this.#frames,
      memberships: this.#memberships,
      settings: this.#settings,
      answers: this.#answers,
      frameIndexer: this.#frameIndexer,
      end: this.#end,
      cut: this.#cut,
    };
  }

  #scanEntries(segment: SegmentBytes): Verified<null> {
    for (;;) {
      const { position } = this.#end;
      if (segment.id === this.#limit?.segment && position === this.#limit.position) return done(null);
      const entry = this.#entryAt(segment, position);
      if (!("header" in entry)) {
        this.#stop = entry;
        break;
      }
      const taken = this.#addEntry(entry, segment.id, position);
      if (!taken.ok) return this.#damaged(segment.id, position, taken.error);
      this.#end = { segment: segment.id, position: entry.end };
    }
    const { position } = this.#end;
    if (this.#stop.kind === "refused")
      return failed(
        `the log holds ${this.#stop.reason} at byte ${position} of segment ${segment.id}: use a newer quolite.`,
      );
    return this.#checkTail(segment, position);
  }

  /** Returns the entry at `position` if it is valid and follows the last one. */
  #entryAt(segment: SegmentBytes, position: number): VerifiedEntry | NoEntry {
    const entry = verifyEntry(segment, position, this.#hasher, this.#hashPage);
    if (!("header" in entry)) return entry;
    const { header } = entry;
    const { lastIndex, last } = this.#entries;
    const follows =
      header.index === lastIndex + 1 &&
      header.term >= last.term &&
      header.previousChecksum === last.entryChecksum &&
      header.groupStart <= position;
    return follows ? entry : { kind: "torn", reason: `entry ${header.index} does not follow entry ${lastIndex}` };
  }

  /** Tells a torn last write from corruption. Corruption is followed by a later sync group or by an end mark. */
  #checkTail(segment: SegmentBytes, position: number): Verified<null> {
    let isTorn = this.#stop.kind === "torn";
    for (const later of possibleEntryPositions(segment.view, segment.id, position)) {
      const header = decodeEntryHeader(segment, later, this.#hasher);
      if (typeof header === "string") continue;
      if (header.groupStart > position) return this.#damaged(segment.id, position, this.#stop.reason);
      if (!isEndMark(header)) isTorn = true;
    }
    if (isTorn) this.#cut = this.#describeTorn(segment.id, position);
    return done(null);
  }

  /** Handles a last segment without a header. That is a torn first write, unless a later group shows that it is corruption. */
  #checkBlankSegment(id: SegmentId, view: DataView): Verified<null> {
    let isTorn = false;
    for (const claimed of possibleEntryPositions(view, id, 0)) {
      if (groupStartAt(view, claimed) > 0) return this.#damaged(id, 0, "no header");
      isTorn = true;
    }
    this.#end = { segment: id, position: 0 };
    this.#stop = { kind: "none", reason: "no header" };
    if (isTorn) this.#cut = this.#describeTorn(id, 0);
    return done(null);
  }

  #addEntry(entry: VerifiedEntry, segment: SegmentId, position: number): Verified<null> {
    const { header, end } = entry;
    const { index, term } = header;
    if (this.#part === "live") {
      const added = this.#addContent(entry, segment);
      if (!added.ok) return added;
    } else if (entry.kind === EntryKind.image) return failed(`the image of entry ${index} has become the database`);
    if (entry.kind === EntryKind.membership) this.#memberships.push({ index, term, body: entry.body });
    if (entry.kind === EntryKind.settings) this.#settings.push({ index, term, body: entry.body });
    const checksum = checksumAfter(entry) ?? this.#entries.last.checksum;
    const point = { index, term, entryChecksum: header.checksum, checksum, segment, position: end };
    const entryBytes = "pages" in entry ? entryHeaderBytes + bodyBytesOf(entry.pages) : end - position;
    this.#entries.push(point, { isWhole: entry.kind !== EntryKind.part, entryBytes });
    return done(null);
  }

  #addContent(entry: VerifiedEntry, segment: SegmentId): Verified<null> {
    const { index } = entry.header;
    const entryFrames = this.#frameIndexer.add(entry, segment);
    if (!entryFrames.ok) return failed(`entry ${index} ${entryFrames.error}`);
    if (entryFrames.value !== null) this.#frames.push(entryFrames.value);
    if (entry.kind === EntryKind.pages && entry.pages.answers.length > 0)
      this.#answers.push({ index, bytes: entry.pages.answers });
    return done(null);
  }

  #describeTorn(id: SegmentId, position: number): string {
    const { lastIndex } = this.#entries;
    return `an unfinished write at byte ${position} of segment ${id}, after entry ${lastIndex} (${this.#stop.reason})`;
  }

  #damaged(id: SegmentId, position: number, reason: string): Verified<null> {
    return damaged(
      `the log is damaged at byte ${position} of segment ${id}, after entry ${this.#entries.lastIndex}: ${reason}. ` +
        `Later writes are intact, so this is not a torn write, and entries would be lost. Nothing was changed. ${repairAdvice}`,
    );
  }
}

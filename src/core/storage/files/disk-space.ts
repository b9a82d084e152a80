import { done, failed, type Outcome, type SegmentId } from "../../base/mod.ts";
import { reservedSpaceBytes } from "../log/mod.ts";
import type { EntryAppender } from "./entry-appender.ts";
import type { StorageOptions } from "./open-dir.ts";
import type { PageVersions } from "./page-versions.ts";
import { isReserveSpent } from "./reserve.ts";
import type { Spares } from "./spare-segments.ts";

/** When free space is within this many segments of the reserved minimum, each new segment requests a checkpoint to free older ones. */
const scarceSegments = 8;
const noGrowth = "the disk is full: the database can't grow, but rows can be deleted and replaced";

/** The parts of `Storage` that consume disk space. */
interface SpaceUsers {
  readonly writer: { readonly segment: SegmentId; readonly roomBytes: number };
  readonly spares: Pick<Spares, "readyBytes" | "trim">;
  readonly appender: Pick<EntryAppender, "writerStore" | "pendingBytes">;
  readonly versions: PageVersions;
}

/**
 * Decides whether the disk has enough free space for a transaction. The database stops growing while there is still
 * space for the next checkpoint and some log, so that rows can always be deleted and replaced.
 */
export class DiskSpaceGuard {
  readonly #options: Pick<StorageOptions, "files" | "dir" | "segmentBytes" | "wantCheckpoint">;
  readonly #users: SpaceUsers;
  /** The segment in which the last early checkpoint was requested. */
  #askedIn: SegmentId | null = null;
  #isTight = false;
  /** Why the last transaction was rejected for lack of space. Null if none was, or if there is free space again. */
  fullReason: string | null = null;
  /** On a leader: the largest database that the disks of a majority of the voters can hold. */
  majorityBytesMax = Number.POSITIVE_INFINITY;

  constructor(options: Pick<StorageOptions, "files" | "dir" | "segmentBytes" | "wantCheckpoint">, users: SpaceUsers) {
    this.#options = options;
    this.#users = users;
  }

  /** True if space is so short that every transaction must be checked. Otherwise checks may be skipped until the segment is full. */
  get isTight(): boolean {
    return this.#isTight || this.#exceedsMajority || !this.checkLog().ok;
  }

  /** Checks that the pending pages fit on the disk. The error says why they don't. */
  checkPending(): Outcome<null> {
    const { writer, spares, appender } = this.#users;
    const { isTouched, pageCount, pagesBefore } = appender.writerStore;
    if (!isTouched) return done(null);
    const log = this.checkLog();
    if (!log.ok) return log;
    const logBytes = appender.pendingBytes - writer.roomBytes;
    // Check growth even if the entry fits into this node's segment, because it may not fit into the followers'.
    const isGrowing = pageCount > pagesBefore;
    if (logBytes <= 0 && !isGrowing && !this.#isTight) return done(null);
    return this.#check(Math.max(0, logBytes - spares.readyBytes), isGrowing);
  }

  /** Checks that the log can take any more entries at all. The error says why not. */
  checkLog(): Outcome<null> {
    const { files, dir, segmentBytes } = this.#options;
    const isFull = isReserveSpent(files, dir) && files.space(dir).freeBytes < segmentBytes;
    return isFull ? failed("no room for the log: the disk is full") : done(null);
  }

  /**
   * Whether the database may grow again; if so, clears `fullReason`. Requires a whole segment of free space, because a
   * rejected transaction always leaves a little.
   */
  hasRoom(): boolean {
    if (!this.checkLog().ok || !this.#check(this.#options.segmentBytes, true).ok) return false;
    this.fullReason = null;
    return true;
  }

  /** Gives up all spare segments. New ones are requested when the log needs the next. */
  dropSpares(): void {
    this.#users.spares.trim(0);
  }

  /** `newSegmentBytes` is the size of the segments that would have to be created. */
  #check(newSegmentBytes: number, isGrowing: boolean): Outcome<null> {
    const { files, dir, segmentBytes } = this.#options;
    const { freeBytes, totalBytes } = files.space(dir);
    const leftBytes = freeBytes - this.#checkpointBytes - newSegmentBytes;
    this.#isTight = leftBytes < reservedSpaceBytes(segmentBytes, totalBytes);
    if (this.#isTight && this.#users.spares.trim()) return this.#check(newSegmentBytes, isGrowing);
    if (leftBytes < reservedSpaceBytes(segmentBytes) + scarceSegments * segmentBytes) this.#askForCheckpoint();
    if (isGrowing && this.#isTight) return failed(noGrowth);
    if (isGrowing && this.#exceedsMajority) return failed(`${noGrowth} (most voters have no room)`);
    if (newSegmentBytes > 0 && leftBytes < 0)
      return failed("no room for the log: the disk is full, so change fewer rows at once");
    return done(null);
  }

  get #exceedsMajority(): boolean {
    const { pageCount, pageSize } = this.#users.appender.writerStore;
    return pageCount * pageSize > this.majorityBytesMax;
  }

  /** Bytes by which the next checkpoint enlarges the database file. */
  get #checkpointBytes(): number {
    const { appender, versions } = this.#users;
    const { pageCount, pageSize } = appender.writerStore;
    return Math.max(0, pageCount - versions.index.base.pageCount) * pageSize;
  }

  #askForCheckpoint(): void {
    const { segment } = this.#users.writer;
    if (segment === this.#askedIn) return;
    this.#askedIn = segment;
    this.#options.wantCheckpoint();
  }
}

import { done, failed, type Outcome, type SegmentId } from "../../base/mod.ts";
import { reservedSpaceBytes } from "../log/mod.ts";
import type { EntryAppender } from "./entry-appender.ts";
import type { StorageOptions } from "./open-folder.ts";
import type { PageVersions } from "./page-versions.ts";
import { isReserveSpent } from "./reserve.ts";
import type { Spares } from "./spare-segments.ts";

/** With fewer segments than this beyond the kept room, each new segment of the log asks for a checkpoint, which frees older ones. */
const scarceSegments = 8;
const noGrowth = "the disk is full: the database can't grow, but rows can be deleted and replaced";

/** The parts of the data folder that decide about room. */
export interface SpaceUsers {
  readonly writer: { readonly segment: SegmentId; readonly roomBytes: number };
  readonly spares: Pick<Spares, "readyBytes" | "trim">;
  readonly appender: Pick<EntryAppender, "writerStore" | "pendingBytes">;
  readonly versions: PageVersions;
}

/**
 * Decides which transactions the disk has room for. The database stops growing while there is still room for the next
 * checkpoint and some log. So rows can always be deleted, and others can take their place.
 */
export class DiskSpaceGuard {
  readonly #options: Pick<StorageOptions, "files" | "folder" | "segmentBytes" | "wantCheckpoint">;
  readonly #users: SpaceUsers;
  /** The segment that asked for the last early checkpoint. */
  #askedIn: SegmentId | null = null;
  #isTight = false;
  /** Why the last refused transaction had no room. Null: there is room again, or none was refused. */
  fullReason: string | null = null;
  /** On a leader: the largest database that the disks of a majority of the voters can hold. */
  majorityBytesMax = Number.POSITIVE_INFINITY;

  constructor(
    options: Pick<StorageOptions, "files" | "folder" | "segmentBytes" | "wantCheckpoint">,
    users: SpaceUsers,
  ) {
    this.#options = options;
    this.#users = users;
  }

  /** True if each transaction has to be checked. Otherwise some may go unchecked until the segment is full. */
  get isTight(): boolean {
    return this.#isTight || this.#exceedsMajority || !this.checkLog().ok;
  }

  /** Checks the room for the pending pages. The error says why there is none. */
  checkPending(): Outcome<null> {
    const { writer, spares, appender } = this.#users;
    const { isTouched, pageCount, pagesBefore } = appender.writerStore;
    if (!isTouched) return done(null);
    const log = this.checkLog();
    if (!log.ok) return log;
    const logBytes = appender.pendingBytes - writer.roomBytes;
    // Growth is checked even if the segment has room for it, because the segments of the followers may not.
    const isGrowing = pageCount > pagesBefore;
    if (logBytes <= 0 && !isGrowing && !this.#isTight) return done(null);
    return this.#check(Math.max(0, logBytes - spares.readyBytes), isGrowing);
  }

  /** The error says why nothing may be appended to the log. */
  checkLog(): Outcome<null> {
    const { files, folder, segmentBytes } = this.#options;
    const isFull = isReserveSpent(files, folder) && files.space(folder).freeBytes < segmentBytes;
    return isFull ? failed("no room for the log: the disk is full") : done(null);
  }

  /**
   * Returns whether the database may grow again, and clears `fullReason` then. It takes a segment's worth of room, because a refused
   * transaction always leaves a little.
   */
  hasRoom(): boolean {
    if (!this.checkLog().ok || !this.#check(this.#options.segmentBytes, true).ok) return false;
    this.fullReason = null;
    return true;
  }

  /** `newSegmentBytes`: size of the segments that have to be made. */
  #check(newSegmentBytes: number, isGrowing: boolean): Outcome<null> {
    const { files, folder, segmentBytes } = this.#options;
    const { freeBytes, totalBytes } = files.space(folder);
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

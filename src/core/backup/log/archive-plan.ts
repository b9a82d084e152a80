import { type Txid, type TxidRange, txid } from "../../storage/ltx/mod.ts";
import { PageSet } from "./page-set.ts";
import { isRestorable, newestOf, type ReplicaFile, snapshotLevel } from "./replica-files.ts";

export const compactEveryMs = 5 * 60_000;
/** The compaction levels and their schedule. Without compaction, a restore would need too many files. */
const schedule = [
  { level: 2, intervalMs: compactEveryMs, filesMax: 300 },
  { level: 3, intervalMs: 60 * 60_000, filesMax: Number.POSITIVE_INFINITY },
];

/** A time in the future comes from a wrong clock, and must not postpone the next file until then. */
const hasPassed = (intervalMs: number, sinceMs: number, nowMs: number): boolean =>
  Math.abs(nowMs - sinceMs) >= intervalMs;

/** The next background task for the levels above 0. */
export type ArchiveTask =
  /** Write the pages that the files from `first` on have changed, as of the newest one. */
  | { readonly type: "compact"; readonly level: number; readonly first: Txid; readonly pages: PageSet }
  /** Write the whole database as of the newest file. `isFresh` means that later states can't be restored from earlier files. */
  | { readonly type: "snapshot"; readonly isFresh: boolean }
  /** Read which pages these files changed, because another leader wrote them. */
  | { readonly type: "learn"; readonly level: number; readonly range: TxidRange };

/** The changes since the last file of one level. */
class LevelChanges {
  readonly level: number;
  /** 0 if the level has no file. */
  last: Txid | 0;
  /** Unix time of the last file, or of the oldest change since then. */
  lastMs: number;
  /** The last file whose pages are missing from `pages`, or 0 if there is none. */
  unknownThrough: Txid | 0;
  pages = new PageSet();
  /** The changes covered by the file that is being written. */
  #taken = new PageSet();

  constructor(level: number, files: readonly ReplicaFile[], newest: Txid | 0, nowMs: number) {
    const file = newestOf(files, level);
    this.level = level;
    this.last = file?.last ?? 0;
    this.unknownThrough = this.last < newest ? newest : 0;
    const later = files.filter(({ last }) => last > this.last).map(({ modifiedMs }) => modifiedMs);
    this.lastMs = file?.modifiedMs ?? Math.min(nowMs, ...later);
  }

  /** The first TXID that the next file has to contain. The very first one is a snapshot. */
  get next(): Txid {
    return txid(Math.max(2, this.last + 1));
  }

  take(): PageSet {
    this.#taken = this.pages;
    this.pages = new PageSet();
    return this.#taken;
  }

  /** The changes up to `last` are stored in this level, or in a snapshot. */
  stored(last: Txid, nowMs: number): void {
    this.last = last;
    this.lastMs = nowMs;
    this.#taken = new PageSet();
  }

  giveBack(): void {
    this.pages.addSet(this.#taken);
    this.#taken = new PageSet();
  }
}

/** Schedules compactions and snapshots on the leader. One task runs at a time, concurrently with level 0 uploads. */
export class ArchivePlan {
  readonly #snapshotIntervalMs: number;
  readonly #levels: readonly LevelChanges[];
  /** 0 if there is no file. */
  #newest: Txid | 0;
  #snapshot: Txid | 0;
  #snapshotMs: number;
  #needsSnapshot: boolean;
  #hasBegun = false;

  /** `files` is the whole replica, and `nowMs` a Unix time. `isBroken` means that its files are damaged or differ in their page size. */
  constructor(files: readonly ReplicaFile[], isBroken: boolean, snapshotIntervalMs: number, nowMs: number) {
    const snapshot = newestOf(files, snapshotLevel);
    const newest = newestOf(files)?.last ?? 0;
    this.#snapshotIntervalMs = snapshotIntervalMs;
    this.#newest = newest;
    this.#snapshot = snapshot?.last ?? 0;
    this.#snapshotMs = snapshot?.modifiedMs ?? 0;
    this.#needsSnapshot = isBroken || !isRestorable(files);
    this.#levels = schedule.map(({ level }) => new LevelChanges(level, files, newest, nowMs));
  }

  /**
   * Called when the next level 0 file is stored. `isFresh` means that it has all pages because it can't build on the previous file, so a
   * snapshot has to follow.
   */
  added(newest: Txid, pages: PageSet, isFresh: boolean): void {
    this.#newest = newest;
    this.#needsSnapshot ||= isFresh;
    for (const level of this.#levels) level.pages.addSet(pages);
  }

  /** Called if files are missing, so that the newest state can't be restored. */
  beginAnew(): void {
    this.#needsSnapshot = true;
  }

  /** Returns the next task, or null. */
  next(nowMs: number): ArchiveTask | null {
    if (this.#newest === 0) return null;
    if (this.#needsSnapshot) return { type: "snapshot", isFresh: true };
    const isSnapshotDue = this.#snapshot < this.#newest && hasPassed(this.#snapshotIntervalMs, this.#snapshotMs, nowMs);
    // Only a snapshot lets old files expire, so it comes first on a node that may run just briefly.
    if (isSnapshotDue && !this.#hasBegun) return { type: "snapshot", isFresh: false };
    for (const [at, level] of this.#levels.entries()) {
      const { intervalMs = 0, filesMax = 0 } = schedule[at] ?? {};
      const { next, unknownThrough } = level;
      const isDue = hasPassed(intervalMs, level.lastMs, nowMs) || this.#newest - next >= filesMax;
      if (next > this.#newest || !isDue) continue;
      if (unknownThrough >= next && unknownThrough !== 0)
        return { type: "learn", level: level.level, range: { first: next, last: unknownThrough } };
      return { type: "compact", level: level.level, first: next, pages: level.pages };
    }
    return isSnapshotDue ? { type: "snapshot", isFresh: false } : null;
  }

  /** Called before the task runs. Changes from now on belong to the following file. */
  begin(task: ArchiveTask): void {
    this.#hasBegun = true;
    if (task.type === "snapshot") this.#needsSnapshot = false;
    for (const level of this.#concerned(task)) level.take();
  }

  /** Called when the task's file is stored. It contains everything up to `last`. */
  stored(task: ArchiveTask, last: Txid, nowMs: number): void {
    for (const level of this.#concerned(task)) level.stored(last, nowMs);
    if (task.type !== "snapshot") return;
    this.#snapshot = last;
    this.#snapshotMs = nowMs;
  }

  failed(task: ArchiveTask): void {
    if (task.type === "snapshot") this.#needsSnapshot ||= task.isFresh;
    for (const level of this.#concerned(task)) level.giveBack();
  }

  /** Called with the result of a "learn" task. Null means that a file is missing, so any page may have changed. */
  learned({ level: number }: Extract<ArchiveTask, { type: "learn" }>, pages: PageSet | null): void {
    const level = this.#levels.find(({ level }) => level === number);
    if (level === undefined) return;
    if (pages === null) level.pages.add("all");
    else level.pages.addSet(pages);
    level.unknownThrough = 0;
  }

  /** Returns the levels that start over once the task's file is stored. */
  #concerned(task: ArchiveTask): readonly LevelChanges[] {
    if (task.type === "snapshot") return task.isFresh ? this.#levels : [];
    return task.type === "compact" ? this.#levels.filter(({ level }) => level === task.level) : [];
  }
}

import { friendlySize } from "../../base/mod.ts";
import { delay, type Timers } from "../../ports/mod.ts";
import type { CommittedEntry, Snapshot, Snapshots } from "../../service/mod.ts";
import { type LtxHeader, txid } from "../../storage/ltx/mod.ts";
import type { ArchivePlan, ArchiveTask } from "./archive-plan.ts";
import type { ChangeHistory } from "./change-history.ts";
import { type FilePacker, fileBody } from "./file-body.ts";
import type { DamagedFile } from "./file-check.ts";
import { allPages, PageSet } from "./page-set.ts";
import { changesLevel, isRestorable, newestOf, snapshotLevel } from "./replica-files.ts";
import { Retention, type RetentionParts } from "./retention.ts";
import type { ShippingReport } from "./shipping-report.ts";

interface ShippingSessionParts extends RetentionParts {
  readonly snapshots: Snapshots;
  readonly packer: FilePacker;
  readonly history: ChangeHistory;
  readonly report: ShippingReport;
  readonly timers: Pick<Timers, "after">;
  readonly clusterId: string;
}

/** The state from which a leader resumes shipping. */
interface ShippingStart {
  /** The newest level 0 file, or null if there is none. */
  readonly newest: LtxHeader | null;
  /** The pages that have changed since. */
  readonly changed: PageSet;
  /** Whether all pages must be shipped, because the next state can't build on the backup replica. */
  readonly isFresh: boolean;
  readonly plan: ArchivePlan;
  /** They stay until a snapshot has replaced them, so that their TXIDs are not reused and a restart finds them again. */
  readonly damaged: readonly DamagedFile[];
}

/** Whether a file is put off as "undated" if the comparison of clocks fails. */
type Comparison = "required" | "optional";

/**
 * While a large file is uploaded, its snapshot holds back checkpoints. The upload is abandoned once the log has grown by the size of the
 * database, or by this if it is more, because the database is then changing faster than the store can take it.
 */
const heldBytesMin = 256 * 1024 * 1024;
/** Retry delay after a failed task for the levels above 0. */
const archivePauseMs = 30_000;
/** Offset of the field in SQLite's header that is 0 unless the database uses auto-vacuum. */
const autoVacuumAt = 52;

/** One leader's shipping, from its takeover until another node takes over. */
export class ShippingSession {
  readonly #parts: ShippingSessionParts;
  readonly #plan: ArchivePlan;
  readonly #retention: Retention;
  #newest: LtxHeader | null;
  #changed: PageSet;
  #isFresh: boolean;
  #damaged: readonly DamagedFile[];
  /** Bytes of the pages that were committed so far. */
  #committedBytes = 0;
  #archiving: Promise<void> | null = null;
  #archiveFromMs = 0;

  constructor(parts: ShippingSessionParts, { newest, changed, isFresh, plan, damaged }: ShippingStart) {
    this.#parts = parts;
    this.#newest = newest;
    this.#changed = changed;
    this.#isFresh = isFresh;
    this.#plan = plan;
    this.#damaged = damaged;
    this.#retention = new Retention(parts, newest?.last ?? 0);
  }

  /** The newest file of level 0. */
  get newest(): LtxHeader | null {
    return this.#newest;
  }

  /** Whether the replica has everything that is committed. */
  get isComplete(): boolean {
    return this.#changed.isEmpty;
  }

  /** Whether damaged files have yet to be replaced by a snapshot. */
  get isRepairing(): boolean {
    return this.#damaged.length > 0;
  }

  committed({ pages, pageSize, pageCount }: CommittedEntry): void {
    this.#changed.add(pages);
    this.#isFresh ||= pages === "all";
    this.#committedBytes += (pages === "all" ? pageCount : pages.length) * pageSize;
  }

  /** Resolves once no file above level 0 is being written. */
  async ended(): Promise<void> {
    await this.#archiving;
  }

  /**
   * Uploads what has changed, and starts a file of a higher level if one is due. "lost" means that another leader has already stored the
   * next file, so the caller must take over again.
   */
  async ship(): Promise<"done" | "lost"> {
    const due = this.#nextTask();
    if (due?.type === "learn") this.#begin(due, () => this.#learn(due));
    const isWriteDue = due !== null && due.type !== "learn";
    if (this.#changed.isEmpty && !isWriteDue) return "done";
    const end = await this.#shipNewest(isWriteDue, "required");
    if (end !== "undated") return end;
    // An upload would outlast a short outage, and store a date that no other clock has checked. So wait for the store, without a snapshot
    // that holds back checkpoints. A store that answers everything but the question for its time still gets the file.
    await this.#parts.replica.reach(this.#parts.signal);
    return (await this.#shipNewest(isWriteDue, "optional")) === "lost" ? "lost" : "done";
  }

  async #shipNewest(isWriteDue: boolean, comparison: Comparison): Promise<"done" | "lost" | "undated"> {
    const snapshot = await this.#openNewest();
    if (snapshot === null) return "done";
    // Other files are made from the same snapshot.
    const isNeeded = isWriteDue || this.#isFresh;
    let isKept = false;
    try {
      const header = await this.#shipChanges(snapshot, isNeeded, comparison);
      if (typeof header === "string") return header;
      const task = isNeeded ? this.#nextTask() : null;
      if (task === null || task.type === "learn") return "done";
      this.#plan.begin(task);
      isKept = true;
      this.#begin(task, () => this.#write(task, header, snapshot));
      return "done";
    } finally {
      if (!isKept) snapshot.release();
    }
  }

  /** Lists the replica to find out whether its newest state can be restored. "pending" means that this session is still adding files. */
  async check(): Promise<"restorable" | "pending" | "damaged"> {
    if (this.isRepairing) return "pending";
    const { time, replica, signal } = this.#parts;
    // A listing is not atomic, so it may also miss files while a task replaces them.
    const isChanging = this.#archiving !== null || this.#plan.next(time.timeMs())?.type === "snapshot";
    const listed = await replica.files(signal);
    // An empty file would stop a restore, and its name would block the replacement.
    const empty = listed.filter(({ sizeBytes }) => sizeBytes === 0);
    if (empty.length > 0) await replica.remove(empty, signal);
    const files = listed.filter(({ sizeBytes }) => sizeBytes > 0);
    if (isRestorable(files) && (newestOf(files)?.last ?? 0) >= (this.#newest?.last ?? 0)) return "restorable";
    return isChanging || this.#newest === null ? "pending" : "damaged";
  }

  /** Returns the next task for a level above 0, or null if none is due. */
  #nextTask(): ArchiveTask | null {
    const { clock, time, report } = this.#parts;
    const canBegin = this.#archiving === null && clock.monotonicMs() >= this.#archiveFromMs && !report.isFailing;
    return canBegin ? this.#plan.next(time.timeMs()) : null;
  }

  /** Opens a snapshot at the last entry received. Returns null if there is none, or if it can't be opened now. */
  async #openNewest(): Promise<Snapshot | null> {
    const { timers, snapshots, history } = this.#parts;
    // Subscribers receive an entry in the same event loop iteration in which it is committed.
    await delay(timers, 0);
    const snapshot = snapshots.open();
    if (snapshot !== null && snapshot.pageCount > 0 && snapshot.checksum === history.newest.checksum) return snapshot;
    snapshot?.release();
    return null;
  }

  /** Returns the header of the newest file, which contains the snapshot, or "lost" if another leader has stored that file. */
  async #shipChanges(
    snapshot: Snapshot,
    isNeeded: boolean,
    comparison: Comparison,
  ): Promise<LtxHeader | "lost" | "undated"> {
    const { history, replica, report, signal, time } = this.#parts;
    const change = history.newest;
    const { index, checksum, pageSize, pageCount } = change;
    const before = this.#newest;
    const changed = this.#changed;
    const isFresh = this.#isFresh;
    this.#changed = new PageSet();
    this.#isFresh = false;
    if (before?.entry?.checksum === checksum && !isFresh) {
      // A file of a higher level keeps the date of its state, but the retention that follows it needs the time.
      if (isNeeded) await time.compare();
      return before;
    }
    if ((await time.compare()) === "failed" && comparison === "required") {
      this.#giveBack(changed, isFresh);
      return "undated";
    }
    if (isFresh && !report.isFailing)
      report.say(`shipping the whole database (${friendlySize(pageSize * pageCount)}) to ${replica.name}`);
    try {
      const next = txid(Math.max(before?.last ?? 0, newestOf(this.#damaged)?.last ?? 0) + 1);
      const header: LtxHeader = {
        first: next,
        last: next,
        pageSize,
        pageCount,
        ...time.date(change, before?.timeMs),
        entry: { index, checksum },
      };
      const pages = (await this.#hasShrunk(snapshot, before)) ? allPages() : changed;
      const end = await this.#put(changesLevel, header, pages, snapshot, isNeeded);
      const found = end === "stored" ? header : await replica.header({ ...header, level: changesLevel }, signal);
      // The existing file may be our own, if the response to the first attempt was lost.
      if (found?.entry?.index !== index || found.entry.checksum !== checksum) return "lost";
      this.#newest = header;
      this.#plan.added(next, changed, isFresh);
      return header;
    } catch (error) {
      this.#giveBack(changed, isFresh);
      throw error;
    }
  }

  /** Leaves changes that were not stored to the next file. */
  #giveBack(changed: PageSet, isFresh: boolean): void {
    this.#changed.addSet(changed);
    this.#isFresh ||= isFresh;
  }

  /** Returns whether a VACUUM has shrunk the database, in which case Litestream's read replicas need all pages. */
  async #hasShrunk(snapshot: Snapshot, before: LtxHeader | null): Promise<boolean> {
    if (before === null || snapshot.pageCount >= before.pageCount) return false;
    const first = await snapshot.read(Uint32Array.of(1));
    return first !== null && new DataView(first.buffer, first.byteOffset).getUint32(autoVacuumAt) === 0;
  }

  /** Stores a file. `isNeeded` keeps the snapshot open for a later read. */
  async #put(
    level: number,
    header: LtxHeader,
    pages: PageSet,
    snapshot: Snapshot,
    isNeeded: boolean,
  ): Promise<"stored" | "exists"> {
    const { packer, replica, report, signal } = this.#parts;
    const heldBytesMax = Math.max(heldBytesMin, header.pageCount * header.pageSize);
    const beganBytes = this.#committedBytes;
    let bytes = 0;
    const body = fileBody(packer, snapshot, header, {
      pages,
      check: () => {
        if (this.#committedBytes - beganBytes > heldBytesMax)
          throw new Error("the database changes faster than it can be uploaded");
      },
      added: (more) => {
        bytes += more;
      },
      done: () => {
        if (!isNeeded) snapshot.release();
      },
    });
    const end = await replica.put(level, header, pages, body, signal);
    if (end === "stored") report.added(level, bytes);
    return end;
  }

  #begin(task: ArchiveTask, run: () => Promise<void>): void {
    const { clock, report, signal } = this.#parts;
    this.#archiving = run()
      .catch((error: unknown) => {
        this.#archiveFromMs = clock.monotonicMs() + archivePauseMs;
        if (!signal.aborted) report.taskFailed(taskNames[task.type], error);
      })
      .finally(() => {
        this.#archiving = null;
      });
  }

  async #learn(task: Extract<ArchiveTask, { type: "learn" }>): Promise<void> {
    const { replica, signal } = this.#parts;
    this.#plan.learned(task, await replica.changedPages(task.range, signal));
  }

  /** Called after a task, because the first one of a session that repairs is the snapshot. */
  async #endRepair(): Promise<void> {
    const { replica, report, signal } = this.#parts;
    const proven = this.#damaged.filter(({ isProven }) => isProven);
    this.#damaged = [];
    report.say(`${replica.name} can be restored again, except to restore points that needed a damaged file`);
    for (const file of proven) await replica.setAside(file, signal);
  }

  /** Stores a file for the state of `newest`, which is the snapshot's state, and removes the files that it supersedes. */
  async #write(task: Exclude<ArchiveTask, { type: "learn" }>, newest: LtxHeader, snapshot: Snapshot): Promise<void> {
    const { time, clusterId, replica, signal } = this.#parts;
    try {
      const [level, first, pages] =
        task.type === "snapshot" ? [snapshotLevel, txid(1), allPages()] : [task.level, task.first, task.pages];
      await this.#put(level, { ...newest, first, entry: null }, pages, snapshot, false);
      this.#plan.stored(task, newest.last, time.timeMs());
    } catch (error) {
      this.#plan.failed(task);
      throw error;
    } finally {
      snapshot.release();
    }
    const owner = await replica.owner(signal);
    // Somebody may have emptied the store, or its directory may no longer be mounted.
    if (owner.clusterId === null) await replica.setOwner({ ...owner, clusterId }, owner, signal);
    else if (owner.clusterId !== clusterId) return;
    if (this.isRepairing) await this.#endRepair();
    const files = await replica.files(signal);
    if (isRestorable(files)) return replica.remove(await this.#retention.expired(files), signal);
    this.#plan.beginAnew();
    throw new Error("files that were stored there are missing, so the whole database will be uploaded again");
  }
}

/** For log lines. */
const taskNames: Readonly<Record<ArchiveTask["type"], string>> = {
  snapshot: "make a snapshot",
  compact: "compact files",
  learn: "read the files of the last leader",
};

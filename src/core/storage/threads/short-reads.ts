import { AssertionError, type LogIndex } from "../../base/mod.ts";
import { failureText, type RuntimePorts, type ThreadDelays } from "../../ports/mod.ts";
import type { JsonReply } from "../../sql/results/mod.ts";
import type { BaseShape } from "../pages/mod.ts";
import type { DirectRead, DirectRow, InlineReader } from "../reader/mod.ts";
import { InlineBudget, type InlineRequest, inline, inlineRead, mayBeShortRead } from "../work/mod.ts";
import type { FrameHistory } from "./frame-history.ts";
import { SessionScheduler } from "./session-scheduler.ts";

/** The part of `InlineReader` that this file uses. */
export type InlineReadWorker = Pick<
  InlineReader,
  | "add"
  | "restart"
  | "dropThrough"
  | "read"
  | "warmUp"
  | "query"
  | "sessions"
  | "hasSessions"
  | "isWorthReplacing"
  | "close"
>;

export interface ShortReadsParts {
  readonly history: Pick<FrameHistory, "base" | "newest" | "since">;
  /** Time budget for all short reads in one event loop iteration. */
  readonly turnMs: number;
  /** Loads SQLite and the inline reader into this thread. */
  readonly load: () => Promise<(base: BaseShape) => InlineReadWorker>;
  /** Set if memory is too scarce to run clients' SQL here. Only `urgentQuery` then uses the reader. */
  readonly isForNodeOnly?: boolean;
  /** Set if the thread must not keep waiting for the disk. Returns null if the thread's delays are unknown. */
  readonly threadDelays?: () => ThreadDelays | null;
  /** The reader threads, if reads may be passed to them at once. `idle` counts those without work that can have a core. */
  readonly threads?: { idle(): number; dispatch(): void };
  /** Registers the reader as needing the page versions after `through`, until `left` is called. */
  joined(through: LogIndex): void;
  left(): void;
  /** The reader no longer needs page versions up to `through`. */
  released(through: LogIndex): void;
  /** Data may be wrong, so the node cannot continue. */
  failed(reason: string): void;
}

/** Receives the result of a read, or null if a reader thread has to run it. `isLone` means that there seems to be only one client. */
type Answered = (answer: JsonReply | null, isLone: boolean) => void;

/**
 * Runs short reads on the newest snapshot, in the thread that received the request. Such a read takes less time than
 * waking up another thread.
 *
 * A read that exceeds its limit is simply run again in a reader thread. The limit goes by the work that the read has done, so that
 * waiting for a core doesn't count. When inline reads are slow on average, as those that miss SQLite's page cache are, idle reader
 * threads get their share of each event loop iteration's reads first. Reads also move to threads while the main thread keeps waiting for
 * the disk. On Linux, the thread's own counters tell such a wait from preemption, against which moving would not help.
 */
export class ShortReads {
  readonly #ports: Pick<RuntimePorts, "clock" | "timers">;
  readonly #parts: ShortReadsParts;
  /** Schedules the sessions that share the inline reader. */
  readonly scheduler: SessionScheduler;
  /** Number of reads that have been answered here. */
  answeredTotal = 0;
  #state: "unused" | "loading" | "ready" | "closed" = "unused";
  /** Resolves once the reader has loaded or failed to load. */
  #loaded: Promise<void> = Promise.resolve();
  #reader: InlineReadWorker | null = null;
  /** Number of short reads that arrived before the reader was loaded. */
  #readsBefore = 0;
  #readsNeeded = inlineRead.readsBeforeLoad;
  /** The reader has the frames of all entries up to here. */
  #framesThrough: LogIndex;
  readonly #budget = new InlineBudget();
  /** The thread's delays after the last slow read. */
  #delays: ThreadDelays = { diskReadBytes: 0, preemptedMs: 0 };
  /** Moving average of a read's duration. */
  #readMs = 0;
  /** True until the current reader has run a read. */
  #isCold = true;
  /** Reads deferred to the end of this event loop iteration. */
  #waiting: { readonly work: InlineRequest; readonly answered: Answered }[] = [];
  /** Number of `add` calls in this event loop iteration, and in the last iteration that had any. */
  #iterationReads = 0;
  #lastIterationReads = 0;
  /** Remaining time budget of this event loop iteration. Null until its first read. */
  #leftMs: number | null = null;

  constructor(ports: Pick<RuntimePorts, "clock" | "timers">, parts: ShortReadsParts) {
    this.#ports = ports;
    this.#parts = parts;
    this.#framesThrough = parts.history.newest;
    this.scheduler = new SessionScheduler(ports.clock, {
      beginIteration: () => this.#beginIteration(),
      crashed: (error) => {
        if (this.#reader !== null) this.#abandon(error);
      },
    });
  }

  /**
   * Defers a read to the end of this event loop iteration. Running reads one by one would take twice as long, because
   * each response wakes a client. If there seems to be only one client, its read runs immediately.
   */
  add(work: InlineRequest, answered: Answered): void {
    const isLone = ++this.#iterationReads === 1 && this.#lastIterationReads <= 1;
    this.#beginIteration();
    if (isLone || this.#reader === null) answered(this.read(work), isLone);
    else this.#waiting.push({ work, answered });
  }

  /** Runs a read immediately. Returns null if a reader thread has to run it. */
  read(work: InlineRequest): JsonReply | null {
    if (!mayBeShortRead(work) || work.options.transaction) return null;
    const reader = this.#wantReader();
    if (reader === null) return null;
    const { clock } = this.#ports;
    const leftMs = this.#beginIteration();
    const startedMs = clock.monotonicMs();
    if (leftMs <= 0 || this.#budget.isExceeded(startedMs)) return null;
    // A failed attempt uses up this iteration's time budget.
    this.#leftMs = 0;
    try {
      if (!this.#addFrames(reader)) return null;
      const result = reader.read(this.#framesThrough, work);
      if (result?.type !== "rerun") {
        const endedMs = clock.monotonicMs();
        this.#leftMs = leftMs - (endedMs - startedMs);
        if (endedMs - startedMs > inlineRead.limitMs) this.#chargeDiskWait(startedMs, endedMs);
        if (result === null) return null;
        this.answeredTotal++;
        this.#readMs += (Math.min(endedMs - startedMs, 4 * inlineRead.sharedMsMin) - this.#readMs) / 32;
        this.#isCold = false;
        return result;
      }
    } catch (error) {
      this.#abandon(error);
    }
    this.#charge(startedMs, clock.monotonicMs());
    return null;
  }

  /** A reader's first read is slow because of cold code. On a busy machine, its full charge would switch inline reads off for long. */
  #charge(startedMs: number, endedMs: number): void {
    this.#budget.add(this.#isCold ? Math.max(startedMs, endedMs - inline.openingMs) : startedMs, endedMs);
    this.#isCold = false;
  }

  /** Charges a slow read for waiting on the disk, because that is the only delay that a reader thread would spare this one. */
  #chargeDiskWait(startedMs: number, endedMs: number): void {
    const waitMs = this.#diskWaitMs(endedMs - startedMs);
    if (waitMs > inlineRead.limitMs) this.#charge(endedMs - waitMs, endedMs);
  }

  /**
   * Estimates how much of a slow read the thread has waited for the disk. Measuring before each read would cost as much as the read, so
   * this goes by all delays since the last slow one. A slow disk makes those frequent, and the estimate close.
   */
  #diskWaitMs(tookMs: number): number {
    const { threadDelays } = this.#parts;
    if (threadDelays === undefined) return 0;
    const delays = threadDelays();
    if (delays === null) return tookMs;
    const before = this.#delays;
    this.#delays = delays;
    return delays.diskReadBytes === before.diskReadBytes ? 0 : tookMs - (delays.preemptedMs - before.preemptedMs);
  }

  #wantReader(): InlineReadWorker | null {
    if (this.#parts.isForNodeOnly) return null;
    if (this.#state === "unused" && ++this.#readsBefore === this.#readsNeeded)
      this.#ports.timers.after(inlineRead.loadDelayMs, () => void this.load(), "background");
    return this.#reader;
  }

  /** Returns the worker for a session on the newest snapshot, or null if a reader thread has to run it. */
  sessions(): InlineReadWorker["sessions"] | null {
    const reader = this.#wantReader();
    return reader !== null && this.#addFrames(reader) ? reader.sessions : null;
  }

  /** False if the worker's reader has crashed or was closed. */
  isCurrent(worker: InlineReadWorker["sessions"]): boolean {
    return this.#reader?.sessions === worker;
  }

  /** Returns the remaining time budget of this event loop iteration. */
  #beginIteration(): number {
    if (this.#leftMs === null) this.#ports.timers.soon(this.#endIteration);
    this.#leftMs ??= this.#parts.turnMs;
    return this.#leftMs;
  }

  /** Runs the reads that were deferred to the end of this event loop iteration. */
  runWaiting(): void {
    if (this.#readMs > inlineRead.sharedMsMin) this.#share();
    for (const { work, answered } of this.#waiting) answered(this.read(work), false);
    this.#waiting = [];
  }

  /** Passes some of the waiting reads to idle reader threads, which then work while this thread runs the others. */
  #share(): void {
    const { threads } = this.#parts;
    const idle = threads?.idle() ?? 0;
    const shared = this.#waiting.splice(0, Math.floor((this.#waiting.length * idle) / (idle + 1)));
    const leftMs = this.#leftMs;
    // Without a time budget, the task that each read becomes can't run it inline after all.
    this.#leftMs = 0;
    for (const { answered } of shared) answered(null, false);
    this.#leftMs = leftMs;
    if (shared.length > 0) threads?.dispatch();
  }

  readonly #endIteration = (): void => {
    this.runWaiting();
    this.#lastIterationReads = this.#iterationReads;
    this.#iterationReads = 0;
    this.#leftMs = null;
    this.scheduler.endIteration();
  };

  /** Loads the reader for `query`, or for `urgentQuery`. */
  load(isUrgent = false): Promise<void> {
    if (this.#state === "unused" && (isUrgent || !this.#parts.isForNodeOnly)) this.#start();
    return this.#loaded;
  }

  /** Runs a direct read immediately (see `DirectRunner`). Returns null if a reader thread has to run it. */
  query(read: DirectRead, limitMs: number): DirectRow[] | null {
    return this.#parts.isForNodeOnly ? null : this.#query(read, limitMs, false);
  }

  /** Runs a point read of the node itself, which must not wait for a reader thread. Returns null if it fails. */
  async urgentQuery(sql: string, values: readonly unknown[]): Promise<DirectRow[] | null> {
    await this.load(true);
    return this.queryNow({ sql, values }, inlineRead.urgentMs);
  }

  /** Like `urgentQuery`, but returns null unless the reader is loaded. */
  queryNow(read: DirectRead, limitMs: number): DirectRow[] | null {
    return this.#query(read, limitMs, true);
  }

  #query(read: DirectRead, limitMs: number, isUrgent: boolean): DirectRow[] | null {
    const reader = this.#reader;
    if (reader === null) return null;
    try {
      const rows = this.#addFrames(reader, isUrgent) ? reader.query(this.#framesThrough, read, limitMs) : null;
      if (rows !== null && !isUrgent) this.answeredTotal++;
      return rows;
    } catch (error) {
      this.#abandon(error);
      return null;
    }
  }

  /** Drops page versions up to `base`, which the database file now contains. */
  dropVersions(base: BaseShape): void {
    if (this.#reader === null) return;
    if (this.#addFrames(this.#reader) && this.#framesThrough >= base.index) this.#reader.dropThrough(base.index);
    else {
      this.#reader.restart(base);
      this.#framesThrough = base.index;
    }
    this.#parts.released(base.index);
  }

  /** Frees the page caches by replacing the reader, because WASM memory never shrinks. Does nothing while a session is open. */
  async dropCaches(): Promise<void> {
    const { load, history } = this.#parts;
    const old = this.#reader;
    if (old === null || old.hasSessions || !old.isWorthReplacing) return;
    const start = await load().catch(() => null);
    // A session may have begun in the meantime.
    if (start === null || this.#reader !== old || old.hasSessions) return;
    old.close();
    this.#reader = start(history.base);
    this.#isCold = true;
    this.#framesThrough = history.base.index;
    this.#warmUp(this.#reader);
  }

  /** Prepares a new reader now, so that no client has to wait for that. */
  #warmUp(reader: InlineReadWorker): void {
    if (this.#parts.isForNodeOnly) return;
    this.scheduler.attempt(() => this.#addFrames(reader) && reader.warmUp(this.#framesThrough));
  }

  close(): void {
    this.#state = "closed";
    this.#reader?.close();
    this.#reader = null;
  }

  #start(): void {
    const { load, history } = this.#parts;
    this.#state = "loading";
    this.#loaded = load().then(
      (start) => {
        if (this.#state !== "loading") return;
        const { base } = history;
        this.#state = "ready";
        this.#reader = start(base);
        this.#framesThrough = base.index;
        this.#parts.joined(base.index);
        this.#warmUp(this.#reader);
      },
      // If loading fails, the reader threads handle all reads.
      () => this.close(),
    );
  }

  /** Indexes the frames of new commits. Returns false if there were too many, so that the reader is still behind. */
  #addFrames(reader: InlineReadWorker, isUrgent = false): boolean {
    const { history } = this.#parts;
    const { newest } = history;
    if (this.#framesThrough === newest) return true;
    const frames = history.since(this.#framesThrough);
    let count = 0;
    let pages = 0;
    for (const { pgnos } of frames) {
      pages += pgnos.length;
      if (!isUrgent && pages > (count === 0 ? inlineRead.commitPagesMax : inlineRead.newPagesMax)) break;
      count++;
    }
    const added = frames.slice(0, count);
    if (count > 0) reader.add(added);
    const isAll = count === frames.length;
    this.#framesThrough = isAll ? newest : (added.at(-1)?.index ?? this.#framesThrough);
    return isAll;
  }

  /** Discards a crashed reader; reader threads take over until it is reloaded. A failed assertion stops the node instead. */
  #abandon(error: unknown): void {
    this.close();
    if (error instanceof AssertionError) {
      this.#parts.failed(failureText(error));
      return;
    }
    this.#state = "unused";
    this.#readsBefore = 0;
    this.#readsNeeded *= inlineRead.readsFactor;
    this.#parts.left();
  }
}

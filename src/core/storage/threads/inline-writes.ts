import type { Term } from "../../base/mod.ts";
import type { Clock, Timers } from "../../ports/mod.ts";
import type { WriteLease } from "../files/mod.ts";
import type { FromEngine, ToEngine, WorkRequest } from "../work/mod.ts";
import { InlineBudget, inlineWrite, mayBeShortWrite } from "../work/mod.ts";
import type { DirectWrite, InlineWriter } from "../writer/mod.ts";
import type { FrameHistory } from "./frame-history.ts";

/** The part of `InlineWriter` that this file uses. */
export type InlineWriteWorker = Pick<
  InlineWriter,
  | "loadSqlite"
  | "hasSqlite"
  | "isShared"
  | "isFull"
  | "begin"
  | "warmUp"
  | "run"
  | "runDirect"
  | "append"
  | "sync"
  | "end"
  | "dropCaches"
>;

/** Loads the inline writer into the main thread. `post` receives the messages that the engine thread would otherwise send. */
export type LoadInlineWriter = (post: (message: FromEngine) => void) => Promise<InlineWriteWorker>;

export interface InlineWritesPorts {
  readonly clock: Clock;
  readonly timers: Pick<Timers, "soon">;
}

/** Callbacks that connect inline writes to the engine thread and the node. */
export interface InlineWritesEvents {
  /** Sends a message to the engine thread. */
  post(message: ToEngine): void;
  /** Delivers a message from the inline writer as if the engine thread had sent it. */
  message(message: FromEngine): void;
  /** Returns the number of requests that the node has accepted so far. */
  requestsTotal(): number;
  /** Returns true if other voters wait for this node's heartbeats or responses, which a slow sync on the main thread would hold up. */
  isInQuorum(): boolean;
  /** Registers the main thread as a reader of the log after `base`, until `left` is called. */
  joined(base: FrameHistory["base"]["index"]): void;
  left(): void;
}

/** A group of direct writes from the embedding application. */
interface DirectGroup {
  readonly jobId: number;
  readonly term: Term;
  readonly writes: readonly DirectWrite[];
  /** Sends the group to the engine thread instead. */
  post(): void;
}

/** Runs a group within `limitMs`. Returns false if the engine thread has to run it. */
type RunInline = (worker: InlineWriteWorker, limitMs: number) => boolean;

/** These messages do not depend on the end of the log, so they do not end a lease. */
const unrelated: ReadonlySet<ToEngine["type"]> = new Set<ToEngine["type"]>(["spare", "spare-failed", "ping"]);

/**
 * Runs short write groups, and appends small entries from the leader, on the main thread while it holds the `WriteLease`. This saves
 * two thread wake-ups. Without it, a lone writer takes 1.7 times the CPU time, and a read replica up to 1.5 times. Any other message
 * to the engine thread ends the lease.
 *
 *     none -> requested -> held -> none, or broken after an I/O error or a failed assertion
 *     requested -> none, if the request is refused or overtaken by another message
 *
 * Direct writes wait while the lease is requested, because sending them to the engine would invalidate the grant. Once it is broken,
 * messages to the engine are dropped, and the node stops.
 *
 * There is no mutex, and the engine does not even record a grant. Mutual exclusion follows from the order of messages:
 *
 * 1. The engine appends only when a message tells it to, so it has finished all earlier work when it replies to a lease request.
 * 2. Every message passes `intercept` first, so a truncation, a new term or a checkpoint needs no special handling. Only `ping`, `spare`
 *    and `spare-failed` leave the lease alone, because they don't depend on the end of the log.
 * 3. A grant is ignored if anything was sent after its request, because the engine may have moved the end of the log since.
 * 4. The engine grants a lease only at a synced transaction boundary, and not when the disk is nearly full (`Storage.grantLease`). This
 *    thread syncs before it gives the lease back.
 * 5. `return-write-lease` lists the new entries and their page locations, and is posted ahead of the message that ended the lease. The
 *    engine indexes them and discards SQLite's page cache. Values such as `last_insert_rowid()` travel in both directions, so that
 *    clients see one connection.
 * 6. An attempt that is too slow or too large, or needs a new segment, is rolled back, and the same group goes to the engine.
 * 7. Reports are delivered in order, and never during a write, because handling one may send a message that ends the lease.
 *
 * While it holds the lease, this thread also counts as a reader of the log, so that the segments it uses are not recycled.
 */
export class InlineWrites {
  readonly #clock: Clock;
  readonly #timers: InlineWritesPorts["timers"];
  readonly #history: FrameHistory;
  readonly #load: LoadInlineWriter;
  /** Messages from the inline writer that have not been delivered yet. */
  readonly #messages: FromEngine[] = [];
  #isDelivering = false;
  readonly #events: InlineWritesEvents;
  readonly #budget = new InlineBudget();
  #worker: InlineWriteWorker | null = null;
  /** True while the inline writer or SQLite is loading. Stays true after a failure, so that loading is not retried. */
  #isLoading = false;
  /** "broken" means that a write to the log has failed. As in the engine thread this is fatal: nothing more may be written. */
  #lease: "none" | "requested" | "held" | "broken" = "none";
  /** Lease requests that the engine thread has not replied to yet. */
  #leaseRequests = 0;
  /**
   * Groups that arrived while a lease was being requested. They wait for the reply, because posting them would end the
   * lease. With 1,000 callers, this cuts a direct insert from 60–70 µs to 17–50 µs.
   */
  readonly #waiting: DirectGroup[] = [];
  #isPosting = false;
  #lastPosted: ToEngine["type"] | null = null;
  /** Consecutive writes that were short enough to run inline. */
  #shortWrites = 0;
  #writesInLease = 0;
  readonly #writesBeforeMin: number;
  /** Consecutive short writes needed before a lease is requested. Doubles after each lease that was barely used. */
  #writesBefore: number;
  #requestsMax = inlineWrite.requestsMax;
  #smallGroupsUntilMs = 0;
  /** Moving average of the sync time. */
  #syncMs = 0;
  #slowDiskUntilMs = 0;
  #isSyncDue = false;
  #requestsTotal = 0;
  /** Moving average of the number of other requests per write. */
  #otherRequests = 0;
  /** Number of running background jobs that keep the disk busy. */
  #heavyWork = 0;

  /** `writesBefore`: consecutive short writes before a lease is requested, if the last one was worth it. */
  constructor(
    { clock, timers }: InlineWritesPorts,
    history: FrameHistory,
    load: LoadInlineWriter,
    events: InlineWritesEvents,
    writesBefore: number,
  ) {
    this.#clock = clock;
    this.#timers = timers;
    this.#history = history;
    this.#load = load;
    this.#events = events;
    this.#writesBeforeMin = writesBefore;
    this.#writesBefore = Math.min(writesBefore, inlineWrite.writesBeforeFirst);
  }

  /** Runs the group inline if it is short. Returns false, without any effect, if the engine thread has to run it. */
  run(jobId: number, term: Term, requests: readonly WorkRequest[]): boolean {
    const { length } = requests;
    if (this.#requestsMax < inlineWrite.requestsMax && this.#clock.monotonicMs() >= this.#smallGroupsUntilMs)
      this.#requestsMax = inlineWrite.requestsMax;
    const mayRun = !this.#isBusy(length) && length <= this.#requestsMax && requests.every(mayBeShortWrite);
    return this.#run(length, mayRun, (worker, limitMs) => {
      const isDone = worker.run(jobId, term, requests, limitMs);
      if (!isDone && length > 1) {
        this.#requestsMax = Math.ceil(length / 2);
        this.#smallGroupsUntilMs = this.#clock.monotonicMs() + inlineWrite.smallGroupsMs;
      }
      return isDone;
    });
  }

  /**
   * Like `run`, for direct writes. The group may have any size, because its callers wait on this thread anyway, and messaging
   * another thread would cost as much. After returning true, it may still call `post` if the writes can't run inline.
   */
  runDirect(jobId: number, term: Term, writes: readonly DirectWrite[], post: () => void): boolean {
    const group = { jobId, term, writes, post };
    const mustWait = this.#lease === "requested" || this.#waiting.length > 0;
    if (mustWait) this.#waiting.push(group);
    return mustWait || this.#runGroup(group);
  }

  #runGroup({ jobId, term, writes }: DirectGroup): boolean {
    const { length } = writes;
    // Many of the other requests are just the same application's next groups.
    const isBusy = this.#isBusy(length, Math.max(inlineWrite.otherRequestsMax, length));
    return this.#run(length, !isBusy, (worker, limitMs) => worker.runDirect(jobId, term, writes, limitMs), length);
  }

  /** Sends the oldest waiting group to the engine thread. Returns false if there is none. */
  #postNext(): boolean {
    const group = this.#waiting.shift();
    if (group === undefined) return false;
    this.#isPosting = true;
    group.post();
    this.#isPosting = false;
    return true;
  }

  /** Runs a group if the lease is held. `gain` is how much the group adds to `#writesInLease`. */
  #run(requests: number, mayRun: boolean, write: RunInline, gain = 1): boolean {
    if (!mayRun) {
      this.#shortWrites = 0;
      return false;
    }
    this.#shortWrites++;
    this.#loadMore(true);
    const worker = this.#worker;
    if (this.#lease !== "held" || worker?.hasSqlite !== true) return false;
    // One group is synced before the next begins, as in the engine thread.
    this.#orBreak(() => worker.sync());
    const startedMs = this.#clock.monotonicMs();
    const limitMs = Math.min(inlineWrite.groupMs + requests * inlineWrite.requestMs, inlineWrite.groupMsMax);
    if (this.#orBreak(() => write(worker, limitMs))) {
      this.#writesInLease += gain;
      this.#deliverMessages();
      // Wait two event loop iterations, so that the entry has been sent to the followers before the sync blocks.
      if (worker.isShared) this.#syncAfter(2, worker);
      else this.#sync(worker);
      return true;
    }
    // The segment is full. The engine thread starts the next one with this group, and then inline writes resume.
    if (worker.isFull) return false;
    this.#budget.add(startedMs, this.#clock.monotonicMs());
    this.#shortWrites = 0;
    return false;
  }

  /**
   * Called before a message is posted to the engine thread. Returns true if it was handled inline instead. Otherwise
   * ends the lease if the message requires that.
   */
  intercept(message: ToEngine): boolean {
    if (message.type === "append-entries") {
      if (this.#isBusy(0) || message.bytes.length > inlineWrite.entryBytesMax) this.#shortWrites = 0;
      else {
        this.#shortWrites++;
        this.#loadMore(false);
        const worker = this.#lease === "held" ? this.#worker : null;
        if (worker !== null && this.#orBreak(() => worker.append(message))) {
          this.#writesInLease++;
          this.#syncAfter(1, worker);
          return true;
        }
      }
    }
    if (this.#lease === "broken") return true;
    if (unrelated.has(message.type)) return false;
    if (this.#lease === "held") this.#returnLease();
    // The waiting groups precede this message and must be posted first, unless the message is one of them.
    while (!this.#isPosting && this.#postNext());
    this.#lease = "none";
    return false;
  }

  /** Called after a message was posted to the engine thread. Requests a lease once there have been enough short writes. */
  posted({ type }: ToEngine): void {
    this.#lastPosted = type;
    if (type === "drop-caches") this.#replaceSqlite().catch(() => undefined);
    if (type === "run-group" || type === "append-entries") this.#requestLease(type === "run-group");
  }

  /** Also takes the lease again, because the next write would otherwise run in the engine thread, whose code is cold. */
  async #replaceSqlite(): Promise<void> {
    if (this.#lease !== "none" || this.#worker === null) return;
    const { hasSqlite } = this.#worker;
    this.#worker.dropCaches();
    if (!hasSqlite || this.#isLoading) return;
    await this.#loadNext();
    if (this.#lastPosted === "drop-caches") this.#requestLease(true);
  }

  #requestLease(needsSqlite: boolean): void {
    const nowMs = this.#clock.monotonicMs();
    const isReady = this.#worker !== null && (!needsSqlite || this.#worker.hasSqlite);
    const isDiskFast = !this.#isDiskSlow(nowMs) && this.#heavyWork === 0;
    if (!isReady || !isDiskFast || this.#shortWrites < this.#writesBefore || this.#budget.isExceeded(nowMs)) return;
    if (this.#history.pageVersions > inlineWrite.indexedPagesMax) return;
    this.#lease = "requested";
    this.#leaseRequests++;
    this.#events.post({ type: "request-write-lease" });
  }

  /** Records the duration of a log sync on either thread. 0 means that an earlier report has already covered this sync. */
  synced(syncMs: number): void {
    if (syncMs === 0) return;
    this.#syncMs += (syncMs - this.#syncMs) / 16;
    if (syncMs >= inlineWrite.stallMs)
      this.#slowDiskUntilMs = this.#clock.monotonicMs() + syncMs * inlineWrite.stallPauses;
  }

  /** Called when the background thread starts (1) or finishes (-1) a disk-heavy job. */
  changeHeavyWork(change: 1 | -1): void {
    this.#heavyWork += change;
  }

  /** Handles the engine thread's reply to a lease request. Null means that no lease is available now. */
  receiveLease(lease: WriteLease | null): void {
    this.#leaseRequests--;
    // Another message was posted to the engine thread after the request, which has already ended this lease.
    if (this.#lease !== "requested" || this.#leaseRequests > 0) return;
    this.#lease = "none";
    if (lease !== null && this.#worker !== null) {
      const { base, all } = this.#history;
      this.#worker.begin(lease, base, all);
      if (this.#lastPosted === "drop-caches") this.#worker.warmUp();
      this.#lease = "held";
      this.#writesInLease = 0;
      this.#events.joined(base.index);
    }
    this.#runWaiting();
  }

  /** Runs the waiting groups, until one of them causes a new lease request. */
  #runWaiting(): void {
    // Hold back results, because they can trigger a new group, which must not overtake the waiting ones.
    this.#isDelivering = true;
    try {
      while (this.#lease !== "requested") {
        const group = this.#waiting.shift();
        if (group === undefined) break;
        if (this.#runGroup(group)) continue;
        this.#waiting.unshift(group);
        // Returning the lease may trigger a message to the engine thread. All waiting groups are posted before it.
        if (this.#lease === "held") this.#returnLease();
        this.#postNext();
      }
    } finally {
      this.#isDelivering = false;
    }
    this.#deliverMessages();
  }

  #returnLease(): void {
    const worker = this.#worker;
    if (worker === null) return;
    const written = this.#orBreak(() => {
      worker.sync();
      return worker.end();
    });
    this.#lease = "none";
    if (written !== null) this.#events.post({ type: "return-write-lease", ...written });
    // Taking a lease costs more than a few inline writes save, so back off if this one was barely used.
    const wasWorthIt = this.#writesInLease >= this.#writesBefore * 4;
    this.#writesBefore = wasWorthIt
      ? this.#writesBeforeMin
      : Math.min(Math.max(this.#writesBefore, this.#writesBeforeMin) * 2, inlineWrite.writesBeforeMax);
    if (!wasWorthIt) this.#shortWrites = 0;
    this.#events.left();
    this.#deliverMessages();
  }

  /** Delivers the queued messages in order. Never called during a write, because a handler may end the lease. */
  #deliverMessages(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    try {
      for (let next = this.#messages.shift(); next !== undefined; next = this.#messages.shift())
        this.#events.message(next);
    } finally {
      this.#isDelivering = false;
    }
  }

  /** Syncs after `turns` event loop iterations, so that more writes can share the sync and entries can be sent to followers. */
  #syncAfter(turns: number, worker: InlineWriteWorker): void {
    if (this.#isSyncDue) return;
    this.#isSyncDue = true;
    const wait = (left: number): void => this.#timers.soon(() => (left > 1 ? wait(left - 1) : this.#sync(worker)));
    wait(turns);
  }

  #sync(worker: InlineWriteWorker): void {
    this.#isSyncDue = false;
    if (this.#lease !== "held") return;
    this.#orBreak(() => worker.sync());
    this.#deliverMessages();
    if (this.#lease === "held" && this.#isDiskSlow(this.#clock.monotonicMs())) this.#returnLease();
  }

  #isDiskSlow(nowMs: number): boolean {
    return this.#syncMs >= inlineWrite.syncMsMax || nowMs < this.#slowDiskUntilMs;
  }

  /** Whether other voters, or on average more than `othersMax` other requests, would have to wait for a write of `ownRequests` requests. */
  #isBusy(ownRequests: number, othersMax = inlineWrite.otherRequestsMax): boolean {
    const total = this.#events.requestsTotal();
    this.#otherRequests += (total - this.#requestsTotal - ownRequests - this.#otherRequests) / 8;
    this.#requestsTotal = total;
    return this.#otherRequests > othersMax || this.#events.isInQuorum();
  }

  #orBreak<T>(write: () => T): T {
    try {
      return write();
    } catch (error) {
      this.#lease = "broken";
      throw error;
    }
  }

  /** Lazily loads the inline writer, and then SQLite, once there are enough short writes. Reloads SQLite after a crash. */
  #loadMore(needsSqlite: boolean): void {
    const isLoaded = this.#worker !== null && (!needsSqlite || this.#worker.hasSqlite);
    // If loading fails, the engine thread keeps doing all the work.
    if (!isLoaded && !this.#isLoading && this.#shortWrites >= this.#writesBefore)
      this.#loadNext().catch(() => undefined);
  }

  async #loadNext(): Promise<void> {
    this.#isLoading = true;
    if (this.#worker === null) this.#worker = await this.#load((message) => this.#messages.push(message));
    else await this.#worker.loadSqlite();
    this.#isLoading = false;
  }
}

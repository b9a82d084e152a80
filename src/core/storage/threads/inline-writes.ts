import type { Term } from "../../base/mod.ts";
import type { Clock, Timers } from "../../ports/mod.ts";
import type { WriteLease } from "../files/mod.ts";
import type { FromEngine, StatementRequest, ToEngine } from "../work/mod.ts";
import { mayBeShortWrite } from "../work/mod.ts";
import type { DirectWrite, InlineWriter } from "../writer/mod.ts";
import type { FrameHistory } from "./frame-history.ts";
import { InlineBudget } from "./inline-budget.ts";

/** The used part of `InlineWriter`. */
export type InlineWriteWorker = Pick<
  InlineWriter,
  "loadSqlite" | "hasSqlite" | "isShared" | "isFull" | "begin" | "run" | "runDirect" | "append" | "sync" | "end"
>;

/** Loads the writer's program into the main thread. `post` receives the messages that the engine thread would send. */
export type LoadInlineWriter = (post: (message: FromEngine) => void) => Promise<InlineWriteWorker>;

/** The used ports of the runtime. */
export interface InlineWritesPorts {
  readonly clock: Clock;
  readonly timers: Pick<Timers, "soon">;
}

/** Messages to and from the engine thread, and reports. */
export interface InlineWritesEvents {
  /** Sends a message to the engine thread. */
  post(message: ToEngine): void;
  /** Passes on a message that the engine thread would have sent. */
  message(message: FromEngine): void;
  /** Returns the number of requests that the node has accepted so far. */
  requestsTotal(): number;
  /** The main thread reads the log after `base` until `left`. */
  joined(base: FrameHistory["base"]["index"]): void;
  left(): void;
}

/** Time for the statements of one group, and more for each of its requests. */
const groupMs = 3;
const requestMs = 0.1;
const groupMsMax = 25;
/** Most requests of clients in an inline group. Larger groups run beside the main thread, which reads the next requests meanwhile. */
const requestsMax = 16;
/** After a group that took too long, groups of its size go to the engine thread for this time. */
const smallGroupsMs = 10_000;
const entryBytesMax = 64 * 1024;
/** Upper limit of `#writesBefore`. */
const writesBeforeMax = 1024;
/**
 * Versions of pages to index at the start of each lease, which takes some 10 ms. A usual log has fewer before its next checkpoint.
 * Without checkpoints there may be any number.
 */
const indexedPagesMax = 40_000;
/** Syncs block the main thread, so it writes only while the disk is fast. */
const syncMsMax = 4;
const stallMs = 50;
/** Pause of inline writes after a stall, in multiples of the stall. A busy machine causes stalls, too. */
const stallPauses = 10;
/** Most other requests for each inline write. They wait while the write syncs. */
const otherRequestsMax = 2;

/** Writes of the program itself that form one group. */
interface DirectGroup {
  readonly ticket: number;
  readonly term: Term;
  readonly writes: readonly DirectWrite[];
  /** Sends them to the engine thread instead. */
  post(): void;
}

/** Runs a group within `limitMs`. Returns false if the engine thread has to run it. */
type RunInline = (program: InlineWriteWorker, limitMs: number) => boolean;

/** These messages do not depend on the end of the log, so they do not end a lease. */
const unrelated: ReadonlySet<ToEngine["type"]> = new Set<ToEngine["type"]>(["spare", "spare-failed", "ping"]);

/**
 * Writes short groups and small entries of the leader on the main thread, while it has a `WriteLease`. This saves the time in
 * which two threads wake up: up to half of a lone write's time. Any other message to the engine thread ends the lease.
 */
export class InlineWrites {
  readonly #clock: Clock;
  readonly #timers: InlineWritesPorts["timers"];
  readonly #history: FrameHistory;
  readonly #load: LoadInlineWriter;
  /** Messages of the program that were not passed on yet. */
  readonly #messages: FromEngine[] = [];
  #isPassingOn = false;
  readonly #events: InlineWritesEvents;
  readonly #budget = new InlineBudget();
  #program: InlineWriteWorker | null = null;
  /** True while the program or SQLite is being loaded. Stays true after a failure, so there is no second attempt. */
  #isLoading = false;
  /** "broken": a write has failed. As in the engine thread this is final, and nothing may be written after it. */
  #lease: "none" | "requested" | "held" | "broken" = "none";
  /** Requests for a lease that have no answer yet. */
  #leaseRequests = 0;
  /**
   * Groups that came after the request for a lease. They wait for its answer, and would end the lease otherwise. With 1,000
   * callers a direct insert then takes 17 to 50 µs instead of 60 to 70.
   */
  readonly #waiting: DirectGroup[] = [];
  #isPosting = false;
  /** Consecutive writes that were short enough to run inline. */
  #shortWrites = 0;
  #writesInLease = 0;
  readonly #writesBeforeMin: number;
  /** Short writes before a lease is requested. Doubles after each lease that was hardly used. */
  #writesBefore: number;
  #requestsMax = requestsMax;
  #smallGroupsUntilMs = 0;
  /** Moving average. */
  #syncMs = 0;
  #slowDiskUntilMs = 0;
  #isSyncDue = false;
  #requestsTotal = 0;
  /** Moving average of the other requests for each write. */
  #otherRequests = 0;
  /** Running jobs that keep the disk busy. */
  #heavyWork = 0;

  /** `writesBefore`: consecutive short writes before the first lease is requested. */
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
    this.#writesBefore = writesBefore;
  }

  /** Runs the group if it is short. Returns false if the engine thread has to run it. It has had no effect then. */
  run(ticket: number, term: Term, requests: readonly StatementRequest[]): boolean {
    const { length } = requests;
    if (this.#requestsMax < requestsMax && this.#clock.monotonicMs() >= this.#smallGroupsUntilMs)
      this.#requestsMax = requestsMax;
    const mayRun = !this.#isBusy(length) && length <= this.#requestsMax && requests.every(mayBeShortWrite);
    return this.#run(length, mayRun, (program, limitMs) => {
      const isDone = program.run(ticket, term, requests, limitMs);
      if (!isDone && length > 1) {
        this.#requestsMax = Math.ceil(length / 2);
        this.#smallGroupsUntilMs = this.#clock.monotonicMs() + smallGroupsMs;
      }
      return isDone;
    });
  }

  /**
   * The same for writes of the program itself. A group may have any size: its callers wait for it on this thread, which would
   * spend as much time on messages to another. Calls `post` later if it returns true and they can't run here after all.
   */
  runDirect(ticket: number, term: Term, writes: readonly DirectWrite[], post: () => void): boolean {
    const group = { ticket, term, writes, post };
    const mustWait = this.#lease === "requested" || this.#waiting.length > 0;
    if (mustWait) this.#waiting.push(group);
    return mustWait || this.#runGroup(group);
  }

  #runGroup({ ticket, term, writes }: DirectGroup): boolean {
    const { length } = writes;
    // Many of the other requests are in the next groups of the same program.
    const isBusy = this.#isBusy(length, Math.max(otherRequestsMax, length));
    return this.#run(length, !isBusy, (program, limitMs) => program.runDirect(ticket, term, writes, limitMs), length);
  }

  /** Sends the first group that waits to the engine thread. Returns false if none waits. */
  #postNext(): boolean {
    const group = this.#waiting.shift();
    if (group === undefined) return false;
    this.#isPosting = true;
    group.post();
    this.#isPosting = false;
    return true;
  }

  /** Runs a group if the lease is held. `gain`: number of writes for which the group counts in `#writesInLease`. */
  #run(requests: number, mayRun: boolean, write: RunInline, gain = 1): boolean {
    if (!mayRun) {
      this.#shortWrites = 0;
      return false;
    }
    this.#shortWrites++;
    this.#loadMore(true);
    const program = this.#program;
    if (this.#lease !== "held" || program?.hasSqlite !== true) return false;
    // One group is synced before the next begins, as in the engine thread.
    this.#orBreak(() => program.sync());
    const startedMs = this.#clock.monotonicMs();
    if (this.#orBreak(() => write(program, Math.min(groupMs + requests * requestMs, groupMsMax)))) {
      this.#writesInLease += gain;
      this.#passOnMessages();
      // After two turns the entry is on its way to the other nodes, if there are any.
      if (program.isShared) this.#syncAfter(2, program);
      else this.#sync(program);
      return true;
    }
    // The engine begins the next segment with this group. Then the main thread goes on.
    if (program.isFull) return false;
    this.#budget.add(startedMs, this.#clock.monotonicMs());
    this.#shortWrites = 0;
    return false;
  }

  /**
   * Called before a message goes to the engine thread. Returns true if the main thread has done the work instead. Otherwise
   * ends the lease, if the message requires that.
   */
  intercept(message: ToEngine): boolean {
    if (message.type === "append-entries") {
      if (this.#isBusy(0) || message.bytes.length > entryBytesMax) this.#shortWrites = 0;
      else {
        this.#shortWrites++;
        this.#loadMore(false);
        const program = this.#lease === "held" ? this.#program : null;
        if (program !== null && this.#orBreak(() => program.append(message))) {
          this.#writesInLease++;
          this.#syncAfter(1, program);
          return true;
        }
      }
    }
    if (this.#lease === "broken") return true;
    if (unrelated.has(message.type)) return false;
    if (this.#lease === "held") this.#returnLease();
    // The groups that wait came before this message, unless it is one of them.
    while (!this.#isPosting && this.#postNext());
    this.#lease = "none";
    return false;
  }

  /** Called after a message went to the engine thread. Requests a lease if enough short writes have come. */
  posted({ type }: ToEngine): void {
    if (type !== "run-group" && type !== "append-entries") return;
    const nowMs = this.#clock.monotonicMs();
    const isReady = this.#program !== null && (type === "append-entries" || this.#program.hasSqlite);
    const isDiskFast = !this.#isDiskSlow(nowMs) && this.#heavyWork === 0;
    if (!isReady || !isDiskFast || this.#shortWrites < this.#writesBefore || this.#budget.isExceeded(nowMs)) return;
    if (this.#history.pageVersions > indexedPagesMax) return;
    this.#lease = "requested";
    this.#leaseRequests++;
    this.#events.post({ type: "request-write-lease" });
  }

  /** The engine thread or the main thread has synced the log. 0: an earlier report had the time of this sync. */
  synced(syncMs: number): void {
    if (syncMs === 0) return;
    this.#syncMs += (syncMs - this.#syncMs) / 16;
    if (syncMs >= stallMs) this.#slowDiskUntilMs = this.#clock.monotonicMs() + syncMs * stallPauses;
  }

  /** The background thread has started a job that keeps the disk busy (1), or has ended one (-1). */
  changeHeavyWork(change: 1 | -1): void {
    this.#heavyWork += change;
  }

  /** The engine thread has answered a request for a lease. Null: it is not available now. */
  receiveLease(lease: WriteLease | null): void {
    this.#leaseRequests--;
    // Another message went to the engine thread after the request, so the lease is over.
    if (this.#lease !== "requested" || this.#leaseRequests > 0) return;
    this.#lease = "none";
    if (lease !== null && this.#program !== null) {
      const { base, all } = this.#history;
      this.#program.begin(lease, base, all);
      this.#lease = "held";
      this.#writesInLease = 0;
      this.#events.joined(base.index);
    }
    this.#runWaiting();
  }

  /** Goes on with the groups that wait, until one of them leads to another request for a lease. */
  #runWaiting(): void {
    // Results may lead to the next group, which must come after all that wait.
    this.#isPassingOn = true;
    try {
      while (this.#lease !== "requested") {
        const group = this.#waiting.shift();
        if (group === undefined) break;
        if (this.#runGroup(group)) continue;
        this.#waiting.unshift(group);
        // The end of the lease may cause a message to the engine thread. All waiting groups are posted before that.
        if (this.#lease === "held") this.#returnLease();
        this.#postNext();
      }
    } finally {
      this.#isPassingOn = false;
    }
    this.#passOnMessages();
  }

  #returnLease(): void {
    const program = this.#program;
    if (program === null) return;
    const written = this.#orBreak(() => {
      program.sync();
      return program.end();
    });
    this.#lease = "none";
    if (written !== null) this.#events.post({ type: "return-write-lease", ...written });
    // A lease costs more than a few inline writes save.
    const wasWorthIt = this.#writesInLease >= this.#writesBefore * 4;
    this.#writesBefore = wasWorthIt ? this.#writesBeforeMin : Math.min(this.#writesBefore * 2, writesBeforeMax);
    if (!wasWorthIt) this.#shortWrites = 0;
    this.#events.left();
    this.#passOnMessages();
  }

  /** Passes messages on in order, and never during a write: a receiver may send the engine thread one that ends the lease. */
  #passOnMessages(): void {
    if (this.#isPassingOn) return;
    this.#isPassingOn = true;
    try {
      for (let next = this.#messages.shift(); next !== undefined; next = this.#messages.shift())
        this.#events.message(next);
    } finally {
      this.#isPassingOn = false;
    }
  }

  /** Syncs after `turns` of the event loop. Until then other writes may join, and entries leave for other nodes. */
  #syncAfter(turns: number, program: InlineWriteWorker): void {
    if (this.#isSyncDue) return;
    this.#isSyncDue = true;
    const wait = (left: number): void => this.#timers.soon(() => (left > 1 ? wait(left - 1) : this.#sync(program)));
    wait(turns);
  }

  #sync(program: InlineWriteWorker): void {
    this.#isSyncDue = false;
    if (this.#lease !== "held") return;
    this.#orBreak(() => program.sync());
    this.#passOnMessages();
    if (this.#lease === "held" && this.#isDiskSlow(this.#clock.monotonicMs())) this.#returnLease();
  }

  #isDiskSlow(nowMs: number): boolean {
    return this.#syncMs >= syncMsMax || nowMs < this.#slowDiskUntilMs;
  }

  /** Returns whether more than `othersMax` requests would wait for a write of `ownRequests` requests. */
  #isBusy(ownRequests: number, othersMax = otherRequestsMax): boolean {
    const total = this.#events.requestsTotal();
    this.#otherRequests += (total - this.#requestsTotal - ownRequests - this.#otherRequests) / 8;
    this.#requestsTotal = total;
    return this.#otherRequests > othersMax;
  }

  #orBreak<T>(write: () => T): T {
    try {
      return write();
    } catch (error) {
      this.#lease = "broken";
      throw error;
    }
  }

  /** Loads the program, and later SQLite, once there are enough short writes for them. SQLite is loaded again after a crash. */
  #loadMore(needsSqlite: boolean): void {
    const isLoaded = this.#program !== null && (!needsSqlite || this.#program.hasSqlite);
    // After a failure the engine thread does all the work.
    if (!isLoaded && !this.#isLoading && this.#shortWrites >= this.#writesBeforeMin)
      this.#loadNext().catch(() => undefined);
  }

  async #loadNext(): Promise<void> {
    this.#isLoading = true;
    if (this.#program === null) this.#program = await this.#load((message) => this.#messages.push(message));
    else await this.#program.loadSqlite();
    this.#isLoading = false;
  }
}

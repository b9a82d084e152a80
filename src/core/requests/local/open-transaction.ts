import type { LogIndex } from "../../base/mod.ts";
import type { TransactionLimits } from "../../config/mod.ts";
import type { ConnectionInfo, Timers } from "../../ports/mod.ts";
import type { Reply } from "../../service/mod.ts";
import type { SessionStep } from "../../sql/executor/mod.ts";
import { noSuchDatabase, summaryOf } from "../../sql/request/mod.ts";
import { changedError, failedReply, type HranaError } from "../../sql/results/mod.ts";
import type { TransactionMode } from "../../sql/words/mod.ts";
import type { ReaderSession, SessionEvents } from "../../storage/threads/mod.ts";
import type { SessionOrder } from "../../storage/work/mod.ts";
import { EventTask, type TaskEvent } from "./event-task.ts";
import type { RequestContext } from "./request-context.ts";
import type { StatementWork } from "./request-routing.ts";
import { impatient } from "./request-routing.ts";
import type { WriteTurn } from "./write-turn.ts";

/** Interval between checks whether a write waits for the lock, and whether the client's node is still there. */
const lockCheckMs = 250;
/** Time for a client whose node has ended to go on through another one, while others want to write. */
const moveMsMax = 1_000;

export const failure = (message: string, code: string): HranaError => ({ message, code });
export const expired = failure("The stream has expired due to inactivity", "STREAM_EXPIRED");
const tookTooLong = failure("the transaction took too long and was rolled back", "TRANSACTION_TIMEOUT");
export const answerLost = failure("the transaction was committed, but its answer is lost", "ANSWER_LOST");
export const notKept = failure(
  "the request was carried out, but its answer is too long to be repeated",
  "ANSWER_TOO_LONG",
);
const ignoreStep = (_step: SessionStep): void => undefined;
const lockTimeout = failure("SQLite error: database is locked", "SQLITE_BUSY");

/** Steps after which the session goes on. */
const needs = ["commit", "lock", "outdated", "snapshot"] as const;
type SessionNeed = Extract<SessionStep, { type: (typeof needs)[number] }>;

const isNeed = (step: SessionStep): step is SessionNeed => needs.some((type) => type === step.type);

/** Write locks that a transaction has taken at once, or waits for. No names: that of the first database. */
interface Locks {
  readonly names: readonly string[];
  /** Null if the transaction had all of them before. */
  readonly turn: WriteTurn | null;
}

/** The parts of the node that a transaction uses. */
export interface OpenTransactionParts {
  readonly host: RequestContext;
  readonly timers: Pick<Timers, "after">;
  readonly limits: TransactionLimits;
  /** Null: the first database. */
  readonly database: string | null;
  /** Commits what a session has written. Returns the error, or null. */
  commit(body: Uint8Array<ArrayBuffer>): Promise<HranaError | null>;
  /** Waits until this node has everything that was committed before. Returns the error, or null. */
  catchUp(caller: ConnectionInfo): Promise<HranaError | null>;
  /** Whether the node that the client uses has not answered this one for an election timeout. */
  isNodeSilent(): boolean;
  /** Called when the transaction is over, but its stream has another one, or temporary objects. `next`: mode of that one. */
  left(next: TransactionMode | null): void;
  /** Called when all is over. `error`: the server has ended it. */
  closed(error: HranaError | null): void;
}

/** Batons for the next request, by what is left after this one. */
export interface NextBatons {
  /** The same transaction. */
  readonly baton: string;
  /** Another one, which has begun after a COMMIT. */
  readonly nextBaton: string;
  /** Temporary objects. Absent: they end with the transaction. */
  readonly restingBaton?: string;
}

/**
 * A client's transaction between its requests. It is rolled back if the client leaves, or takes too long. If the client has
 * created temporary objects, it rests until the next transaction.
 */
export class OpenTransaction {
  readonly #parts: OpenTransactionParts;
  #session: ReaderSession | null = null;
  /** Number of the baton that continues it. */
  number = 0;
  /** Baton of the last request. */
  baton = "";
  /** Everything up to this entry was committed before it began. */
  since: LogIndex;
  /** Name of the user who has begun it, and may continue it. Null: a client without credentials. */
  readonly user: string | null;
  #task: EventTask | null = null;
  #stepped = ignoreStep;
  /** Its locks. A write after an ATTACH adds those of the attached databases. */
  readonly #locks: Locks[] = [];
  /** Monotonic time since which it has the lock, or null. */
  #lockedMs: number | null = null;
  /** True once it has sent a CREATE, ALTER or DROP. */
  #isMigration = false;
  /** Monotonic time at which its last request ended. */
  #idleSinceMs = 0;
  /** True from the end of its client's node until the next request. */
  #isClientNodeLost = false;
  /** Ends a wait for the lock. */
  #lockRefused: ((error: HranaError) => void) | null = null;
  #cancelIdle: () => void = () => undefined;
  #cancelLock: () => void = () => undefined;
  #cancelNodeCheck: () => void = () => undefined;
  #cancelAge: () => void;
  /** True outside of transactions. */
  isResting = false;
  #isWaking = false;
  #isOver = false;
  /** True while the engine has its COMMIT. Nothing ends the transaction until the outcome is known. */
  #isCommitting = false;
  #isCommitted = false;
  /** True once a COMMIT has succeeded, also without changes. */
  hasCommitted = false;
  /** The error of a COMMIT of this request, if its outcome is unknown. */
  #unknown: HranaError | null = null;
  #isBroken = false;
  #error: HranaError | null = null;

  constructor(parts: OpenTransactionParts, since: LogIndex, user: string | null) {
    this.#parts = parts;
    this.since = since;
    this.user = user;
    this.#cancelAge = this.#watchAge();
  }

  /** Ends a rest. The next request sees the newest snapshot. */
  wake(): void {
    this.isResting = false;
    this.#isWaking = true;
    this.#cancelIdle();
    this.#cancelAge = this.#watchAge();
  }

  #watchAge(): () => void {
    const { timers, limits } = this.#parts;
    return timers.after(limits.ageMsMax, () => this.abort(tookTooLong));
  }

  #watchIdle(): void {
    this.#idleSinceMs = this.#parts.host.nowMs();
    this.#cancelIdle = this.#parts.timers.after(this.#parts.limits.idleMsMax, () => this.abort(expired));
  }

  /** The reason for which the server has ended it, or null. */
  get error(): HranaError | null {
    return this.#error;
  }

  get isBusy(): boolean {
    return this.#task !== null || this.#isWaking;
  }

  /** Waits until no other transaction may write, `waitMsMax` at most. Returns the error, or null. */
  acquireLock(waitMsMax = Number.POSITIVE_INFINITY, attached: readonly string[] = []): Promise<HranaError | null> {
    if (this.#isOver) return Promise.resolve(this.#error ?? expired);
    const { host, timers, limits } = this.#parts;
    const names = this.#unlocked(attached);
    return new Promise((resolve) => {
      const cancelWait = timers.after(Math.min(waitMsMax, limits.waitMsMax), () => this.#lockRefused?.(lockTimeout));
      const settle = (error: HranaError | null): void => {
        cancelWait();
        this.#lockRefused = null;
        resolve(error);
      };
      this.#lockRefused = (error) => {
        this.#releaseNewest();
        settle(error);
      };
      const granted = (): void => {
        if (this.#lockedMs === null) {
          this.#lockedMs = host.nowMs();
          this.#watchLock(this.#lockMsLeft);
          this.#watchNode();
        }
        settle(null);
      };
      const hasAll = names.length === 0 && this.#hasLock;
      this.#locks.push({ names, turn: hasAll ? null : host.writeLock.acquire(granted, names) });
      if (hasAll) granted();
    });
  }

  get #hasLock(): boolean {
    return this.#locks.length > 0;
  }

  /** Returns whether it has the lock of a named database, or waits for it. */
  locks(name: string): boolean {
    return this.#lockedNames.includes(name);
  }

  get #lockedNames(): readonly string[] {
    return this.#locks.flatMap(({ names }) => names);
  }

  /** Returns the named databases whose lock it lacks, of its own and the attached ones. */
  #unlocked(attached: readonly string[]): readonly string[] {
    const { database } = this.#parts;
    const locked = this.#lockedNames;
    return database === null ? [] : [...new Set([database, ...attached])].filter((name) => !locked.includes(name));
  }

  /** Opens the session on the newest snapshot. Returns false if no thread can take it. */
  open(): boolean {
    if (this.#isOver) return false;
    const events: SessionEvents = {
      stepped: (step) => this.#stepped(step),
      broken: (reason) => {
        this.#isBroken = true;
        this.abort(failure(reason, "FAILED"));
        this.#stepped({ type: "stopped" });
      },
    };
    this.#session = this.#parts.host.pool.openSession(events, this.#parts.database ?? undefined);
    return this.#session !== null;
  }

  /** Runs one request. `commitsOnce`: see `SessionRequest`. */
  async run(
    { endpoint, format, body, requestOptions }: StatementWork,
    batons: NextBatons,
    caller: ConnectionInfo,
    commitsOnce = false,
  ): Promise<Reply> {
    const { host } = this.#parts;
    const session = this.#session;
    // The server has ended the transaction before it could begin.
    if (session === null) return failedReply(this.#error ?? expired);
    const task = new EventTask(impatient(caller), (event) => this.#gone(event));
    if (!host.admit(task)) return this.#fail(failure("too many requests under way", "TRANSACTION_BUSY"));
    this.#task = task;
    this.#isMigration ||= summaryOf(format, body).changesSchema;
    this.#cancelIdle();
    if (this.#isClientNodeLost) {
      this.#isClientNodeLost = false;
      this.#watchLock(this.#lockMsLeft);
    }
    const rules = endpoint === "execute" || endpoint === "query" ? endpoint : "request";
    const request = { endpoint: rules, format, body, options: requestOptions.options, commitsOnce, ...batons } as const;
    const wasResting = this.#isWaking;
    this.#isWaking = false;
    const [hasLock, { isCapturing }] = [this.#hasLock, host];
    const order = { type: "run", request, cancelToken: task.cancelToken, hasLock, isCapturing } as const;
    let step = await this.#next(() => session.order(order, wasResting));
    while (isNeed(step)) {
      const next = await this.#answerTo(step, caller);
      step = await this.#next(() => session.order(next, true));
    }
    host.end(task);
    this.#task = null;
    if (this.#isCommitted && step.type === "stopped") {
      this.#close(null);
      return failedReply(answerLost);
    }
    const wasCommitted = this.#isCommitted;
    this.#isCommitted = false;
    if (step.type === "stopped" || this.#error !== null) return this.#fail(expired);
    if (step.type === "missing") {
      this.#close(null);
      return noSuchDatabase(this.#parts.database ?? "");
    }
    const unknown = this.#unknown;
    this.#unknown = null;
    if (step.type === "refused") {
      // The client can correct the request, and send it with the same baton.
      this.number--;
      this.#watchIdle();
      return failedReply(failure(step.message, "INVALID_BODY"));
    }
    if (step.isOpen) {
      this.#watchIdle();
      if (step.isNext === true) this.#leave(summaryOf(format, body).leavesOpen ?? "deferred");
    } else if (step.isResting === true) this.#leave(null);
    else this.#close(null);
    // The rest of the request was too much for an answer.
    if (step.reply.failed && (wasCommitted || unknown !== null)) return failedReply(unknown ?? answerLost);
    return step.reply;
  }

  /** Rolls back, and returns the reply with the first reason for that. */
  #fail(error: HranaError): Reply {
    this.abort(error);
    return failedReply(this.#error ?? expired);
  }

  /** Rolls back. Later requests get the error. */
  abort(error: HranaError): void {
    // After a COMMIT the rest of a request may read, or wait for the lock again.
    if (this.#isOver || this.#isCommitting || (this.#isCommitted && !this.#hasLock)) return;
    const reason = this.#unknown ?? error;
    this.#error = reason;
    if (this.#task !== null) this.#parts.host.cancelTokens.stop(this.#task.cancelToken);
    this.#lockRefused?.(reason);
    this.#close(reason);
  }

  /** Ends the transaction but not its stream, which has begun the next one in this mode, or rests. */
  #leave(next: TransactionMode | null): void {
    this.#cancelAge();
    this.#isMigration = false;
    this.isResting = next === null;
    if (this.isResting) {
      this.#release();
      this.#watchIdle();
    } else this.#cancelAge = this.#watchAge();
    this.#parts.left(next);
    this.hasCommitted = false;
  }

  #next(order: () => void): Promise<SessionStep> {
    if (this.#isOver || this.#isBroken) return Promise.resolve({ type: "stopped" });
    return new Promise((resolve) => {
      this.#stepped = (step) => {
        // The promise would keep the answer in memory until the next request.
        this.#stepped = ignoreStep;
        resolve(step);
      };
      order();
    });
  }

  async #commit({ body, attached = [] }: Extract<SessionStep, { type: "commit" }>): Promise<HranaError | null> {
    if (body === null || this.#isOver) {
      this.hasCommitted = !this.#isOver;
      return this.#error;
    }
    this.#isCommitting = true;
    const { host, database } = this.#parts;
    // Without the lock of the first database, a COMMIT waits like an ordinary write.
    const names = this.#hasLock ? [] : this.#unlocked(attached);
    const turn = this.#hasLock && database === null ? null : await host.writeLock.turn(names);
    const error = await this.#parts.commit(body);
    turn?.leave();
    this.#isCommitting = false;
    // A statement after the COMMIT commits by itself, and may fail.
    this.#isCommitted ||= error === null;
    this.hasCommitted ||= this.#isCommitted;
    if (error?.code === "OUTCOME_UNKNOWN") this.#unknown = error;
    return error;
  }

  /** Returns the order with which the session goes on after this step. */
  async #answerTo(step: SessionNeed, caller: ConnectionInfo): Promise<SessionOrder> {
    if (step.type === "commit") {
      const error = await this.#commit(step);
      // The rest of the request can only read.
      this.#release();
      return { type: "resume", error };
    }
    if (step.type === "lock") {
      const error = await this.acquireLock(step.waitMsMax, step.attached);
      const { isCapturing } = this.#parts.host;
      return error === null ? { type: "locked", isCapturing } : { type: "resume", error };
    }
    if (step.type === "outdated") this.#releaseNewest();
    else this.#release();
    return { type: "resume", error: step.type === "snapshot" ? await this.#parts.catchUp(caller) : changedError };
  }

  /** Shortens the lock, because the client's node has ended or can't be reached. Most such clients have ended with it. */
  clientNodeLost(): void {
    if (this.#lockedMs === null || this.isBusy || this.#isClientNodeLost) return;
    this.#isClientNodeLost = true;
    this.#watchLock(Math.min(this.#lockMsLeft, moveMsMax));
  }

  get #lockMsLeft(): number {
    const { host, limits } = this.#parts;
    return Math.max(0, (this.#lockedMs ?? 0) + limits.lockMsMax - host.nowMs());
  }

  /** Whether it may keep the lock beyond `lockMsMax`. Otherwise a long migration could never finish while others write. */
  get #isMigrating(): boolean {
    const { host, limits } = this.#parts;
    return this.#isMigration && (this.isBusy || host.nowMs() - this.#idleSinceMs < limits.lockMsMax);
  }

  #watchLock(ms: number): void {
    this.#cancelLock();
    this.#cancelLock = this.#parts.timers.after(ms, () => {
      const { writeLock, writerShares } = this.#parts.host;
      const names = this.#lockedNames;
      const mustYield = this.#isClientNodeLost
        ? writeLock.isWantedIn(names)
        : !this.#isMigrating && writeLock.preempts(names, writerShares);
      if (mustYield) this.abort(tookTooLong);
      else this.#watchLock(lockCheckMs);
    });
  }

  #watchNode(): void {
    this.#cancelNodeCheck = this.#parts.timers.after(lockCheckMs, () => {
      if (this.#parts.isNodeSilent()) this.clientNodeLost();
      this.#watchNode();
    });
  }

  #gone(event: TaskEvent): void {
    const reason = event.type === "lost" ? event.reason : "its client has disconnected";
    // After its COMMIT the request may still read, and `abort` leaves it alone.
    if (this.#isCommitted && this.#task !== null) this.#parts.host.cancelTokens.stop(this.#task.cancelToken);
    this.abort(failure(`transaction rolled back: ${reason}`, "SQLITE_BUSY"));
  }

  #releaseNewest(): void {
    if (this.#locks.length > 1) this.#locks.pop()?.turn?.leave();
    else this.#release();
  }

  #release(): void {
    this.#cancelLock();
    this.#cancelNodeCheck();
    const { host } = this.#parts;
    if (this.#lockedMs !== null)
      host.metrics.transactions.lock_duration_ms += Math.round(host.nowMs() - this.#lockedMs);
    this.#lockedMs = null;
    for (const { turn } of this.#locks.splice(0)) turn?.leave();
  }

  #close(error: HranaError | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#cancelIdle();
    this.#cancelAge();
    this.#session?.order({ type: "end" }, false);
    this.#release();
    this.#parts.closed(error);
    // The thread does not answer any more.
    if (error !== null) this.#stepped({ type: "stopped" });
  }
}

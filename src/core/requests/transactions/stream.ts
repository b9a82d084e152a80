/**
 * One client's stream, which runs its requests one at a time. `transactions.ts` explains how it relates to its transactions and its session.
 *
 * Each request leads from `idle` through `running`, and perhaps `committing` and back, to `idle` or `over`. If it ends the transaction but
 * leaves temporary objects, the stream is `resting`, and then `waking` until the next request can run.
 *
 * The server can abort a stream at any time, except where it would have to report a rollback of something that is or may be committed.
 */
import { present, protocolTexts, type Term } from "../../base/mod.ts";
import type { TransactionLimits } from "../../config/mod.ts";
import type { ConnectionInfo, Timers } from "../../ports/mod.ts";
import type { ActivityState, Caller, EndOutcome, Reply } from "../../service/mod.ts";
import type { DirectResult, DirectStatement } from "../../sql/executor/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import {
  bodyHead,
  bodySummary,
  type RequestSummary,
  type StreamPlace,
  sessionBaton,
  type TransactionTerms,
} from "../../sql/request/mod.ts";
import { changedError, type Failure, failedReply } from "../../sql/results/mod.ts";
import type { TransactionMode } from "../../sql/words/mod.ts";
import type { SessionCommand, SessionStep } from "../../storage/work/mod.ts";
import {
  type Activity,
  correlationIdOf,
  EventTask,
  endedTransaction,
  hasEnded,
  type IndexOutcome,
  impatient,
  isCommitting,
  type RequestContext,
  type StatementWork,
  type TaskEvent,
  type TrackedActivity,
} from "../local/mod.ts";
import {
  afterCommit,
  endOfRequest,
  isCommitted,
  type LastStep,
  noCommit,
  type RequestCommit,
  type RequestEnd,
  unknownOf,
} from "./request-end.ts";
import { Session } from "./session.ts";
import type { StreamOwner } from "./stream-owner.ts";
import { StreamTimers } from "./stream-timers.ts";
import { type Listing, Transaction } from "./transaction.ts";
import { type CommitRunner, commitChanges } from "./transaction-commit.ts";
import { expired, failure, objectsLost, revoked, tookTooLong } from "./transaction-errors.ts";
import { TransactionLock } from "./transaction-lock.ts";

const tooManyRequests = failure("too many requests in progress", "TRANSACTION_BUSY");

/** Steps at which the session pauses and needs something from the main thread. */
const needs = ["commit", "lock", "outdated", "snapshot"] as const;
type SessionNeed = Exclude<SessionStep, LastStep>;
type CommitNeed = SessionNeed & { type: "commit" };

const isNeed = (step: SessionStep): step is SessionNeed => needs.some((type) => type === step.type);

export interface StreamRequest {
  readonly work: StatementWork;
  readonly caller: Caller;
  readonly summary: RequestSummary;
  readonly place: StreamPlace;
  readonly terms: TransactionTerms;
  /** See `SessionOptions`. */
  readonly commitsOnce: boolean;
}

interface RunningRequest {
  readonly request: StreamRequest;
  readonly task: EventTask;
  commit: RequestCommit;
}

type Phase =
  /** Before the first request, or between two requests of a transaction. */
  | { readonly type: "idle" }
  | { readonly type: "running"; readonly running: RunningRequest }
  /** The engine has the COMMIT, so the stream can't be aborted until the outcome is known. */
  | { readonly type: "committing"; readonly running: RunningRequest }
  /** Between transactions, while the session only keeps temporary objects. */
  | { readonly type: "resting" }
  /** A request has arrived for the resting stream, and waits for the latest snapshot. */
  | { readonly type: "waking" }
  /** The stream has ended in `lastState`. `error` is what later requests get, or null if the client has ended it. */
  | { readonly type: "over"; readonly error: Failure | null; readonly lastState: ActivityState };

const idle: Phase = { type: "idle" };

/** What the list of activity shows of a request. Its body is only the beginning. */
type ShownRequest = Pick<StatementWork, "kind" | "body" | "requestOptions" | "isForwarded">;

function shownOf({ kind, body, requestOptions, isForwarded = false }: StatementWork): ShownRequest {
  return { kind, body: bodyHead(kind, body), requestOptions, isForwarded };
}

export interface StreamOperations extends CommitRunner {
  /** Calls `end` when a token is withdrawn or expires, until the returned function is called. */
  readonly revocations: { watch(authorization: string | null, end: () => void): () => void };
  readIndex(requester: null, caller: ConnectionInfo): Promise<IndexOutcome>;
}

/** What all streams of a node share. */
export interface StreamParts {
  readonly host: RequestContext;
  readonly operations: StreamOperations;
  readonly timers: Pick<Timers, "after">;
  readonly limits: TransactionLimits;
  newId(): string;
  newListing(): Listing;
  /** Whether the node at this address has not responded for an election timeout. */
  isSilent(address: string): boolean;
  /** Called when a transaction has ended, and the stream lives on under the ID of its next one. */
  renamed(stream: Stream, oldId: string): void;
  /** Called when the stream ends. `error` is set if the server aborted it. */
  closed(stream: Stream, error: Failure | null): void;
}

export class Stream {
  readonly owner: StreamOwner;
  /** The stream ends with this term, but a COMMIT already in the engine continues. */
  readonly term: Term;
  readonly #parts: StreamParts;
  readonly #session: Session;
  readonly #lock: TransactionLock;
  readonly #timers: StreamTimers;
  #phase = idle;
  #transaction: Transaction;
  #listing: Listing;
  /** The ID of the next transaction. A request's batons contain it, so it is chosen before the request runs. */
  #nextId: string | null = null;
  /** The address that the last request came from: the client's, or the forwarding node's. */
  #origin: string;
  #shown: ShownRequest;
  /** The baton with which the last request came, or "" for the first one. */
  #lastBaton = "";
  /** The credentials of the last request, because a client may renew its token during a transaction. */
  #watched: { readonly authorization: string | null; readonly stop: () => void } | null = null;
  /** True once rqlite-style requests have used the stream, which then ends with its transaction. */
  #isOfOwnApi = false;

  constructor(parts: StreamParts, owner: StreamOwner, { work, caller, terms }: StreamRequest) {
    const { host, timers, limits } = parts;
    const { database } = owner;
    const isEmbedded = caller.isEmbedded === true;
    this.#parts = parts;
    this.owner = owner;
    this.term = host.cluster.term;
    this.#origin = caller.remoteAddress;
    this.#shown = shownOf(work);
    this.#session = new Session({
      connect: (events) => host.pool.openSession(events, database ?? undefined, isEmbedded),
      broken: (reason) => this.abort(failure(reason, "FAILED")),
    });
    this.#lock = new TransactionLock(
      { host, timers, limits, database, isNodeSilent: () => parts.isSilent(this.#origin) },
      { isBusy: () => this.isBusy, isMigrating: () => this.#isMigrating, preempted: () => this.abort(tookTooLong) },
    );
    this.#timers = new StreamTimers(parts, this);
    this.#transaction = new Transaction(parts.newId(), host.node.commitIndex, host.metrics.transactions);
    this.#transaction.countBegin(terms.mode);
    this.#listing = parts.newListing();
    this.#timers.transactionBegan();
    this.#watchToken(caller);
  }

  // Its state

  get transaction(): Transaction {
    return this.#transaction;
  }

  get origin(): string {
    return this.#origin;
  }

  get lastBaton(): string {
    return this.#lastBaton;
  }

  /** The reason why the server ended the stream, or null. */
  get error(): Failure | null {
    return this.#phase.type === "over" ? this.#phase.error : null;
  }

  get isBusy(): boolean {
    return this.#running !== null || this.#phase.type === "waking";
  }

  get isResting(): boolean {
    return this.#phase.type === "resting";
  }

  get isOver(): boolean {
    return this.#phase.type === "over";
  }

  /** Returns whether the stream holds or waits for the lock of a named database. */
  locks(name: string): boolean {
    return this.#lock.names.includes(name);
  }

  activity(): TrackedActivity {
    const state = this.#state;
    const origin = this.#origin;
    const shown = this.#shown;
    const activity: Activity = {
      state,
      holdsLock: this.#lock.isHeld,
      database: this.owner.database,
      user: this.owner.user,
      caller: { remoteAddress: origin },
      sql: (schema) => bodySummary(shown.kind.format, shown.body, schema),
      correlationId: () =>
        shown.isForwarded && state !== "idle in transaction"
          ? correlationIdOf(origin, shown.requestOptions.options, shown.body, null)
          : null,
      end: () => this.#endForAdministrator(),
    };
    return { ...this.#listing, activity };
  }

  get #state(): ActivityState {
    if (this.#phase.type === "over") return this.#phase.lastState;
    if (this.#phase.type === "committing") return "committing";
    if (this.#lock.isWaiting || !this.#session.wasOpened) return "waiting";
    return this.isBusy ? "in transaction" : "idle in transaction";
  }

  get #running(): RunningRequest | null {
    const phase = this.#phase;
    return phase.type === "running" || phase.type === "committing" ? phase.running : null;
  }

  get #isMigrating(): boolean {
    return this.#transaction.isMigration && (this.isBusy || this.#timers.idleMs < this.#parts.limits.lockMsMax);
  }

  /** A stream that is over stays so, although its last request may still be unwinding. */
  #enter(phase: Phase): void {
    if (!this.isOver) this.#phase = phase;
  }

  // Its requests

  /** Waits up to `waitMsMax` for the exclusive write lock. Returns the error, or null. */
  acquireLock(waitMsMax?: number, attached?: readonly string[]): Promise<Failure | null> {
    return this.isOver ? Promise.resolve(this.error ?? expired) : this.#lock.acquire("writing", waitMsMax, attached);
  }

  /** Opens the session on the newest snapshot, before the first request runs. Returns false if no thread can take it. */
  openSession(): boolean {
    return this.#session.open();
  }

  /** Runs a request that has come with the stream's current baton. */
  resume(baton: string, request: StreamRequest): Promise<Reply> {
    this.#lastBaton = baton;
    this.#origin = request.caller.remoteAddress;
    this.#shown = shownOf(request.work);
    this.#watchToken(request.caller);
    return request.place === "waking" ? this.#wake(request) : this.run(request);
  }

  #watchToken({ authorization }: Caller): void {
    if (this.#watched?.authorization === authorization) return;
    this.#watched?.stop();
    const stop = this.#parts.operations.revocations.watch(authorization, () => this.abort(revoked));
    this.#watched = { authorization, stop };
  }

  /** Waits for a ReadIndex first, so that the request sees all earlier commits. */
  async #wake(request: StreamRequest): Promise<Reply> {
    this.#enter({ type: "waking" });
    this.#timers.transactionBegan();
    this.#listing = this.#parts.newListing();
    this.#transaction.countBegin(request.terms.mode);
    const end = await this.#parts.operations.readIndex(null, request.caller);
    if (end.type !== "index") this.abort(objectsLost);
    return this.run(request);
  }

  async run(request: StreamRequest): Promise<Reply> {
    const { host } = this.#parts;
    const { work, place, terms } = request;
    // The server aborted the stream before its session was opened.
    if (!this.#session.wasOpened) return failedReply(this.error ?? expired);
    const task = new EventTask(impatient(request.caller), (event) => this.#gone(event));
    if (!host.admit(task)) {
      this.abort(tooManyRequests);
      return failedReply(this.error ?? expired);
    }
    const running: RunningRequest = { request, task, commit: noCommit };
    this.#enter({ type: "running", running });
    if (terms.lock === "as-precaution" && !this.#lock.isRequested && !this.isOver) await this.#takePrecaution(place);
    this.#noteRequest(request);
    let step = await this.#session.step(this.#runCommand(running), place === "waking" ? "newest" : "pinned");
    while (isNeed(step)) step = await this.#session.step(await this.#answerTo(step, running), "newest");
    host.end(task);
    this.#enter(idle);
    const end = endOfRequest({
      step,
      commit: running.commit,
      abortedBy: this.error,
      isOfOwnApi: work.kind.isContinuation,
      leavesOpen: terms.mode,
      database: this.owner.database,
    });
    this.#follow(end, place);
    return end.reply;
  }

  /** Runs a statement of the embedding application, whose baton stays valid. Returns null if it must be sent as a request. */
  runDirect(statement: DirectStatement): DirectResult | null {
    if (this.isBusy) return null;
    this.#timers.requestEnded();
    return this.#session.runDirect(statement);
  }

  async #takePrecaution(place: StreamPlace): Promise<void> {
    // After a timeout the transaction begins without the lock, which is enough for reading.
    await this.#lock.acquire("precaution");
    // The snapshot must not be older than the lock. A resting session moves on by itself.
    if (place === "first" && !this.#session.open()) this.abort(expired);
  }

  #noteRequest({ work, summary }: StreamRequest): void {
    if (this.#lock.isRequested) this.#parts.host.cancelTokens.discount();
    const mayChangeSchema = !work.kind.isReadOnly && this.owner.tableRules === undefined;
    this.#transaction.isMigration ||= summary.changesSchema && mayChangeSchema;
    this.#transaction.requestNumber++;
    this.#isOfOwnApi ||= work.kind.isContinuation;
    this.#lock.clientSeen();
  }

  /** The session writes the response, so it gets a baton for each way in which the request can end. */
  #runCommand({ request: { work, terms, commitsOnce }, task }: RunningRequest): SessionCommand {
    const { host, newId } = this.#parts;
    const { body, requestOptions } = work;
    // The rules of a load don't apply inside a transaction.
    const kind = work.kind.isLoad ? kinds.request.transaction : work.kind;
    const { id, requestNumber, since } = this.#transaction;
    this.#nextId ??= newId();
    const nextId = this.#nextId;
    const nextSince = host.node.commitIndex;
    return {
      type: "run",
      request: {
        kind,
        body,
        options: requestOptions.options,
        baton: sessionBaton({ state: "open", id, number: requestNumber, since }),
        nextBaton: sessionBaton({ state: "open", id: nextId, number: 0, since: nextSince }),
        restingBaton: this.#isOfOwnApi
          ? undefined
          : sessionBaton({ state: "resting", id: nextId, number: 0, since: nextSince }),
        commitsOnce,
        mayMove: requestOptions.mayMove === true,
        modes: terms.overrides,
      },
      requestId: task.id,
      cancelToken: task.cancelToken,
      hasLock: this.#lock.allowsWriting,
      isCapturing: host.isCapturing,
    };
  }

  /** Does what the paused session needs, and returns the command that resumes it. */
  async #answerTo(step: SessionNeed, running: RunningRequest): Promise<SessionCommand> {
    const { host } = this.#parts;
    switch (step.type) {
      case "commit": {
        const error = await this.#commit(step, running);
        const failedAs = error?.code === "OUTCOME_UNKNOWN" ? "unknown" : "undone";
        host.statementLog?.settled(running.task, error === null ? "ok" : failedAs);
        // The rest of the request can only read.
        this.#lock.release();
        return { type: "resume", error };
      }
      case "lock": {
        const error = await this.acquireLock(step.waitMsMax, step.attached);
        return error === null ? { type: "locked", isCapturing: host.isCapturing } : { type: "resume", error };
      }
      case "outdated":
        this.#lock.releaseNewest();
        return { type: "resume", error: changedError };
      case "snapshot":
        this.#lock.release();
        return { type: "resume", error: await this.#catchUp(running.request.caller) };
    }
  }

  /** Waits until this node can read everything committed before the call. Returns the error, or null. */
  async #catchUp(caller: ConnectionInfo): Promise<Failure | null> {
    const end = await this.#parts.operations.readIndex(null, caller);
    return end.type === "index" ? null : failure(end.type === "refused" ? end.reason : "not leader", "SQLITE_BUSY");
  }

  async #commit({ body, attached = [] }: CommitNeed, running: RunningRequest): Promise<Failure | null> {
    if (this.isOver) return this.error;
    const transaction = this.#transaction;
    if (body === null) {
      transaction.fate = "committed";
      return null;
    }
    const { host, operations: runner } = this.#parts;
    const { term } = this;
    const { database } = this.owner;
    const origin = running.request.work;
    this.#enter({ type: "committing", running });
    const error = await commitChanges(
      { host, runner, transaction, lock: this.#lock, term, database, attached, origin },
      body,
    );
    this.#enter({ type: "running", running });
    running.commit = afterCommit(running.commit, error);
    return error;
  }

  /** Takes the stream to where its request has left it. */
  #follow(end: RequestEnd, place: StreamPlace): void {
    if ("loss" in end) this.#transaction.reported(end.loss);
    switch (end.type) {
      case "aborted":
        this.#close(end.error);
        return;
      case "closed":
        this.#close(end.loss);
        return;
      case "refused":
        this.#transaction.requestNumber--;
        this.#timers.requestEnded();
        return;
      case "open":
        this.#timers.requestEnded();
        // A lost transaction only refuses statements, so it needs no lock.
        if (end.loss !== null) this.#lock.release();
        return;
      case "left":
        this.#timers.transactionEnded();
        this.#timers.requestEnded();
        if (end.next === null) this.#enter({ type: "resting" });
        else this.#timers.transactionBegan();
        this.#replaceTransaction(end.next, place);
        this.#transaction.reported(end.loss);
        if (end.next === null || end.loss !== null) this.#lock.release();
        return;
    }
  }

  /** The next transaction, which has begun in `mode` unless that is null, gets a new ID because the log may have an entry under the old one. */
  #replaceTransaction(mode: TransactionMode | null, place: StreamPlace): void {
    const { host, newListing, renamed } = this.#parts;
    const ended = this.#transaction;
    const id = present(this.#nextId, "a request has run");
    const next = new Transaction(id, host.node.commitIndex, host.metrics.transactions);
    // A request that found no transaction open has been counted for the one that it leaves open.
    if (mode !== null && place !== "later") next.countInsteadOf(ended);
    else {
      ended.countEnd(null);
      next.countBegin(mode);
    }
    this.#transaction = next;
    this.#nextId = null;
    this.#listing = newListing();
    renamed(this, ended.id);
  }

  // Its end

  /** See `TransactionLock`. */
  clientNodeLost(): void {
    this.#lock.clientNodeLost();
  }

  /** Rolls back. Later requests get the error. */
  abort(error: Failure): void {
    if (this.isOver || this.#phase.type === "committing") return;
    const running = this.#running;
    const commit = running?.commit ?? noCommit;
    // After a COMMIT the rest of the request may still read, and can be aborted only if it wants the lock again.
    if (isCommitted(commit) && !this.#lock.isRequested) return;
    const reason = unknownOf(commit) ?? error;
    if (running !== null) this.#parts.host.cancelTokens.stop(running.task.cancelToken);
    this.#lock.stopWaiting(reason);
    this.#close(reason);
  }

  #endForAdministrator(): EndOutcome {
    if (this.#phase.type === "committing") return isCommitting;
    const commit = this.#running?.commit ?? noCommit;
    this.#interrupt(endedTransaction);
    switch (commit.type) {
      case "none":
        return hasEnded;
      case "done":
        return { type: "conflict", reason: "it had already committed, so only the rest of its request was stopped" };
      case "unknown":
      case "partly done":
        return { type: "unknown", reason: commit.error.message };
    }
  }

  #gone(event: TaskEvent): void {
    const reason = event.type === "lost" ? event.reason : protocolTexts.disconnected;
    this.#interrupt(failure(`${protocolTexts.rolledBack}${reason}`, "SQLITE_BUSY"));
  }

  #interrupt(error: Failure): void {
    const running = this.#running;
    // After a COMMIT the request may still be reading, and `abort` doesn't cancel that.
    if (running !== null && isCommitted(running.commit)) this.#parts.host.cancelTokens.stop(running.task.cancelToken);
    this.abort(error);
  }

  #close(error: Failure | null): void {
    if (this.isOver) return;
    this.#enter({ type: "over", error, lastState: this.#state });
    this.#timers.stop();
    this.#session.end();
    this.#lock.release();
    this.#watched?.stop();
    this.#transaction.countEnd(error);
    this.#parts.closed(this, error);
  }
}

/**
 * The state that clients keep on the leader between their requests. It has three parts:
 *
 * - A **stream** (`stream.ts`) is one client's sequence of requests, which batons chain together (`sql/request/baton.ts`). It is here only
 *   while it has an open transaction or temporary objects. Otherwise its baton carries all its state, and its requests are ordinary ones.
 * - A **transaction** (`transaction.ts`) is one unit of work on a stream, which has one at a time. Its random ID is in the batons, so it
 *   finds the stream, and it is logged with the commit, so that a later leader can tell the outcome (`ended-transactions.ts`).
 * - A **session** (`session.ts`) is the SQLite connection on which a stream's statements run. It outlives a transaction if the stream does,
 *   and pauses whenever it needs the write lock, a commit or a newer snapshot from the main thread.
 *
 * None of this is replicated, so all streams end with the leader's term. This file admits streams, and finds the one that a baton continues.
 */
import { andThen, mayTakeMore, type NodeId, protocolTexts } from "../../base/mod.ts";
import type { TransactionLimits } from "../../config/mod.ts";
import { memberOf } from "../../consensus/raft/mod.ts";
import { type RuntimePorts, randomHex } from "../../ports/mod.ts";
import type { Caller } from "../../service/mod.ts";
import { bodyAfterRollback, type DirectResult, type DirectStatement } from "../../sql/executor/mod.ts";
import {
  parseSessionBaton,
  type RequestSummary,
  summaryOf,
  termsOf,
  transactionIdBytes,
  transactionIdIn,
} from "../../sql/request/mod.ts";
import { errorReply, type Failure, failedReply, failureOfText, unknownOutcome } from "../../sql/results/mod.ts";
import {
  endedTransaction,
  type LocalReply,
  leadsIn,
  mayArriveAgain,
  mayCommit,
  type NotLeader,
  notKept,
  type RequestContext,
  type SessionRunner,
  type StatementWork,
  type TrackedActivity,
} from "../local/mod.ts";
import { Drains } from "./drains.ts";
import { type Continuation, EndedTransactions } from "./ended-transactions.ts";
import { copyOf, ReplyCache } from "./reply-cache.ts";
import { Stream, type StreamOperations, type StreamParts, type StreamRequest } from "./stream.ts";
import { keyOf, ownerOf, refusalOf, type StreamOwner } from "./stream-owner.ts";
import { expired, failure, leaderChanged, objectsLost, revoked } from "./transaction-errors.ts";

const tooMany = failure("too many transactions are open", "TRANSACTION_BUSY");
const tooManyInOne = failure("too many transactions are open in this database", "TRANSACTION_BUSY");
const usedBaton = failure("this baton was used before", "INVALID_REQUEST");
const unknownBaton = failure("unknown baton", "INVALID_REQUEST");
const notLeader: NotLeader = { type: "not-leader", isRead: false };

export interface TransactionOperations extends StreamOperations {
  /** Returns the name of a client's user, or null. */
  userOf(caller: Caller): string | null | Promise<string | null>;
  /** Called when a transaction was rolled back because it took too long. */
  timedOut(tracked: TrackedActivity): void;
}

/** A request whose sender is known. */
interface Arrival extends Pick<StreamRequest, "work" | "caller" | "summary"> {
  readonly sender: StreamOwner;
}

type Placing = Pick<StreamRequest, "place" | "commitsOnce">;

export class Transactions implements SessionRunner {
  readonly #host: RequestContext;
  readonly #operations: TransactionOperations;
  readonly #limits: TransactionLimits;
  readonly #streamParts: StreamParts;
  /** By the ID of their current transaction. */
  readonly #streams = new Map<string, Stream>();
  readonly #answers = new ReplyCache();
  readonly #ended: EndedTransactions;
  readonly #drains: Drains;
  #listings = 0;

  constructor(
    host: RequestContext,
    operations: TransactionOperations,
    { timers, entropy }: Pick<RuntimePorts, "timers" | "entropy">,
    limits: TransactionLimits,
  ) {
    this.#host = host;
    this.#operations = operations;
    this.#limits = limits;
    this.#ended = new EndedTransactions(host);
    this.#drains = new Drains(host.writeLock, timers, () => this.#streams.values().every(({ isResting }) => isResting));
    this.#streamParts = {
      host,
      operations,
      timers,
      limits,
      newId: () => randomHex(entropy, transactionIdBytes),
      newListing: () => ({ name: `t${++this.#listings}`, sinceMs: host.nowMs() }),
      isSilent: (address) => this.#isSilent(address),
      renamed: (stream, oldId) => {
        this.#streams.delete(oldId);
        this.#streams.set(stream.transaction.id, stream);
      },
      closed: (stream, error) => this.#closed(stream, error),
    };
    host.cluster.watch(() => {
      const { role, term } = host.cluster;
      if (role === "leader") return this.#ended.leads(term);
      // The next leader may reply differently, so the cached replies are stale.
      this.#answers.clear();
      this.#abortAll();
    });
  }

  // Requests

  run(work: StatementWork, summary: RequestSummary, caller: Caller): LocalReply | Promise<LocalReply> {
    const { baton } = summary;
    return andThen(this.#operations.userOf(caller), (user) => {
      const arrival: Arrival = { work, caller, summary, sender: ownerOf(work, user) };
      if (baton !== null) return this.#continue(baton, arrival);
      return this.#begin(arrival, { place: "first", commitsOnce: mayArriveAgain(work, summary) });
    });
  }

  /** See `Stream.runDirect`. */
  runDirect(baton: string, statement: DirectStatement): DirectResult | null {
    return this.#streamOf(transactionIdIn(baton))?.runDirect(statement) ?? null;
  }

  /** Returns no stream of an earlier term, because another leader may already have told its client that the transaction is lost. */
  #streamOf(id: string): Stream | undefined {
    const stream = this.#streams.get(id);
    return stream !== undefined && leadsIn(this.#host, stream.term) ? stream : undefined;
  }

  #requestOf({ work, caller, summary }: Arrival, { place, commitsOnce }: Placing): StreamRequest {
    const terms = termsOf(summary, { place, mayWrite: !work.kind.isReadOnly }, this.#limits);
    return { work, caller, summary, place, terms, commitsOnce };
  }

  /** Opens a stream, and runs its first request. */
  async #begin(arrival: Arrival, placing: Placing): Promise<LocalReply> {
    if (this.#drains.isDraining) return this.#postponed();
    const crowding = this.#crowdingOf(arrival.sender.database);
    if (crowding !== null) return failedReply(crowding);
    const request = this.#requestOf(arrival, placing);
    const stream = new Stream(this.#streamParts, arrival.sender, request);
    this.#streams.set(stream.transaction.id, stream);
    this.#host.metrics.transactions.open++;
    const refusal = await this.#prepare(stream, request);
    if (refusal !== null) return refusal;
    const reply = await stream.run(request);
    // A client that disconnected while waiting for the lock never gets the baton, so nobody could continue the transaction.
    if (request.caller.isClosed(true)) stream.abort(expired);
    const isUndone = stream.error === leaderChanged && !leadsIn(this.#host, stream.term);
    // No keyword shows that a write after a failed `INSERT OR ROLLBACK` commits.
    const mayHaveCommitted = mayCommit(request.summary) || stream.transaction.fate === "committed";
    return isUndone && !mayHaveCommitted ? this.#postponed() : reply;
  }

  /** Takes the lock if the terms say so, and opens the session on a snapshot with all earlier commits. Returns the refusal, or null. */
  async #prepare(stream: Stream, { terms, caller }: StreamRequest): Promise<LocalReply | null> {
    const lockError = terms.lock === "in-advance" ? await stream.acquireLock() : null;
    if (lockError !== null || this.#drains.isDraining) {
      stream.abort(lockError ?? leaderChanged);
      return lockError === null || lockError === leaderChanged ? this.#postponed() : failedReply(lockError);
    }
    // Otherwise an application's first transaction, which is often a long import, would run in a reader thread.
    if (caller.isEmbedded === true) await this.#host.shortReads.load();
    const end = await this.#operations.readIndex(null, caller);
    if (stream.error === endedTransaction) return failedReply(endedTransaction);
    if (end.type !== "index") {
      stream.abort(leaderChanged);
      return end.type === "not-leader" ? notLeader : errorReply(failureOfText(end.reason));
    }
    if (stream.error === leaderChanged) return this.#postponed();
    if (!stream.openSession()) stream.abort(leaderChanged);
    return null;
  }

  /** Waits for the drains, then refuses a first request that had no effect, so that its node retries it on the current leader. */
  async #postponed(): Promise<NotLeader> {
    await this.#drains.finished();
    return notLeader;
  }

  /** Returns why a database can't have another stream, or null. A named one's streams count double, so it can take a third of the slots. */
  #crowdingOf(database: string | null): Failure | null {
    const free = this.#limits.openMax - this.#streams.size;
    if (free <= 0) return tooMany;
    if (database === null) return null;
    let own = 0;
    for (const { owner } of this.#streams.values()) if (owner.database === database) own++;
    return mayTakeMore(2 * own, free) ? null : tooManyInOne;
  }

  /** Runs a request that has a baton, unless it has run before. */
  async #continue(baton: string, arrival: Arrival): Promise<LocalReply> {
    const { work, sender } = arrival;
    const parts = parseSessionBaton(baton);
    if (parts === null) return failedReply(unknownBaton);
    const continuation: Continuation = { baton, parts, work };
    const senderKey = keyOf(sender);
    const answer = this.#answers.find(baton, senderKey, work.body);
    if (answer !== null && answer !== "too long") return this.#ended.deliver(continuation, await answer);
    const stream = this.#streamOf(parts.id);
    if (stream === undefined) return this.#continueEnded(continuation, arrival);
    const refusal = refusalOf(stream.owner, sender);
    if (refusal !== null) return failedReply(refusal);
    if (stream.isBusy || stream.transaction.requestNumber !== parts.number)
      return failedReply(answer === null ? usedBaton : notKept);
    this.#answers.forget(stream.lastBaton);
    const request = this.#requestOf(arrival, { place: stream.isResting ? "waking" : "later", commitsOnce: false });
    const reply = stream.resume(baton, request);
    this.#answers.keep(baton, senderKey, work.body, reply);
    // The stream may have ended before its first step.
    if (stream.isOver) this.#answers.end(baton);
    return this.#ended.deliver(continuation, copyOf(await reply));
  }

  async #continueEnded(continuation: Continuation, arrival: Arrival): Promise<LocalReply> {
    const rollback = this.#ended.rollbackOf(continuation.parts.id);
    if (rollback !== undefined) {
      const begun = rollback.isReported ? this.#beginOnNewStream(continuation.baton, arrival) : null;
      return begun ?? this.#ended.deliver(continuation, failedReply(rollback.error));
    }
    const end = await this.#operations.readIndex(null, arrival.caller);
    if (end.type === "not-leader") return notLeader;
    return end.type === "refused" ? errorReply(unknownOutcome(end.reason)) : this.#ended.findOutcome(continuation);
  }

  /** Lets a client whose transaction was rolled back begin another. Returns null if the request does anything else. */
  #beginOnNewStream(baton: string, { work, caller, sender }: Arrival): Promise<LocalReply> | null {
    const body = bodyAfterRollback(baton, work);
    const summary = body && summaryOf(work.kind.format, body);
    if (body === null || summary === null || summary.baton !== null || mayCommit(summary)) return null;
    // A request with a baton may be sent again, so it must not commit in ways that its keywords don't show either.
    const retryable = { ...work, body, requestOptions: { ...work.requestOptions, mayMove: false } };
    return this.#begin({ work: retryable, caller, summary, sender }, { place: "first", commitsOnce: true });
  }

  #closed(stream: Stream, error: Failure | null): void {
    this.#streams.delete(stream.transaction.id);
    this.#answers.end(stream.lastBaton);
    this.#host.metrics.transactions.open--;
    if (error?.code === "TRANSACTION_TIMEOUT") this.#operations.timedOut(stream.activity());
    this.#drains.streamClosed();
    if (error !== null) this.#ended.aborted(stream.transaction, error);
  }

  // What concerns several streams

  activities(): readonly TrackedActivity[] {
    return [...this.#streams.values()].filter(({ isResting }) => !isResting).map((stream) => stream.activity());
  }

  drain<T>(action: () => T | Promise<T>, limitMs?: number): Promise<T> {
    return this.#drains.run(action, limitMs);
  }

  /** For shutdown: drains the transactions, and rolls back those still open afterwards. */
  end(limitMs?: number): Promise<void> {
    return this.drain(() => this.#abortAll(), limitMs);
  }

  #abortAll(): void {
    for (const stream of [...this.#streams.values()]) stream.abort(stream.isResting ? objectsLost : leaderChanged);
  }

  /** Rolls back the transactions that lock a dropped or renamed database, so that they don't block the next one with that name. */
  vacated(name: string): void {
    const error = failure(`${protocolTexts.rolledBack}database ${name} was dropped or renamed`, "SQLITE_BUSY");
    for (const stream of [...this.#streams.values()]) if (stream.locks(name)) stream.abort(error);
  }

  /** Rolls back a token's transactions ahead of its withdrawal, which is a write and would have to wait for their lock. */
  withdrawing(name: string): void {
    for (const stream of [...this.#streams.values()]) if (stream.owner.user === name) stream.abort(revoked);
  }

  /** Called when a member's process has died. See `NetworkEvents`. */
  memberStopped(id: NodeId): void {
    const address = memberOf(this.#host.cluster.configuration, id)?.address;
    for (const stream of this.#streams.values()) if (stream.origin === address) stream.clientNodeLost();
  }

  #isSilent(address: string): boolean {
    const { cluster, node } = this.#host;
    const member = cluster.configuration.members.find((one) => one.address === address);
    return member !== undefined && node.raftStatus.peers.some(({ id, isSilent }) => id === member.id && isSilent);
  }
}

import { andThen, type LogIndex, logIndex, mayTakeMore, type NodeId, type Term } from "../../base/mod.ts";
import type { TransactionLimits } from "../../config/mod.ts";
import { memberOf } from "../../consensus/raft/mod.ts";
import { type ConnectionInfo, type RuntimePorts, randomHex } from "../../ports/mod.ts";
import type { Caller } from "../../service/mod.ts";
import { committedResponse } from "../../sql/executor/mod.ts";
import { isResting, lostStream, type RequestSummary } from "../../sql/request/mod.ts";
import { failedReply, type HranaError, plainOptions } from "../../sql/results/mod.ts";
import type { TransactionMode } from "../../sql/words/mod.ts";
import { answerLost, expired, failure, notKept, OpenTransaction } from "./open-transaction.ts";
import { type LocalReply, type NotLeader, unknownReply } from "./refusal-reply.ts";
import { copyOf, RepeatedAnswers } from "./repeated-answers.ts";
import { leadsIn, type RequestContext } from "./request-context.ts";
import type { StatementWork } from "./request-routing.ts";
import { internalOptions, mayArriveAgain, ownCaller, summaryOfWork } from "./request-routing.ts";
import type { IndexEnd } from "./task-ends.ts";

/** Errors that are remembered for clients whose transaction the server has ended. */
const endedMax = 1_000;
const idBytes = 16;
/** Longest time for the transaction that may write, once this node has to stop or another one shall lead. */
const writerMsMax = 5_000;
/** Further time for all other transactions. */
const othersMsMax = 500;

const tooMany = failure("too many transactions are open", "TRANSACTION_BUSY");
const tooManyInOne = failure("too many transactions are open in this database", "TRANSACTION_BUSY");
const usedBaton = failure("this baton was used before", "INVALID_REQUEST");
const leaderChanged = failure(lostStream("1."), "SQLITE_BUSY");
const notBegun: NotLeader = { type: "not-leader", isRead: false };
const objectsLost = failure(lostStream("2."), "SQLITE_BUSY");
const partlyLost = failure("the request was carried out, at least in part, but its answer is lost", "ANSWER_LOST");
const notYours = failure("another user has begun this transaction", "SQLITE_AUTH");
const elsewhere = failure(
  "this transaction belongs to another database: name the same one in each of its requests",
  "SQLITE_AUTH",
);
const unknownOutcome = failure("nobody knows whether this transaction was committed", "OUTCOME_UNKNOWN");

/** Returns the key that the log keeps with the transaction's entry. A request may have several, one after the other. */
const keyOf = (id: string, place = 0): bigint =>
  BigInt.asUintN(64, BigInt(`0x${id.slice(0, 16)}`) + BigInt(place)) || 1n;

/** Returns a text that is equal for requests that reach the same databases. */
const reachOf = ({ requestOptions: { options } }: StatementWork): string =>
  options.database === undefined ? "" : `${options.database}${options.isConfined === true ? "" : "+"}`;

/** Returns the name of a client's user, or null. */
export type FindUser = (caller: Caller) => string | null | Promise<string | null>;

/** The operations of this node that transactions use. */
export interface TransactionOperations {
  readonly userOf: FindUser;
  statements(work: StatementWork, caller: Caller): LocalReply | Promise<LocalReply>;
  readIndex(requester: null, caller: ConnectionInfo): Promise<IndexEnd>;
}

function endOf(error: HranaError | null, hasCommitted: boolean) {
  if (error === null) return hasCommitted ? "committed" : "rolled_back";
  return error.code === "TRANSACTION_TIMEOUT" || error.code === "STREAM_EXPIRED" ? "timed_out" : "broken_off";
}

/** A client's stream. Each of its transactions has another ID, by which batons and the log name it. */
interface OpenStream {
  readonly transaction: OpenTransaction;
  /** The stream ends with this term. A COMMIT that the engine has goes on. */
  readonly term: Term;
  /** Null: the first database. */
  readonly database: string | null;
  /** See `reachOf`. */
  readonly reach: string;
  id: string;
  /** Address from which its last request has come: a client's, or that of the node that has forwarded it. */
  origin: string;
  /** ID of the stream after a COMMIT, if another transaction is open then, or temporary objects are left. */
  nextId: string;
  /** Number of entries of this transaction, or of statements outside of one. */
  commits: number;
  /** True while the metrics have a transaction of it that has not ended. */
  isCounted: boolean;
  /** True while the request that has begun this transaction is under way. */
  isNew: boolean;
  /** True once requests of rqlite's API have used it. It ends with its transaction then. */
  isOfOwnApi: boolean;
}

/** Open transactions of clients, and their temporary objects, which this node has while it leads. */
export class Transactions {
  readonly #host: RequestContext;
  readonly #operations: TransactionOperations;
  readonly #ports: Pick<RuntimePorts, "timers" | "entropy">;
  readonly #limits: TransactionLimits;
  readonly #open = new Map<string, OpenStream>();
  readonly #answers = new RepeatedAnswers();
  readonly #ended = new Map<string, HranaError>();
  /** The term in which this node has last led, and the end of its log when it began to. */
  #led: { readonly term: Term; readonly since: LogIndex } | null = null;
  /** Stops and handovers of leadership that are under way. No transaction begins until they are over. */
  readonly #drains = new Set<Promise<unknown>>();
  /** Callbacks that wait until no transaction is open. */
  readonly #whenQuiet = new Set<() => void>();

  constructor(
    host: RequestContext,
    operations: TransactionOperations,
    ports: Pick<RuntimePorts, "timers" | "entropy">,
    limits: TransactionLimits,
  ) {
    this.#host = host;
    this.#operations = operations;
    this.#ports = ports;
    this.#limits = limits;
    host.cluster.watch(() => {
      const { role, term } = host.cluster;
      if (role !== "leader") {
        // The next leader may answer otherwise.
        this.#answers.clear();
        this.#rollBackAll();
      } else if (this.#led?.term !== term) this.#led = { term, since: host.node.lastIndex };
    });
  }

  #rollBackAll(): void {
    for (const { transaction } of [...this.#open.values()])
      transaction.abort(transaction.isResting ? objectsLost : leaderChanged);
  }

  /** Rolls back the transactions that outlast a `drain`, because this node stops. */
  end(limitMs?: number): Promise<void> {
    return this.drain(() => this.#rollBackAll(), limitMs);
  }

  /** True if no stream is in a transaction. */
  get #isQuiet(): boolean {
    return [...this.#open.values()].every(({ transaction }) => transaction.isResting);
  }

  /**
   * Gives the open transactions time to end, and then calls `action`. Those that may write get `limitMs`. New transactions wait
   * until the action has settled, and then begin on the node that leads.
   */
  drain<T>(action: () => T | Promise<T>, limitMs = writerMsMax): Promise<T> {
    const drained = Promise.resolve(this.#isQuiet ? action() : this.#ending(limitMs).then(action));
    this.#drains.add(drained);
    void Promise.allSettled([drained]).then(() => this.#drains.delete(drained));
    return drained;
  }

  async #ending(limitMs: number): Promise<void> {
    const { writeLock } = this.#host;
    const forWriters = (done: () => void) => {
      const turn = writeLock.acquireTaken(done);
      return () => turn.leave();
    };
    const forOthers = (done: () => void) => {
      this.#whenQuiet.add(done);
      return () => this.#whenQuiet.delete(done);
    };
    const isInTime = !writeLock.isTaken || (await this.#waitFor(limitMs, forWriters));
    if (isInTime && !this.#isQuiet) await this.#waitFor(othersMsMax, forOthers);
  }

  /** Returns whether an event has come within `limitMs`. `subscribe` returns the function that unsubscribes. */
  #waitFor(limitMs: number, subscribe: (done: () => void) => () => void): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const cleanUps = [this.#ports.timers.after(limitMs, () => resolve(false)), subscribe(() => resolve(true))];
    return promise.finally(() => {
      for (const cleanUp of cleanUps) cleanUp();
    });
  }

  /** Rolls back the transactions that lock a name which their database has lost, so that its next database need not wait. */
  vacated(name: string): void {
    const error = failure(`transaction rolled back: database ${name} was dropped or renamed`, "SQLITE_BUSY");
    for (const { transaction } of [...this.#open.values()]) if (transaction.locks(name)) transaction.abort(error);
  }

  /** Handles the end of a member's process. See `NetworkEvents`. */
  memberStopped(id: NodeId): void {
    const address = memberOf(this.#host.cluster.configuration, id)?.address;
    for (const { transaction, origin } of this.#open.values()) if (origin === address) transaction.clientNodeLost();
  }

  #isSilent(address: string): boolean {
    const { cluster, node } = this.#host;
    const member = cluster.configuration.members.find((one) => one.address === address);
    return member !== undefined && node.raftStatus.peers.some(({ id, isSilent }) => id === member.id && isSilent);
  }

  /** Runs a request on a stream with a state, or one that may give it such a state. */
  run(work: StatementWork, summary: RequestSummary, caller: Caller): LocalReply | Promise<LocalReply> {
    const { baton } = summary;
    return andThen(this.#operations.userOf(caller), (user) =>
      baton === null ? this.#begin(summary, work, caller, user) : this.#continue(baton, work, caller, user),
    );
  }

  async #begin(summary: RequestSummary, work: StatementWork, caller: Caller, user: string | null): Promise<LocalReply> {
    if (this.#drains.size > 0) return this.#postponed();
    if (this.#open.size >= this.#limits.openMax) return failedReply(tooMany);
    const { database = null } = work.requestOptions.options;
    if (database !== null && !this.#hasRoomFor(database)) return failedReply(tooManyInOne);
    const { term } = this.#host.cluster;
    const transaction = new OpenTransaction(
      {
        host: this.#host,
        timers: this.#ports.timers,
        limits: this.#limits,
        database,
        commit: async (body) => {
          const error = await this.#commit(keyOf(stream.id, stream.commits), stream, body);
          // After any other error the log has no entry with this key. It is used again, so the first entry has the first key.
          if (error === null || error.code === unknownOutcome.code) stream.commits++;
          return error;
        },
        catchUp: async (client) => {
          const end = await this.#operations.readIndex(null, client);
          if (end.type === "index") return null;
          return failure(end.type === "refused" ? end.reason : "not leader", "SQLITE_BUSY");
        },
        isNodeSilent: () => this.#isSilent(stream.origin),
        left: (next) => this.#left(stream, next),
        closed: (error) => this.#closed(stream, error),
      },
      this.#host.node.commitIndex,
      user,
    );
    const id = randomHex(this.#ports.entropy, idBytes);
    const counts = { commits: 0, isCounted: false, isNew: true };
    const origin = caller.remoteAddress;
    const place = { term, database, reach: reachOf(work) };
    const stream: OpenStream = { transaction, ...place, id, origin, nextId: id, ...counts, isOfOwnApi: false };
    this.#open.set(id, stream);
    this.#host.metrics.transactions.open++;
    // A request that has moved here leaves a transaction open, although its words do not show it.
    this.#count(stream, summary.leavesOpen ?? (summary.isTemporary ? null : "deferred"));
    const mustWait = work.endpoint !== "query" && summary.needsLock;
    const locked = mustWait ? await transaction.acquireLock() : null;
    if (locked !== null || this.#drains.size > 0) {
      transaction.abort(locked ?? leaderChanged);
      return locked === null || locked === leaderChanged ? this.#postponed() : failedReply(locked);
    }
    const end = await this.#operations.readIndex(null, caller);
    if (end.type !== "index") {
      transaction.abort(leaderChanged);
      return end.type === "not-leader" ? notBegun : { type: "error", message: end.reason };
    }
    if (transaction.error === leaderChanged) return this.#postponed();
    if (!transaction.open()) transaction.abort(leaderChanged);
    const reply = await this.#run(stream, work, caller, mayArriveAgain(work, summary));
    // The client may have left during the wait for the lock. Then it has no baton to continue the transaction.
    if (caller.isClosed(true)) transaction.abort(expired);
    const isUndone = transaction.error === leaderChanged && !leadsIn(this.#host, term) && summary.commits === "never";
    return isUndone && !summary.isPartial ? this.#postponed() : reply;
  }

  /** Answers a request that would begin a transaction and has had no effect, so that its node sends it to the leader again. */
  async #postponed(): Promise<NotLeader> {
    await Promise.allSettled(this.#drains);
    return notBegun;
  }

  /** Returns whether a named database may have another stream. Each counts twice, so it leaves two thirds to the others. */
  #hasRoomFor(database: string): boolean {
    let own = 0;
    for (const stream of this.#open.values()) if (stream.database === database) own++;
    return mayTakeMore(2 * own, this.#limits.openMax - this.#open.size);
  }

  async #continue(baton: string, work: StatementWork, caller: Caller, user: string | null): Promise<LocalReply> {
    const reach = reachOf(work);
    const sender = reach === "" ? user : `${reach}\n${user}`;
    const answer = this.#answers.find(baton, sender, work.body);
    if (answer !== null && answer !== "too long") return answer;
    const [, id = "", number] = baton.split(".");
    const stream = this.#open.get(id);
    // In a later term, another leader may have told the client that its transaction is lost.
    if (stream === undefined || !leadsIn(this.#host, stream.term)) {
      const error = this.#ended.get(id);
      return error === undefined ? this.#findOutcome(baton, work, caller) : failedReply(error);
    }
    const { transaction } = stream;
    if (transaction.user !== user) return failedReply(notYours);
    if (stream.reach !== reach) return failedReply(elsewhere);
    if (transaction.isBusy || transaction.number !== Number(number))
      return failedReply(answer === null ? usedBaton : notKept);
    this.#answers.forget(transaction.baton);
    transaction.baton = baton;
    stream.origin = caller.remoteAddress;
    stream.isNew = transaction.isResting;
    const reply = transaction.isResting ? this.#wake(stream, work, caller) : this.#run(stream, work, caller);
    this.#answers.keep(baton, sender, work.body, reply);
    // It may have ended before its first step.
    if (!this.#open.has(stream.id)) this.#answers.end(baton);
    return copyOf(await reply);
  }

  /** Runs a request of a stream that has no transaction. It sees everything that was committed before. */
  async #wake(stream: OpenStream, work: StatementWork, caller: ConnectionInfo): Promise<LocalReply> {
    const { transaction } = stream;
    transaction.wake();
    this.#count(stream, summaryOfWork(work).leavesOpen);
    const end = await this.#operations.readIndex(null, caller);
    if (end.type !== "index") transaction.abort(objectsLost);
    return this.#run(stream, work, caller);
  }

  #run(stream: OpenStream, work: StatementWork, caller: ConnectionInfo, commitsOnce = false): Promise<LocalReply> {
    const { transaction, id } = stream;
    const { commitIndex } = this.#host.node;
    if (work.format === "transaction") stream.isOfOwnApi = true;
    stream.nextId = randomHex(this.#ports.entropy, idBytes);
    transaction.number++;
    const baton = `1.${id}.${transaction.number}.${transaction.since}`;
    const next = `${stream.nextId}.0.${commitIndex}`;
    const batons = { baton, nextBaton: `1.${next}` };
    const offered = stream.isOfOwnApi ? batons : { ...batons, restingBaton: `2.${next}` };
    return transaction.run(work, offered, caller, commitsOnce);
  }

  /** Gives the next transaction of a stream another ID, because the log may have an entry of this one. */
  #left(stream: OpenStream, next: TransactionMode | null): void {
    // A transaction that one request begins and ends is not counted.
    if (next === null || !stream.isNew) {
      this.#countEnd(stream, null);
      this.#count(stream, next);
    }
    this.#open.delete(stream.id);
    stream.id = stream.nextId;
    stream.commits = 0;
    stream.transaction.number = 0;
    stream.transaction.since = this.#host.node.commitIndex;
    this.#open.set(stream.id, stream);
  }

  #count(stream: OpenStream, mode: TransactionMode | null): void {
    if (mode === null) return;
    this.#host.metrics.transactions[`begun_${mode}`]++;
    stream.isCounted = true;
  }

  #countEnd(stream: OpenStream, error: HranaError | null): void {
    if (!stream.isCounted) return;
    this.#host.metrics.transactions[endOf(error, stream.transaction.hasCommitted)]++;
    stream.isCounted = false;
  }

  /**
   * Answers a request on a transaction that this node does not have. A former leader may have committed it: then its key
   * is in the log. If not, it never will be, because this node has committed an entry of its own term.
   */
  async #findOutcome(baton: string, work: StatementWork, caller: ConnectionInfo): Promise<LocalReply> {
    const [, id = "", , since] = baton.split(".");
    const end = await this.#operations.readIndex(null, caller);
    if (end.type === "not-leader") return { type: "not-leader", isRead: false };
    if (end.type === "refused") return unknownReply(end.reason);
    const { recent } = this.#host;
    const known = recent.find(keyOf(id));
    if (known === null) {
      const isEarlier = this.#led !== null && Number(since) <= this.#led.since;
      const lost = isEarlier ? failure(lostStream(baton), expired.code) : expired;
      return failedReply(recent.covers(logIndex(Number(since))) ? lost : unknownOutcome);
    }
    // An entry that has left this log may still be in that of the next leader.
    if (!(await recent.isCommitted(known))) return failedReply(unknownOutcome);
    if (isResting(baton)) return failedReply(partlyLost);
    const body = work.format === "pipeline" ? committedResponse(work.body) : null;
    return body === null ? failedReply(answerLost) : { type: "json", body, failed: false, statements: 1 };
  }

  async #commit(
    key: bigint,
    { term, database }: OpenStream,
    body: Uint8Array<ArrayBuffer>,
  ): Promise<HranaError | null> {
    const write = { key, isAllowed: () => leadsIn(this.#host, term) };
    const requestOptions = internalOptions("weak", database === null ? plainOptions : { ...plainOptions, database });
    const work = { endpoint: "request", format: "commit", body, requestOptions, write } as const;
    const reply = await this.#operations.statements(work, ownCaller);
    if (reply.type === "json") return reply.failed ? JSON.parse(new TextDecoder().decode(reply.body)) : null;
    if (reply.type === "not-leader") return leaderChanged;
    // A text is a refusal before the beginning.
    const code = reply.type === "text" ? "TRANSACTION_BUSY" : "OUTCOME_UNKNOWN";
    return failure("message" in reply ? reply.message : "the node is not open", code);
  }

  #closed(stream: OpenStream, error: HranaError | null): void {
    const { id } = stream;
    this.#open.delete(id);
    this.#answers.end(stream.transaction.baton);
    this.#host.metrics.transactions.open--;
    this.#countEnd(stream, error);
    if (this.#whenQuiet.size > 0 && this.#isQuiet) for (const done of this.#whenQuiet) done();
    // A client that asks again gets the outcome of a COMMIT from the log.
    if (error === null || error.code === unknownOutcome.code || stream.transaction.hasCommitted) return;
    this.#ended.set(id, error);
    const [oldest] = this.#ended.keys();
    if (this.#ended.size > endedMax && oldest !== undefined) this.#ended.delete(oldest);
  }
}

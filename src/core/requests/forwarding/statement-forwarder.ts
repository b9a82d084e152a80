import type { LogIndex } from "../../base/mod.ts";
import { type StopSignal, StopSwitch } from "../../base/streams/mod.ts";
import { type CallResult, isShort } from "../../peers/transport/mod.ts";
import type { NodeAddress } from "../../peers/wire/mod.ts";
import type { Entropy, Timers } from "../../ports/mod.ts";
import type { Caller, Reply, StatementCall } from "../../service/mod.ts";
import { isHrana } from "../../sql/results/mod.ts";
import {
  errorReply,
  forSession,
  type IdempotentWrites,
  impatient,
  isOfStream,
  isRepeatable,
  type LocalOperations,
  mustMove,
  needsSession,
  outlineOfWork,
} from "../local/mod.ts";
import { ForwardCounter } from "./forward-counters.ts";
import { ForwardedWrite, WriteKeys } from "./forwarded-write.ts";
import type { CallOptions, ForwardTask } from "./leader-client.ts";
import { type ForwardingHost, fullReply, type LeaderClient, localAttempt, outcomeReply } from "./leader-client.ts";
import { afterLostAnswer, attemptOf, indexMapping, statementMappings, transactionMapping } from "./leader-replies.ts";
import type { Attempt, FailedAttempt, LeaderOperation, LeaderOutcome } from "./leader-retry.ts";
import { ReadIndexBatcher } from "./read-index-batcher.ts";

/** Forwarded statements over all their attempts. */
interface ForwardedStatements {
  readonly call: StatementCall;
  readonly caller: Caller;
  /** Null if the statements change nothing. */
  readonly write: ForwardedWrite | null;
  /** True for a request of an open transaction that is sent until there is an answer. */
  readonly isRepeated: boolean;
  readonly counter: ForwardCounter;
}

type SentStatements = Pick<ForwardedStatements, "call" | "write" | "isRepeated">;

type StatementsName = "statements" | "pipeline" | "databases";

/** Returns the call for a request. An older leader answers that it does not know the call, and runs nothing. */
function callNameOf({ format, terms }: StatementCall, host: ForwardingHost): StatementsName {
  // Once all members know names, the usual calls carry them: short ones share frames.
  if (format === "databases" || (terms.options.database !== undefined && !host.store.settings.current.databases))
    return "databases";
  return isHrana(format) || format === "transaction" ? "pipeline" : "statements";
}

/** Runs statements on the leader, which may be this node. Linearizable reads run here, at an index from the leader (http-api §11). */
export class StatementForwarder {
  readonly #client: LeaderClient;
  readonly #host: ForwardingHost;
  readonly #local: LocalOperations;
  readonly #idempotentWrites: IdempotentWrites;
  readonly #keys: WriteKeys;
  readonly #indexes: ReadIndexBatcher<LogIndex | null | Reply>;

  constructor(
    client: LeaderClient,
    local: LocalOperations,
    idempotentWrites: IdempotentWrites,
    ports: { readonly timers: Timers; readonly entropy: Entropy },
  ) {
    this.#client = client;
    this.#host = client.host;
    this.#local = local;
    this.#idempotentWrites = idempotentWrites;
    this.#keys = new WriteKeys(ports.entropy);
    this.#indexes = new ReadIndexBatcher(ports.timers);
  }

  /** Runs statements that this node has refused. `isRead`: it refused them as a read. */
  statements(call: StatementCall, client: Caller, isRead: boolean): Promise<Reply> {
    const isLinearizable = isRead && call.terms.level === "linearizable";
    const first = isLinearizable ? this.#readHere(call, client) : this.#forward(call, client);
    if (!isOfStream(call)) return first;
    // The leader moves no write with a key to a session, because a repeated call would begin a second one.
    return first.then((reply) => (mustMove(reply) ? this.#forward(forSession(call), client) : reply));
  }

  #forward(asked: StatementCall, client: Caller): Promise<Reply> {
    const { endpoint } = asked;
    const { cluster, metrics } = this.#host;
    const outline = outlineOfWork(asked);
    const isOpen = needsSession(asked, outline);
    const isRepeated = isOpen && isRepeatable(asked, outline);
    const call = isOpen && !isRepeated ? forSession(asked) : asked;
    const caller =
      isOpen && endpoint !== "query" ? { ...impatient(client), authorization: client.authorization } : client;
    // The leader recognises a repeated request of an open transaction by its baton.
    const write = endpoint === "query" || isOpen ? null : this.newWrite();
    const statements = { call, caller, write, isRepeated, counter: new ForwardCounter(metrics, endpoint) };
    const leader = cluster.leaderMember;
    if (leader === null || leader.id === cluster.id || call.body.buffer.detached) return this.#retry(statements, null);
    const task = this.#client.admit(caller, call.terms.options.database);
    return task === null ? Promise.resolve(fullReply) : this.#callOnce(statements, leader, task);
  }

  async #readHere(call: StatementCall, caller: Caller): Promise<Reply> {
    const { timeoutMs, linearizableTimeoutMs } = call.terms;
    const { authorization } = caller;
    const startedMs = this.#host.nowMs();
    const operation: LeaderOperation<LogIndex | null | Reply> = {
      here: async () => ({ type: "done", value: null }),
      there: (leader, leftMs, signal) =>
        this.#leaderIndex(leader, { timeoutMs: Math.min(leftMs, linearizableTimeoutMs), authorization, signal }),
    };
    const reply = await this.#local.followerRead(call, linearizableTimeoutMs, caller, async (signal) => {
      const outcome = await this.#client.retry.run(operation, { timeoutMs, signal });
      return outcomeReply(outcome, errorReply) ?? { type: "not-leader", isRead: true };
    });
    if (reply.type !== "not-leader") return reply;
    // This node leads now, or has been removed, or the request contains a write.
    const leftMs = timeoutMs - (this.#host.nowMs() - startedMs);
    const { body, terms } = call;
    return this.#forward({ ...call, body, terms: { ...terms, timeoutMs: leftMs } }, caller);
  }

  /**
   * Makes the first attempt. It nearly always succeeds, so it skips everything that only retries need. That saves a follower with
   * 64 clients 17 % of its processor time for reads, and 22 % for inserts.
   */
  #callOnce(statements: ForwardedStatements, leader: NodeAddress, { task, signal }: ForwardTask): Promise<Reply> {
    const { call, caller, counter } = statements;
    const timeoutMs = Math.max(0, call.terms.timeoutMs);
    const deadlineMs = this.#host.nowMs() + timeoutMs;
    const options = { timeoutMs, authorization: caller.authorization, signal };
    counter.countAttempt();
    return new Promise((resolve) => {
      this.#call(statements, leader, options, (attempt) => {
        if (attempt.type === "done") {
          this.#host.end(task);
          counter.countReply(attempt.value);
          resolve(attempt.value);
          return;
        }
        const unanswered = attempt.type === "unanswered" ? attempt : null;
        resolve(this.#retry(statements, { task, signal, unanswered, deadlineMs }));
      });
    });
  }

  async #retry(statements: ForwardedStatements, failed: (FailedAttempt & ForwardTask) | null): Promise<Reply> {
    const { call, caller, write, counter } = statements;
    const { authorization } = caller;
    let isAnswerLost = (failed?.unanswered ?? null) !== null;
    // A write with a key draws this conclusion itself.
    const judged = (attempt: Attempt<Reply>): Attempt<Reply> => {
      isAnswerLost ||= attempt.type === "unanswered";
      return isAnswerLost && write === null ? afterLostAnswer(attempt) : attempt;
    };
    const operation: LeaderOperation<Reply> = {
      here: async () =>
        write === null
          ? judged(localAttempt(await this.#local.statements(call, caller)))
          : this.#writeHere(call, write, caller),
      there: async (leader, timeoutMs, signal) => {
        // An earlier attempt on this node has transferred a long body to the engine thread.
        if (call.body.buffer.detached) return { type: "done", value: errorReply("not leader") };
        counter.countAttempt();
        return judged(await this.#attempt(statements, leader, { timeoutMs, authorization, signal }));
      },
    };
    const reply = await this.#client.run(operation, call.terms, caller, errorReply, failed);
    counter.countReply(reply);
    return reply;
  }

  /** Returns a write that is carried out once, over all calls of `write`. */
  newWrite(): ForwardedWrite {
    return new ForwardedWrite(this.#keys, this.#host.node.commitIndex);
  }

  /** Runs a write of this node. The outcome `done` is final. After any other outcome the same write may be repeated. */
  write(
    call: StatementCall,
    write: ForwardedWrite,
    authorization: string | null,
    signal: StopSignal,
  ): Promise<LeaderOutcome<Reply>> {
    const caller: Caller = { isClosed: () => signal.aborted, remoteAddress: "this node", authorization };
    const counter = new ForwardCounter(this.#host.metrics, call.endpoint);
    const operation: LeaderOperation<Reply> = {
      here: () => this.#writeHere(call, write, caller),
      there: (leader) => {
        counter.countAttempt();
        // Without a time limit: a long write would begin again after each. A lost connection or another leader ends the call.
        const options = { timeoutMs: Number.POSITIVE_INFINITY, authorization, signal };
        return this.#attempt({ call, write, isRepeated: false }, leader, options);
      },
    };
    return this.#client.retry.run(operation, { timeoutMs: call.terms.timeoutMs, signal });
  }

  async #writeHere(call: StatementCall, write: ForwardedWrite, caller: Caller): Promise<Attempt<Reply>> {
    // The engine thread takes the body, and a later attempt may need it.
    const work = { ...call, body: call.body.slice() };
    return write.localAttempt(await this.#idempotentWrites.run(work, write.token(this.#host.cluster.term), caller));
  }

  #attempt(statements: SentStatements, leader: NodeAddress, options: CallOptions): Promise<Attempt<Reply>> {
    return new Promise((resolve) => this.#call(statements, leader, options, resolve));
  }

  /** Makes one call. May call `settle` before it returns. */
  #call(
    { call, write, isRepeated }: SentStatements,
    leader: NodeAddress,
    { timeoutMs, authorization, signal }: CallOptions,
    settle: (attempt: Attempt<Reply>) => void,
  ): void {
    const { endpoint, format, terms, body } = call;
    const args = { endpoint, format, terms, write: write?.token(this.#host.cluster.term) ?? null };
    const mapping = isRepeated ? transactionMapping : statementMappings[endpoint];
    // The next leader detects a write that has been carried out.
    const mayRepeat = write !== null || mapping.isRepeatable;
    // The network copies short bodies.
    const options = {
      timeoutMs,
      authorization,
      body: isShort(body) ? body : body.slice(),
      isRepeatable: mayRepeat,
      signal,
    };
    const answered = (result: CallResult<StatementsName>): void => {
      // It may have been a COMMIT. The next attempt gets its outcome.
      if (isRepeated && result.type === "unanswered") settle(result);
      else settle(write === null ? attemptOf(result, mapping, leader) : write.remoteAttempt(result, mapping, leader));
    };
    this.#client.send(leader, callNameOf(call, this.#host), args, options, answered);
  }

  /** Returns the index at which a read may run. Null if this node is no longer a member. */
  #leaderIndex(
    leader: NodeAddress,
    { timeoutMs, authorization, signal }: CallOptions,
  ): Promise<Attempt<LogIndex | null | Reply>> {
    return this.#indexes.index(`${leader.address} ${authorization}`, timeoutMs, signal, (longestMs) => {
      // Read the term when the call is sent: all of its reads have begun by then. If this node has a newer leader, its term is newer
      // too, so the call cannot count as an answer to the old leader's heartbeat.
      const args = { term: this.#host.cluster.term };
      const call = { name: "read-index", args, authorization } as const;
      return this.#client.call(leader, call, indexMapping, longestMs, new StopSwitch());
    });
  }
}

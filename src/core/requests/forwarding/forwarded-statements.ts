import type { StopSignal } from "../../base/streams/mod.ts";
import { isShort } from "../../peers/transport/mod.ts";
import type { NodeAddress } from "../../peers/wire/mod.ts";
import type { Caller, Reply, StatementCall } from "../../service/mod.ts";
import { isHrana } from "../../sql/results/mod.ts";
import type { IdempotentWrites, LocalOperations } from "../local/mod.ts";
import type { ForwardedWrite } from "./forwarded-write.ts";
import { type ForwardingHost, type LeaderClient, localAttempt } from "./leader-client.ts";
import { afterLostAnswer, attemptOf, statementMappings, transactionMapping } from "./leader-replies.ts";
import type { Attempt, LeaderOperation } from "./leader-retry.ts";

/** The parts of the node that run forwarded statements, here or on another node. */
export interface StatementRunners {
  readonly client: LeaderClient;
  readonly local: LocalOperations;
  readonly idempotentWrites: IdempotentWrites;
}

/**
 * The means by which the leader recognises a repeated request. A write has a key. A request of an open transaction has its `baton`,
 * and is sent until there is an answer. Null: the request is a read, or is not repeated after a lost answer.
 */
type Recognition = ForwardedWrite | "baton" | null;

/** Counters for each endpoint: forwarded requests, failed ones, and attempts after the first. */
const counters = {
  execute: { sent: "remote_executions", failed: "remote_executions_failed", retries: "num_client_execute_retries" },
  load: { sent: "remote_executions", failed: "remote_executions_failed", retries: "num_client_load_retries" },
  query: { sent: "remote_queries", failed: "remote_queries_failed", retries: "num_client_query_retries" },
  request: { sent: "remote_requests", failed: "remote_requests_failed", retries: "num_client_request_retries" },
} as const;

/** Returns the call for a request. An older leader answers that it does not know the call, and runs nothing. */
function callNameOf(
  { format, requestOptions }: StatementCall,
  host: ForwardingHost,
): "statements" | "pipeline" | "databases" {
  // Once all members know names, the usual calls carry them: short ones share frames.
  if (
    format === "databases" ||
    (requestOptions.options.database !== undefined && !host.store.settings.current.databases)
  )
    return "databases";
  return isHrana(format) || format === "transaction" ? "pipeline" : "statements";
}

/** One request's statements on their way to the leader, over all attempts. */
export class ForwardedStatements implements LeaderOperation<Reply> {
  readonly #runners: StatementRunners;
  readonly #call: StatementCall;
  readonly #caller: Caller;
  readonly #recognition: Recognition;
  /** Number of attempts at other nodes. */
  #sentCount = 0;
  /** True once a request of an open transaction has got no answer. */
  #isAnswerLost = false;

  constructor(runners: StatementRunners, call: StatementCall, caller: Caller, recognition: Recognition) {
    this.#runners = runners;
    this.#call = call;
    this.#caller = caller;
    this.#recognition = recognition;
  }

  async here(): Promise<Attempt<Reply>> {
    const { client, local, idempotentWrites } = this.#runners;
    const write = this.#recognition;
    if (write === null || write === "baton")
      return this.#judged(localAttempt(await local.statements(this.#call, this.#caller)));
    // The engine thread takes the body, and a later attempt may need it.
    const work = await local.lonePragmas.follow({ ...this.#call, body: this.#call.body.slice() }, this.#caller);
    return write.localAttempt(await idempotentWrites.run(work, write.token(client.host.cluster.term), this.#caller));
  }

  there(leader: NodeAddress, timeoutMs: number, signal: StopSignal): Promise<Attempt<Reply>> {
    return new Promise((resolve) => this.send(leader, timeoutMs, signal, resolve));
  }

  /** Makes one attempt at another node. May call `settle` before it returns. */
  send(leader: NodeAddress, timeoutMs: number, signal: StopSignal, settle: (attempt: Attempt<Reply>) => void): void {
    const { client } = this.#runners;
    const { endpoint, format, requestOptions, body } = this.#call;
    const hasBaton = this.#recognition === "baton";
    const write = this.#recognition === "baton" ? null : this.#recognition;
    const mapping = hasBaton ? transactionMapping : statementMappings[endpoint];
    const call = {
      name: callNameOf(this.#call, client.host),
      args: { endpoint, format, requestOptions, write: write?.token(client.host.cluster.term) ?? null },
      authorization: this.#caller.authorization,
      // The network copies short bodies.
      body: isShort(body) ? body : body.slice(),
      // The next leader detects a write that has been carried out.
      isRepeatable: write !== null || mapping.isRepeatable,
    };
    this.#countAttempt();
    client.send(leader, call, timeoutMs, signal, (result) => {
      if (write !== null) settle(write.remoteAttempt(result, mapping, leader));
      // It may have been a COMMIT. The next attempt gets its outcome.
      else settle(this.#judged(hasBaton && result.type === "unanswered" ? result : attemptOf(result, mapping, leader)));
    });
  }

  /** Counts the final reply, and returns it. */
  counted(reply: Reply): Reply {
    const hasFailed = this.#sentCount > 0 && reply.type !== "json" && reply.type !== "stream";
    if (hasFailed) this.#runners.client.host.metrics.proxy[counters[this.#call.endpoint].failed]++;
    return reply;
  }

  #countAttempt(): void {
    const { proxy, cluster } = this.#runners.client.host.metrics;
    const { sent, retries } = counters[this.#call.endpoint];
    if (this.#sentCount++ === 0) proxy[sent]++;
    else {
      cluster[retries]++;
      cluster.num_client_retries++;
    }
  }

  /** Turns a refusal after a lost answer into an unknown outcome. A write with a key does that itself. */
  #judged(attempt: Attempt<Reply>): Attempt<Reply> {
    this.#isAnswerLost ||= attempt.type === "unanswered";
    return this.#isAnswerLost ? afterLostAnswer(attempt) : attempt;
  }
}

import { type NodeId, protocolTexts } from "../../base/mod.ts";
import { type StopSignal, StopSwitch } from "../../base/streams/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import type { CallBody, CallResult, Network } from "../../peers/transport/mod.ts";
import type { CallArguments, CallName, NodeAddress } from "../../peers/wire/mod.ts";
import type { Caller, ClusterSettings, Refusal } from "../../service/mod.ts";
import { type Failure, unavailable, unknownOutcome } from "../../sql/results/mod.ts";
import { canceled, EventTask, type NotLeader, type RequestContext, refusalReply, type Task } from "../local/mod.ts";
import { attemptOf, type ReplyMapping } from "./leader-replies.ts";
import {
  type Attempt,
  type LeaderOperation,
  type LeaderResult,
  notLeader,
  retryAtLeader,
  type Unanswered,
} from "./leader-retry.ts";
import type { LeaderWatch } from "./leader-watch.ts";

export interface ForwardingHost extends RequestContext {
  readonly cluster: ClusterState;
  readonly copy: { readonly isReadable: boolean };
  readonly network: Network;
  readonly store: { readonly settings: { readonly current: Pick<ClusterSettings, "databases"> } };
  /** Advertised URL of this node's HTTP API. */
  readonly apiUrl: string;
}

/** One call to the leader. */
export interface LeaderCall<N extends CallName> {
  readonly name: N;
  readonly args: CallArguments[N];
  /** Credentials of the client, which the leader checks. */
  readonly authorization: string | null;
  readonly body?: CallBody | null;
}

/** A forwarded request in progress. Its signal is aborted if the client disconnects. */
interface ForwardTask {
  readonly task: Task;
  readonly signal: StopSignal;
}

export const fullReply = refusalReply("full");

/** Carries out requests of this node's clients on the leader, which may be this node. */
export class LeaderClient {
  readonly host: ForwardingHost;
  readonly watch: LeaderWatch;
  /** Retryable calls in flight. They are cancelled as soon as another node leads, so that they can be retried there. */
  readonly #retryable = new Set<{ readonly leader: NodeId; readonly stop: StopSwitch }>();

  constructor(host: ForwardingHost, watch: LeaderWatch) {
    this.host = host;
    this.watch = watch;
    host.cluster.watch(() => {
      const { leader } = host.cluster;
      for (const call of [...this.#retryable]) if (leader !== null && call.leader !== leader) call.stop.stop();
    });
  }

  /** Registers a request. Returns null if too many are in progress. */
  admit(caller: Caller | null, database?: string): ForwardTask | null {
    const signal = new StopSwitch();
    const task = new EventTask(caller, signal.stop, database);
    return this.host.admit(task) ? { task, signal } : null;
  }

  /** Runs an operation, then ends the request that `admit` returned. See `retryAtLeader` for `lost`. */
  async run<T>(
    operation: LeaderOperation<T>,
    { task, signal }: ForwardTask,
    timeoutMs: number,
    replyOf: (failure: Failure) => T,
    lost: Unanswered | null = null,
  ): Promise<T | Refusal> {
    const outcome = retryAtLeader(this.watch, operation, timeoutMs, signal, lost);
    return outcomeReply(await outcome.finally(() => this.host.end(task)), replyOf);
  }

  /** Makes one attempt. */
  call<T, N extends CallName>(
    leader: NodeAddress,
    call: LeaderCall<N>,
    mapping: ReplyMapping<T, N>,
    timeoutMs: number,
    signal: StopSignal,
  ): Promise<Attempt<T>> {
    const sent = { ...call, isRetryable: mapping.isRetryable };
    return new Promise((resolve) =>
      this.send(leader, sent, timeoutMs, signal, (result) => resolve(attemptOf(result, mapping, leader))),
    );
  }

  /** Makes one call. `isRetryable` means that it is safe to retry. May call `settle` synchronously. */
  send<N extends CallName>(
    { id, address }: NodeAddress,
    { name, args, authorization, body = null, isRetryable }: LeaderCall<N> & { readonly isRetryable: boolean },
    timeoutMs: number,
    signal: StopSignal,
    settle: (result: CallResult<N>) => void,
  ): void {
    const call = { leader: id, stop: new StopSwitch() };
    signal.addEventListener("abort", call.stop.stop);
    if (isRetryable) this.#retryable.add(call);
    const ended = (result: CallResult<N>): void => {
      this.#retryable.delete(call);
      signal.removeEventListener("abort", call.stop.stop);
      const isLost = result.type === "unsent" || result.type === "unanswered";
      settle(isLost && call.stop.aborted && !signal.aborted ? { ...result, reason: protocolTexts.notLeader } : result);
    };
    const { network } = this.host;
    const options = { timeoutMs, authorization, body, signal: call.stop };
    if (name !== "statements") void network.call(address, name, args, options).then(ended);
    else
      network.statements(address, args as CallArguments["statements"], options, (result) =>
        ended(result as CallResult<N>),
      );
  }
}

/** Maps the final outcome of the retry loop to the client's reply. */
export function outcomeReply<T>(outcome: LeaderResult<T>, replyOf: (failure: Failure) => T): T | Refusal {
  if (outcome.type === "done") return outcome.value;
  if (outcome.type === "no-leader") return outcome;
  if (outcome.type === "gone") return replyOf(canceled);
  return replyOf(outcome.type === "unknown" ? unknownOutcome(outcome.reason) : unavailable(outcome.reason));
}

const isNotLeader = <T>(reply: T | NotLeader): reply is NotLeader =>
  typeof reply === "object" && reply !== null && "type" in reply && reply.type === "not-leader";

/** Returns the outcome of an attempt at this node. */
export const localAttempt = <T>(reply: T | NotLeader): Attempt<T> =>
  isNotLeader(reply) ? notLeader : { type: "done", value: reply };

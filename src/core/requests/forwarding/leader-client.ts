import type { NodeId } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import { StopSwitch } from "../../base/streams/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import type { CallBody, CallResult, Network } from "../../peers/transport/mod.ts";
import type { CallArguments, CallName, NodeAddress } from "../../peers/wire/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { Caller, ClusterSettings, ForwardCall, Refusal } from "../../service/mod.ts";
import {
  EventTask,
  type NotLeader,
  type RequestContext,
  refusalReply,
  type Task,
  unknownOutcome,
} from "../local/mod.ts";
import { attemptOf, type ReplyMapping } from "./leader-replies.ts";
import {
  type Attempt,
  type FailedAttempt,
  type LeaderOperation,
  type LeaderOutcome,
  LeaderRetry,
  notLeader,
} from "./leader-retry.ts";
import type { LeaderWatch } from "./leader-watch.ts";

/** The parts of the node that forwarding uses. */
export interface ForwardingHost extends RequestContext {
  readonly cluster: ClusterState;
  readonly network: Network;
  readonly store: { readonly settings: { readonly current: Pick<ClusterSettings, "databases"> } };
  /** Advertised URL of this node's HTTP API. */
  readonly apiUrl: string;
}

/** A call to the leader, which may be repeated. */
export interface LeaderCall<N extends CallName> {
  readonly name: N;
  readonly args: CallArguments[N];
  /** Credentials of the client, which the leader checks. */
  readonly authorization: string | null;
  /** Called for each attempt. */
  readonly body?: () => CallBody;
}

/** Terms of one call to the leader. */
export interface CallOptions {
  readonly timeoutMs: number;
  /** Credentials of the client, which the leader checks. */
  readonly authorization: string | null;
  /** Aborted if the client no longer waits. */
  readonly signal: StopSignal;
}

/** `isRepeatable`: whether the call may be carried out twice. */
type LeaderCallOptions = CallOptions & { readonly body: CallBody | null; readonly isRepeatable: boolean };

/** A forwarded request in progress. Its signal is aborted if the client disconnects. */
export interface ForwardTask {
  readonly task: Task;
  readonly signal: StopSignal;
}

export const fullReply = refusalReply("full");

/** Carries out requests of this node's clients on the leader, which may be this node. */
export class LeaderClient {
  readonly host: ForwardingHost;
  readonly retry: LeaderRetry;
  /** Repeatable calls in progress. They are cancelled as soon as another node leads, so that they can be repeated there. */
  readonly #repeatable = new Set<{ readonly leader: NodeId; readonly stop: StopSwitch }>();

  constructor(host: ForwardingHost, watch: LeaderWatch, clock: Clock) {
    this.host = host;
    this.retry = new LeaderRetry(host.cluster.id, clock, watch);
    host.cluster.watch(() => {
      const { leader } = host.cluster;
      for (const call of [...this.#repeatable]) if (leader !== null && call.leader !== leader) call.stop.stop();
    });
  }

  /** Registers a request. Returns null if too many are in progress. */
  admit(caller: Caller | null, database?: string): ForwardTask | null {
    const signal = new StopSwitch();
    const task = this.host.admit((id, token) => new EventTask(id, token, caller, signal.stop), database);
    return task && { task, signal };
  }

  /** Runs an operation as a request of its own. `errorReply` turns an error text into a reply. */
  async run<T>(
    operation: LeaderOperation<T>,
    { timeoutMs }: Pick<ForwardCall, "timeoutMs">,
    caller: Caller | null,
    errorReply: ErrorReply<T>,
    failed: (FailedAttempt & ForwardTask) | null = null,
  ): Promise<T | Refusal> {
    const admitted = failed ?? this.admit(caller);
    if (admitted === null) return fullReply;
    const { task, signal } = admitted;
    const outcome = await this.retry.run(operation, { timeoutMs, signal }, failed).finally(() => this.host.end(task));
    return outcomeReply(outcome, errorReply);
  }

  /** Makes one attempt. */
  call<T, N extends CallName>(
    leader: NodeAddress,
    { name, args, authorization, body }: LeaderCall<N>,
    mapping: ReplyMapping<T, N>,
    timeoutMs: number,
    signal: StopSignal,
  ): Promise<Attempt<T>> {
    const options = { timeoutMs, signal, authorization, isRepeatable: mapping.isRepeatable, body: body?.() ?? null };
    return new Promise((resolve) =>
      this.send(leader, name, args, options, (result) => resolve(attemptOf(result, mapping, leader))),
    );
  }

  /** Makes one call. May call `settle` before it returns. */
  send<N extends CallName>(
    { id, address }: NodeAddress,
    name: N,
    args: CallArguments[N],
    { timeoutMs, authorization, body, isRepeatable, signal }: LeaderCallOptions,
    settle: (result: CallResult<N>) => void,
  ): void {
    const call = { leader: id, stop: new StopSwitch() };
    signal.addEventListener("abort", call.stop.stop);
    if (isRepeatable) this.#repeatable.add(call);
    const ended = (result: CallResult<N>): void => {
      this.#repeatable.delete(call);
      signal.removeEventListener("abort", call.stop.stop);
      const isLost = result.type === "unsent" || result.type === "unanswered";
      settle(isLost && call.stop.aborted && !signal.aborted ? { ...result, reason: "not leader" } : result);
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

/** Turns an error text into a reply. */
type ErrorReply<T> = (message: string) => T;

/** Returns the reply to the client. `errorReply` turns an error text into a reply. */
export function outcomeReply<T>(outcome: LeaderOutcome<T>, errorReply: ErrorReply<T>): T | Refusal {
  if (outcome.type === "done") return outcome.value;
  if (outcome.type === "no-leader") return outcome;
  if (outcome.type === "gone") return errorReply("context canceled");
  return errorReply(outcome.type === "unknown" ? unknownOutcome(outcome.reason) : outcome.reason);
}

const isNotLeader = <T>(reply: T | NotLeader): reply is NotLeader =>
  typeof reply === "object" && reply !== null && "type" in reply && reply.type === "not-leader";

/** Returns the outcome of an attempt at this node. */
export const localAttempt = <T>(reply: T | NotLeader): Attempt<T> =>
  isNotLeader(reply) ? notLeader : { type: "done", value: reply };

import { protocolTexts } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import type { CallResult } from "../../peers/transport/mod.ts";
import type { CallName, NodeAddress, ReasonCode } from "../../peers/wire/mod.ts";
import type { UnknownOutcome } from "../local/mod.ts";
import type { LeaderWatch } from "./leader-watch.ts";

/** Outcome of one attempt. */
export type Attempt<T> =
  | { readonly type: "done"; readonly value: T }
  /** The attempt had no effect and can be retried. `leader` is the refusing node's hint at the current leader. */
  | { readonly type: "refused"; readonly reason: string; readonly leader: NodeAddress | null }
  /** The attempt may have taken effect. Retrying is still safe, because the leader deduplicates it. */
  | Unanswered;

/** Returns an attempt that has had no effect. */
export const refusedAttempt = (reason: string): Attempt<never> => ({ type: "refused", reason, leader: null });
export const notLeader = refusedAttempt(protocolTexts.notLeader);

/** An attempt that got no reply. `code` is present if the reason has one. */
export interface Unanswered {
  readonly type: "unanswered";
  readonly reason: string;
  readonly code?: ReasonCode | undefined;
}

/** An operation that only the leader can carry out. */
export interface LeaderOperation<T> {
  /** Runs on this node, which believes that it is the leader. */
  here(signal: StopSignal): Promise<Attempt<T>>;
  there(leader: NodeAddress, leftMs: number, signal: StopSignal): Promise<Attempt<T>>;
}

export type LeaderResult<T> =
  | { readonly type: "done"; readonly value: T }
  | { readonly type: "no-leader" }
  /** All attempts were refused. */
  | { readonly type: "failed"; readonly reason: string }
  /** The operation may have been carried out. */
  | UnknownOutcome
  /** The signal was aborted before anything happened. */
  | { readonly type: "gone" };

/** Pause between attempts. A leader change cuts it short. */
const pauseMs = 50;
/** How long a write is retried that the leader has forgotten. Only another leader can know more, such as the next in a rolling restart. */
const forgottenMsMax = 30_000;

/**
 * Retries an operation until the leader has carried it out. Refused attempts are retried for about the duration of an election, so that
 * clients rarely notice a failover. After a lost reply, retries continue until the timeout, because giving up would leave the client with
 * an unknown outcome.
 *
 * `timeoutMs` covers all attempts; zero or less allows one. `signal` aborts when the client stops waiting. `lost` is an earlier attempt
 * that got no reply.
 */
export async function retryAtLeader<T>(
  watch: LeaderWatch,
  operation: LeaderOperation<T>,
  timeoutMs: number,
  signal: StopSignal,
  lost: Unanswered | null = null,
): Promise<LeaderResult<T>> {
  const { clock, cluster } = watch;
  const deadlineMs = clock.monotonicMs() + Math.max(0, timeoutMs);
  const leftMs = (): number => Math.max(0, deadlineMs - clock.monotonicMs());
  let unanswered = lost;
  let refusedUntilMs: number | null = null;
  let forgottenUntilMs: number | null = null;
  for (;;) {
    const leader = await watch.leader(deadlineMs, signal);
    if (unanswered !== null && (signal.aborted || leftMs() <= 0)) return { ...unanswered, type: "unknown" };
    if (signal.aborted) return { type: "gone" };
    if (leader === null) {
      if (unanswered === null) return { type: "no-leader" };
      await watch.change(leftMs(), signal);
      continue;
    }
    const attempt = await callLeader(leader, (node) =>
      node.id === cluster.id ? operation.here(signal) : operation.there(node, leftMs(), signal),
    );
    if (attempt.type === "done") return attempt;
    if (attempt.type === "unanswered") unanswered = attempt;
    if (signal.aborted) continue;
    const nowMs = clock.monotonicMs();
    refusedUntilMs ??= Math.min(deadlineMs, nowMs + watch.waitMsMax);
    if (unanswered === null && nowMs >= refusedUntilMs) return { type: "failed", reason: attempt.reason };
    if (attempt.type === "unanswered" && attempt.code === "forgotten") {
      forgottenUntilMs ??= nowMs + forgottenMsMax;
      if (nowMs >= forgottenUntilMs) return { ...attempt, type: "unknown" };
    }
    await watch.change(Math.min(pauseMs, leftMs()), signal);
  }
}

const nodesMax = 10;

/** Calls a node and follows leader hints in its refusals, to at most `nodesMax` nodes and none twice. Returns the last result. */
export async function callLeader<
  Node extends { readonly address: string },
  Result extends CallResult<CallName> | Attempt<unknown>,
>(first: Node, call: (node: Node | NodeAddress) => Promise<Result>): Promise<Result> {
  const called = new Set<string>();
  let node: Node | NodeAddress = first;
  for (;;) {
    const result = await call(node);
    called.add(node.address);
    const leader = namedLeader(result);
    if (leader === null || called.has(leader.address) || called.size === nodesMax) return result;
    node = leader;
  }
}

function namedLeader(result: CallResult<CallName> | Attempt<unknown>): NodeAddress | null {
  if (result.type === "refused") return result.leader;
  return result.type === "failed" && result.error.type === "not-leader" ? result.error.leader : null;
}

import { nodeId, protocolTexts } from "../../base/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import { memberOf } from "../../consensus/raft/mod.ts";
import { lossTexts, refusalReply } from "./refusal-reply.ts";
import type { ClusterOutcome } from "./task-outcomes.ts";

/** Outcome of a membership change or a leadership transfer. */
export type ChangeResult =
  | { readonly type: "done" }
  | { readonly type: "not-leader" }
  /** Nothing has changed. */
  | { readonly type: "refused"; readonly reason: string }
  /** The change may still happen. */
  | { readonly type: "undecided"; readonly reason: string };

/** Bounds the wait until a change can begin. */
export interface WaitLimit {
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly signal: { readonly aborted: boolean };
}

/** Maps Raft's outcome of a membership change to a result. "later" means: retry once the change in progress has finished. */
export function membersOutcome(end: ClusterOutcome): ChangeResult | "later" {
  if (end.type === "completed") return { type: "done" };
  switch (end.reason) {
    case "not leader":
    case "leadership lost":
      return { type: "not-leader" };
    case "configuration change in progress":
    case "term not begun":
    case "leadership transfer in progress":
      return "later";
    case "no voter left":
      return { type: "refused", reason: `${protocolTexts.noVoterLeft}: {[]}` };
    case "undecided":
      return { type: "undecided", reason: lossTexts["leadership-lost"] };
    case "shutdown":
    case "full":
      return { type: "refused", reason: refusalReply(end.reason === "full" ? "full" : "stopping").message };
    default:
      return { type: "refused", reason: end.reason };
  }
}

const refusalTexts: Readonly<Record<string, string>> = {
  "already leader": "cannot step down to the current Leader",
  "unknown target": protocolTexts.noSuchNode,
  undecided: "leadership was given up, but no new leader is known yet",
  "no other voter": "cannot find peer",
};

/** Validates the target of a leadership transfer, as far as any node can. Returns the error message, or null. */
export function stepdownError(
  { leader, configuration }: Pick<ClusterState, "leader" | "configuration">,
  target: string | null,
): string | null {
  if (target === null) return null;
  if (target === leader) return "cannot step down to the current Leader";
  const member = memberOf(configuration, nodeId(target));
  if (member === undefined) return protocolTexts.noSuchNode;
  return member.voter ? null : "target is not a voter";
}

/** Maps Raft's outcome of a transfer to a result. Without `wait`, only an invalid target or a lack of leadership is reported. */
export function stepdownOutcome(end: ClusterOutcome, wait: boolean): ChangeResult {
  if (end.type === "completed") return { type: "done" };
  const { reason } = end;
  if (reason === "not leader") return { type: "not-leader" };
  const isAlways = reason === "already leader" || reason === "unknown target" || reason === "target is not a voter";
  return wait || isAlways ? { type: "refused", reason: refusalTexts[reason] ?? reason } : { type: "done" };
}

import { nodeId } from "../../base/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import { memberOf } from "../../consensus/raft/mod.ts";
import { lossTexts, refusalReply } from "./refusal-reply.ts";
import type { ClusterEnd } from "./task-ends.ts";

/** Outcome of a change of the cluster: of its members or its leader. */
export type ChangeResult =
  | { readonly type: "done" }
  | { readonly type: "not-leader" }
  /** Nothing has changed. */
  | { readonly type: "refused"; readonly reason: string }
  /** The change may still happen. */
  | { readonly type: "undecided"; readonly reason: string };

/** Limit for waiting until a change can begin. */
export interface WaitLimit {
  /** Monotonic. */
  readonly deadlineMs: number;
  readonly signal: { readonly aborted: boolean };
}

/** Returns the outcome of a change of members; `later`: another change has to end first. */
export function membersOutcome(end: ClusterEnd): ChangeResult | "later" {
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
      return { type: "refused", reason: "need at least one voter in configuration: {[]}" };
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
  "unknown target": "node not found in cluster",
  undecided: "leadership was given up, and nobody is known to lead yet",
  "no other voter": "cannot find peer",
};

/** Returns the fault in a wish for another leader that any node can see. */
export function stepdownFault(
  { leader, configuration }: Pick<ClusterState, "leader" | "configuration">,
  target: string | null,
): string | null {
  if (target === null) return null;
  if (target === leader) return "cannot step down to the current Leader";
  const member = memberOf(configuration, nodeId(target));
  if (member === undefined) return "node not found in cluster";
  return member.voter ? null : "target is not a voter";
}

/** Returns the outcome of a step-down. Without `wait` a failure of the transfer is not reported. */
export function stepdownOutcome(end: ClusterEnd, wait: boolean): ChangeResult {
  if (end.type === "completed") return { type: "done" };
  const { reason } = end;
  if (reason === "not leader") return { type: "not-leader" };
  const isAlways = reason === "already leader" || reason === "unknown target" || reason === "target is not a voter";
  return wait || isAlways ? { type: "refused", reason: refusalTexts[reason] ?? reason } : { type: "done" };
}

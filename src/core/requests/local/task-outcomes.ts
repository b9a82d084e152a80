import { type LogIndex, protocolTexts } from "../../base/mod.ts";
import type { CheckpointResult } from "../../consensus/node/mod.ts";
import { unknownOutcome } from "../../sql/results/mod.ts";
import type { TaskEvent } from "./event-task.ts";
import { type NotLeader, refusalReply } from "./refusal-reply.ts";

/** The outcome of a membership change, transfer or bootstrap. All outcomes but `undecided` are definite. */
export type ClusterOutcome =
  | { readonly type: "completed" }
  | {
      readonly type: "declined";
      readonly reason: Extract<TaskEvent, { type: "decline" }>["reason"] | "shutdown" | "full";
    };

/** The outcome of a request for a read index (thesis §6.4). */
export type IndexOutcome =
  | { readonly type: "index"; readonly index: LogIndex }
  | NotLeader
  | { readonly type: "refused"; readonly reason: string };

export function clusterOutcome(event: TaskEvent): ClusterOutcome {
  if (event.type === "completed") return { type: "completed" };
  if (event.type !== "refused")
    return { type: "declined", reason: event.type === "decline" ? event.reason : "undecided" };
  if (event.reason === "no-leader") return { type: "declined", reason: "not leader" };
  return { type: "declined", reason: event.reason === "full" ? "full" : "shutdown" };
}

export function indexOutcome(event: TaskEvent): IndexOutcome {
  if (event.type === "tell-index") return { type: "index", index: event.index };
  const reason = reasonOf(event);
  if (reason === "not leader" || reason === "leadership lost") return { type: "not-leader", isRead: true };
  return { type: "refused", reason: event.type === "decline" ? `${protocolTexts.unverifiedLeader}${reason}` : reason };
}

export function checkpointOutcome(event: TaskEvent): CheckpointResult {
  if (event.type === "answer-checkpoint") return event.result;
  if (event.type === "refused" && event.reason !== "full") return { type: "failed", reason: event.reason };
  return { type: "failed", reason: event.type === "cancelled" ? protocolTexts.stopping : reasonOf(event) };
}

/** Returns why a settings change failed, or null if it is committed. */
export function settingsError(event: TaskEvent): string | null {
  if (event.type === "completed") return null;
  return event.type === "lost" ? unknownOutcome(event.reason).message : reasonOf(event);
}

function reasonOf(event: TaskEvent): string {
  if (event.type !== "refused") return "reason" in event ? event.reason : "context canceled";
  return event.reason === "no-leader" ? "not leader" : refusalReply(event.reason).message;
}

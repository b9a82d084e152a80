import { protocolTexts } from "../../base/mod.ts";
import type { LossReason, RefusalReason } from "../../consensus/node/mod.ts";
import { type ReasonCode, reasonTexts } from "../../peers/wire/mod.ts";
import type { Reply } from "../../service/mod.ts";
import {
  type ErrorReply,
  errorReply,
  type Failure,
  plainFailure,
  type Rerun,
  refusal,
  type TextReply,
  textReply,
} from "../../sql/results/mod.ts";

/** This node is not the leader, and the request has had no effect. `isRead` is true for a read-only request. */
export interface NotLeader {
  readonly type: "not-leader";
  readonly isRead: boolean;
}

/** The reply of this node to a request with statements. */
export type LocalReply = Reply | NotLeader;

/** A write that may or may not have been applied. */
export interface UnknownOutcome {
  readonly type: "unknown";
  readonly reason: string;
  readonly code?: ReasonCode | undefined;
}

/** The reply to a client that no longer waits. */
export const canceled: ErrorReply = errorReply(plainFailure("context canceled"));

const refusalTexts = {
  full: "too many requests in progress",
  "enqueue-timeout": protocolTexts.enqueueTimeout,
  stale: protocolTexts.staleRead,
  gone: "context canceled",
  stopping: protocolTexts.stopping,
};

/** Returns the reply for a node's refusal: 503 if the node is overloaded, and otherwise 500, as in rqlite. */
export function refusalReply(reason: Exclude<RefusalReason, "no-leader">): TextReply {
  const code = reason === "stale" || reason === "gone" ? "FAILED" : "UNAVAILABLE";
  return textReply({ code, message: refusalTexts[reason] }, reason === "full" ? 503 : 500);
}

/** Returns the reply to a database file that can't be loaded. */
export const unsoundReply = (reason: string): TextReply => refusal("INVALID_REQUEST", `invalid SQLite data: ${reason}`);

/** Reasons to pass to `unknownOutcome`. */
export const lossTexts: Readonly<Record<LossReason, string>> = {
  "leadership-lost": reasonTexts["leadership-lost"],
  shutdown: "timed out waiting for the log at shutdown",
};

/**
 * What became of a request, for a caller that may retry it. `written`: the engine ran it. `refused` (by the node) and `stopped`
 * (cancelled): it had no effect on this node. `ended` (by an administrator): likewise, and it must not be retried.
 * Null: there is nothing to add to the reply.
 */
export type Fate = "written" | "refused" | "stopped" | "ended" | UnknownOutcome | null;

/** For a request that arrives again. */
export const notKept: Failure = {
  message: "the request was carried out, but its answer is too long to be repeated",
  code: "ANSWER_TOO_LONG",
};

/** The leader refuses a forwarded write that hasn't started at its timeout. The follower waits up to this much longer for that refusal. */
export const refusalMsMax = 500;

/** Returns the time that a refusal gets to reach a follower, for a request with this timeout. */
export const refusalMsOf = (timeoutMs: number): number => Math.min(refusalMsMax, timeoutMs / 4);

/** Returns the rerun that a stream's request needs if it was rolled back because it left a transaction open, or else null. */
export const rerunOf = (reply: LocalReply): Rerun<"session"> | null =>
  reply.type === "json" ? (reply.failure?.rerun ?? null) : null;

/** Only the writer stores keys, so a session can't take one for a request that may commit before the client has a baton. */
export const keyInSession = refusal(
  "IDEMPOTENCY_UNSUPPORTED",
  "an idempotency key can't be used with a write that leaves a transaction open or creates temporary objects: leave the key out",
);

export const withoutLeader = (reply: LocalReply): Reply =>
  reply.type === "not-leader" ? { type: "no-leader" } : reply;

import type { LossReason, RefusalReason } from "../../consensus/node/mod.ts";
import type { ReasonCode } from "../../peers/wire/mod.ts";
import { reasonTexts } from "../../peers/wire/mod.ts";
import type { Reply } from "../../service/mod.ts";
import type { TextReply } from "../../sql/results/mod.ts";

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
export const canceled: Reply = { type: "error", message: "context canceled" };

const refusalTexts = {
  full: "too many requests under way",
  "enqueue-timeout": "timed out enqueuing operation",
  stale: "stale read",
  gone: "context canceled",
  stopping: "raft is already shutdown",
};

/** Returns the reply for a node's refusal: 503 if the node is overloaded, and otherwise 500, as in rqlite. */
export function refusalReply(reason: Exclude<RefusalReason, "no-leader">): TextReply {
  return { type: "text", status: reason === "full" ? 503 : 500, message: refusalTexts[reason] };
}

export const textError = (message: string): TextReply => ({ type: "text", status: 500, message });

/** Returns the reply to a database file that can't be loaded. */
export const unsoundReply = (reason: string): TextReply => ({
  type: "text",
  status: 400,
  message: `invalid SQLite data: ${reason}`,
});

/** HTTP statuses of errors about named databases, keyed by their code on the wire. */
const declinedStatuses = { "no-database": 404, conflict: 409 } as const;

/** Returns the wire code of such an error. */
export const declinedCode = ({ status }: TextReply): ReasonCode | undefined =>
  (["no-database", "conflict"] as const).find((code) => declinedStatuses[code] === status);

/** Returns the refusal that another node has sent with this code, or null for other codes. */
export const declinedReply = (message: string, code?: ReasonCode): TextReply | null =>
  code === "no-database" || code === "conflict" ? { type: "text", status: declinedStatuses[code], message } : null;

const unknownEnding = "; whether this request was carried out is unknown";

/** Returns the error text for a request that may have been carried out, or still may be. */
export const unknownOutcome = (reason: string): string => `${reason}${unknownEnding}`;

/** Builds an error reply. Peers send no error code, so an unknown outcome is recognized by the message's suffix. */
export const errorReply = (message: string): Reply =>
  message.endsWith(unknownEnding) ? { type: "error", message, code: "OUTCOME_UNKNOWN" } : { type: "error", message };

/** Returns the reply to statements that may have been carried out, or still may be. */
export const unknownReply = (reason: string): Reply =>
  errorReply(reason.endsWith(unknownEnding) ? reason : unknownOutcome(reason));

/** Reasons to pass to `unknownOutcome`. */
export const lossTexts: Readonly<Record<LossReason, string>> = {
  "leadership-lost": reasonTexts["leadership-lost"],
  shutdown: "timed out waiting for the log at shutdown",
};

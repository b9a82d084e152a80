/** The kinds of `Reply` that the executor produces. They reach the protocol layer unchanged. */
import { type Failure, type FailureCode, type FailureStatus, kindOf } from "./failure.ts";

/** The complete body of a response. */
export interface JsonReply {
  readonly type: "json";
  readonly body: Uint8Array<ArrayBuffer>;
  /** Why the request has failed as a whole, which the body says too. Null if it has not. */
  readonly failure: Failure | null;
  /** Number of statements in the request, for metrics. Absent: they were not counted. */
  readonly statements?: number;
  /** Address of the node that has run the request. Absent: this node. */
  readonly servedBy?: string;
  /** True if this is the stored answer to an earlier request with the same idempotency key. */
  readonly isReplayed?: boolean;
}

/** An error with a status other than 200, whose body is plain text. The message is without the final newline. */
export interface TextReply extends Failure {
  readonly type: "text";
  readonly status: FailureStatus;
  /** Address of the node whose thread produced a 500. If absent, no header names a node. */
  readonly servedBy?: string;
}

/** A request that has failed before it had a response. rqlite's API reports that as a 200 with `{"results":[],"error":…}`. */
export interface ErrorReply extends Failure {
  readonly type: "error";
}

export const errorReply = ({ code, message }: Failure): ErrorReply => ({ type: "error", code, message });

/** Pass a `status` only where rqlite or a documented route departs from the usual one. */
export function textReply({ code, message }: Failure, status = kindOf({ code }).status): TextReply {
  return { type: "text", status, code, message };
}

export const refusal = (code: FailureCode, message: string): TextReply => textReply({ code, message });

export const unavailable = (message: string): TextReply => refusal("UNAVAILABLE", message);

/** Builds the reply to a libSQL or session request that has failed as a whole. */
export function failedReply(failure: Failure): JsonReply {
  const { message, code, extendedCode } = failure;
  // Some clients read `error`, others `message`.
  const json = JSON.stringify({ message, code, extended_code: extendedCode, error: message });
  return { type: "json", body: new TextEncoder().encode(json), failure };
}

/** Returns the writer's result for the COMMIT of a session. A null `error` means success. */
export const commitResult = (error: Failure | null): JsonReply => ({
  type: "json",
  body: new TextEncoder().encode(JSON.stringify(error ?? {})),
  failure: error,
});

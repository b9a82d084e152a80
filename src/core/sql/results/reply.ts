/** The kinds of `Reply` that the executor produces. They reach the protocol layer unchanged. */
import type { HranaError } from "./fault.ts";

/** The complete body of a response. */
export interface JsonReply {
  readonly type: "json";
  readonly body: Uint8Array<ArrayBuffer>;
  /** True if the request has failed as a whole, and the body has that error. */
  readonly failed: boolean;
  /** Number of statements in the request, for metrics. Absent: they were not counted. */
  readonly statements?: number;
  /** Address of the node that has run the request. Absent: this node. */
  readonly servedBy?: string;
  /** True if this is the stored answer to an earlier request with the same idempotency key. */
  readonly isReplayed?: boolean;
}

/** An error with a status other than 200, whose body is plain text. The message is without the final newline. */
export interface TextReply {
  readonly type: "text";
  readonly status: 400 | 401 | 404 | 408 | 409 | 422 | 500 | 501 | 503;
  readonly message: string;
  /** The error code for clients, where the status alone does not tell it. */
  readonly code?: string;
  /** Address of the node whose thread produced a 500. If absent, no header names a node. */
  readonly servedBy?: string;
}

/** Builds the reply to a libSQL or session request that has failed as a whole. */
export function failedReply({ message, code, extendedCode }: HranaError): JsonReply {
  // Some clients read `error`, others `message`.
  const json = JSON.stringify({ message, code, extended_code: extendedCode, error: message });
  return { type: "json", body: new TextEncoder().encode(json), failed: true };
}

/** Returns the writer's result for the COMMIT of a session. A null `error` means success. */
export const commitResult = (error: HranaError | null): JsonReply => ({
  type: "json",
  body: new TextEncoder().encode(JSON.stringify(error ?? {})),
  failed: error !== null,
});

import { type LogIndex, uncheckedTexts } from "../../base/mod.ts";
import type { CallBody, CallResult } from "../../peers/transport/mod.ts";
import {
  type CallName,
  type CallValues,
  lacksAbility,
  type NodeAddress,
  type ReasonCode,
} from "../../peers/wire/mod.ts";
import type { ActionReply, BackupReply, LoadFileReply, Reply } from "../../service/mod.ts";
import { keyRefusal, type TextReply } from "../../sql/results/mod.ts";
import { declinedReply, errorReply, textError, unknownOutcome, unknownReply, unsoundReply } from "../local/mod.ts";
import { type Attempt, refusedAttempt } from "./leader-retry.ts";

/** The index after which row changes are captured, or an error message. */
export type CaptureReply = { readonly since: LogIndex } | string;

/** Turns results of a call into replies to the client. */
export interface ReplyMapping<T, N extends CallName> {
  answered(value: CallValues[N], body: CallBody | null, leader: NodeAddress): T;
  refused(message: string, code?: ReasonCode): T;
  readonly unauthorized: T;
  /** Whether the call is safe to retry after a lost reply. */
  readonly isRetryable: boolean;
}

/** Returns the outcome of a call to the leader. */
export function attemptOf<T, N extends CallName>(
  result: CallResult<N>,
  mapping: ReplyMapping<T, N>,
  leader: NodeAddress,
): Attempt<T> {
  switch (result.type) {
    case "answered":
      return { type: "done", value: mapping.answered(result.value, result.body, leader) };
    case "unsent":
      return refusedAttempt(result.reason);
    case "unanswered":
      if (mapping.isRetryable) return refusedAttempt(result.reason);
      return { type: "done", value: mapping.refused(unknownOutcome(result.reason)) };
    case "failed":
      break;
  }
  const { error } = result;
  switch (error.type) {
    case "not-leader":
      return { type: "refused", reason: "not leader", leader: error.leader };
    case "not-open":
      return refusedAttempt("store not open");
    case "unauthorized":
      return { type: "done", value: mapping.unauthorized };
    case "refused":
      // The leader can't check the client's credentials yet.
      if (Object.values(uncheckedTexts).includes(error.message) && typeof mapping.unauthorized === "object")
        return { type: "done", value: { ...mapping.unauthorized, status: 503, message: error.message } };
      return { type: "done", value: mapping.refused(error.message, error.code) };
    case "unsupported":
      return { type: "done", value: mapping.refused(lacksAbility(leader)) };
    case "outdated":
      return { type: "done", value: mapping.refused(error.type) };
  }
}

/** Returns the leader's refusal of a client's credentials, with rqlite's status and text. */
const notAuthorized = (operation: string): TextReply => ({
  type: "text",
  status: 401,
  message: `remote ${operation} not authorized`,
});

/** `operation` names the endpoint in error messages. Only queries are safe to retry, because they change nothing. */
const statementMapping = (operation: string): ReplyMapping<Reply, "statements"> => ({
  answered: (value, body, { address: servedBy }) => {
    if (value.type === "error") return errorReply(value.message);
    if (value.type === "text") {
      const { served, ...text } = value;
      return served ? { ...text, servedBy } : text;
    }
    const { served, statements } = value;
    if (body instanceof ReadableStream) return { type: "stream", body, failed: !served, statements, servedBy };
    const reply = { type: "json", body: body ?? new Uint8Array(0), failed: !served, statements, servedBy } as const;
    return value.isReplayed === true ? { ...reply, isReplayed: true } : reply;
  },
  refused: errorReply,
  unauthorized: notAuthorized(operation),
  isRetryable: operation === "query",
});

export const statementMappings = {
  execute: statementMapping("Execute"),
  query: statementMapping("query"),
  request: statementMapping("Request"),
  load: statementMapping("load"),
} as const;

/**
 * The mapping for requests in open transactions, which are retried until a reply arrives. A refusal says nothing about earlier attempts, so
 * it becomes an unknown outcome.
 */
export const transactionMapping: ReplyMapping<Reply, "statements"> = {
  ...statementMappings.request,
  answered(value, body, leader) {
    // A 404 is definite, because only a request that would begin a transaction can get one.
    const isCertain = value.type === "json" || (value.type === "text" && value.status === 404);
    if (!isCertain) return unknownReply(value.message);
    return statementMappings.request.answered(value, body, leader);
  },
  refused: unknownReply,
  isRetryable: true,
};

/** Returns the outcome of a write with a client's idempotency key, which is safe to retry after a lost reply. */
export function keyedAttempt(
  result: CallResult<"statements">,
  mapping: ReplyMapping<Reply, "statements">,
  leader: NodeAddress,
): Attempt<Reply> {
  if (result.type === "unanswered") return result;
  if (result.type === "failed" && result.error.type === "unsupported")
    return {
      type: "done",
      value: keyRefusal("IDEMPOTENCY_UNSUPPORTED", `no idempotency keys yet: ${lacksAbility(leader)}`),
    };
  return attemptOf(result, mapping, leader);
}

/** Maps a refusal that follows a lost reply to an unknown outcome, because the earlier attempt may have succeeded. */
export function afterLostAnswer(attempt: Attempt<Reply>): Attempt<Reply> {
  if (attempt.type !== "done" || "body" in attempt.value) return attempt;
  const { value } = attempt;
  return { type: "done", value: unknownReply("message" in value ? value.message : value.type) };
}

export const loadMapping: ReplyMapping<LoadFileReply, "load"> = {
  // The body is a warning. Older leaders send none.
  answered: (_value, body, { address }) => ({
    type: "done",
    servedBy: address,
    warning: body instanceof Uint8Array && body.length > 0 ? new TextDecoder().decode(body) : null,
  }),
  refused: (message, code) =>
    code === "unsound-file"
      ? unsoundReply(message)
      : (declinedReply(message, code) ?? textError(`remote node failed to load: ${message}`)),
  unauthorized: notAuthorized("load"),
  isRetryable: false,
};

export const indexMapping: ReplyMapping<LogIndex | null | Reply, "read-index"> = {
  answered: ({ index }) => index,
  refused: errorReply,
  unauthorized: notAuthorized("query"),
  isRetryable: true,
};

export const backupMapping: ReplyMapping<BackupReply, "backup"> = {
  answered: (_value, body, { address }) => ({ type: "stream", body: streamOf(body), servedBy: address }),
  refused: (message, code) => declinedReply(message, code) ?? textError(message),
  unauthorized: notAuthorized("backup"),
  isRetryable: true,
};

export const leaseMapping: ReplyMapping<CallValues["lease"] | TextReply, "lease"> = {
  answered: (value) => value,
  refused: (message, code) => declinedReply(message, code) ?? { type: "text", status: 503, message },
  unauthorized: notAuthorized("lease"),
  isRetryable: true,
};

/** Returns the mapping for a call that a member makes on its own behalf. Errors are plain strings. */
const memberMapping = <T, N extends CallName>(answered: (value: CallValues[N]) => T): ReplyMapping<T | string, N> => ({
  answered,
  refused: (message) => message,
  unauthorized: "the leader takes this node for no member",
  isRetryable: true,
});

export const captureMapping = memberMapping<CaptureReply, "keep-capturing">(({ since }) => ({ since }));
/** Null means that named databases are now enabled. */
export const databasesMapping = memberMapping<null, "use-databases">(() => null);

/** Returns the mapping for a change of the cluster. */
export const actionMapping = (operation: string): ReplyMapping<ActionReply, "remove" | "stepdown"> => ({
  answered: (_value, _body, { address }) => ({ type: "done", servedBy: address }),
  refused: textError,
  unauthorized: notAuthorized(operation),
  isRetryable: false,
});

const streamOf = (body: CallBody | null): ReadableStream<Uint8Array> =>
  body instanceof ReadableStream ? body : new Blob(body === null ? [] : [body]).stream();

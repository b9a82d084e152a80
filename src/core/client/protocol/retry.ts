/**
 * The retry policy of the library, the shell and the console: what a response says about an attempt, and what the call does next.
 *
 * A call tries the nodes in turn until one answers, or until it has tried them all and its time is up. Sending it again is safe as long as no
 * attempt can have changed anything. Once the response to a write is *lost*, the write may only be sent again with an idempotency key or a
 * session's baton, by which the leader recognizes it. From then on, only an answer about the transaction itself tells what happened. Any other
 * end is `OUTCOME_UNKNOWN`, so that the application never takes a write for failed that has been applied.
 */
import { enqueueTimeout, lacksLeader, noLeader, staleRead } from "../../base/protocol/mod.ts";
import { type CodedError, failure, type HranaFailure, refusalCode, staleFailure, statementFailure } from "./errors.ts";
import type { IdempotencyKey } from "./idempotency.ts";

/**
 * Determines whether a request may be retried after its response is lost. A `read` changes nothing. A `continuation`
 * has the baton of a session, by which any node can deduplicate it. A `write` could be applied twice, unless it has a key.
 */
export type RequestKind = "read" | "continuation" | "write";

/** The outcome of one attempt. `unsent` means that nothing happened, and `lost` that the node may have run the request. */
export type Attempt<T> =
  | { readonly type: "done"; readonly value: T }
  | { readonly type: "refused"; readonly error: CodedError; readonly isOfTransaction: boolean }
  | { readonly type: "unsent" | "lost"; readonly reason: string; readonly isUnconnected?: true };

export type FailedAttempt = Exclude<Attempt<never>, { type: "done" }>;
export type Unanswered = Exclude<FailedAttempt, { type: "refused" }>;

const tooLong = "the request is over -http-header-max. A live query has its values in its URL";

type NodeFailure = HranaFailure & { readonly retryable?: true };

const refused = (error: CodedError, isOfTransaction = false): Attempt<never> => ({
  type: "refused",
  error,
  isOfTransaction,
});

/** Classifies an error response. `known` is the error as a node has reported it, by default in Hrana's JSON. Without one, it may be a proxy's. */
export function attemptOf(
  status: number,
  text: string,
  isStatement: boolean,
  known: NodeFailure | null = parseFailure(text),
): Attempt<never> {
  const message = known?.message ?? (text.trim().slice(0, 500) || `status ${status}`);
  const foreign = `status ${status}, which does not come from a quolite node: ${message}`;
  if (status === 401 || status === 403) return refused(failure("UNAUTHORIZED", message));
  if (status === 414 || status === 431) return refused(failure("FAILED", tooLong));
  if (status === 200) return { type: "lost", reason: foreign };
  if (known !== null) return attemptOfFailure(known);
  if (status >= 500) return { type: "lost", reason: message };
  return refused(isStatement ? failure("FAILED", foreign) : failure(refusalCode(status, message), message));
}

function attemptOfFailure(known: NodeFailure): Attempt<never> {
  const { code, message } = known;
  if (code === "UNAVAILABLE" || (code === "FAILED" && (known.retryable || lacksLeader(message))))
    return { type: "unsent", reason: message };
  if (code === "FAILED" && message === staleRead) return { type: "unsent", reason: message };
  if (code === "OUTCOME_UNKNOWN") return { type: "lost", reason: message };
  if (code === "INVALID_REQUEST" || code === "FAILED") return refused(failure("FAILED", message));
  return refused(statementFailure(known), true);
}

function parseFailure(text: string): NodeFailure | null {
  try {
    const error = JSON.parse(text);
    // Gateways send JSON errors too, but only a node has the same string in `error` and `message`.
    return typeof error.code === "string" && typeof error.error === "string" && error.error === error.message
      ? error
      : null;
  } catch {
    return null;
  }
}

/** Errors that are the stored outcome of a write with a key. The others say nothing about an earlier attempt. */
export const outcomeCodes =
  /^(?:SQL(?!ITE_BUSY)|ARGS_|ANSWER_|LEASE_LOST|TRANSACTION_UNSUPPORTED|IDEMPOTENCY_(?:KEY|SEQ))/;

/** A call, and what its attempts have shown so far. */
export interface CallState {
  readonly kind: RequestKind;
  /** The key that the application has passed. Without one, `key` is automatic. */
  readonly ownKey: string | undefined;
  key: IdempotencyKey | null;
  /** Whether the key is automatic and no attempt has had a connection, so that not even a proxy can have a copy. */
  isUnseen: boolean;
  /** The node and the reason of the last failover. */
  reason?: string;
  /** The same for the last attempt that may have applied the write, if any. */
  lost?: string;
  /** The same for the last attempt that found the writer busy, if any. */
  busy?: string;
  /** Monotonic time at which the retries end, which the first failover sets. */
  endMs?: number;
}

export function beginCall(kind: RequestKind, key: IdempotencyKey | null, ownKey: string | undefined): CallState {
  const call: CallState = { kind, key, ownKey, isUnseen: key !== null && ownKey === undefined };
  // A key with a sequence number is automatic, and the application can only have one from an `OUTCOME_UNKNOWN`.
  if (ownKey !== undefined && key?.[1] !== undefined) call.lost = "any node since its first attempt";
  return call;
}

/** Adds an attempt that no node has answered to the call's state. `endMs` is the deadline if this is the first one. */
export function recordFailover(call: CallState, { type, reason }: Unanswered, node: string, endMs: number): void {
  call.reason = `${node}: ${reason}`;
  if (type === "lost" && call.kind !== "read") call.lost = call.reason;
  if (reason === enqueueTimeout) call.busy = call.reason;
  call.endMs ??= endMs;
}

export interface RetryFacts extends Readonly<CallState> {
  /** Whether the last attempt had the key, which is left out after `IDEMPOTENCY_UNSUPPORTED`. */
  readonly hasKey: boolean;
  readonly hasTriedAll: boolean;
  readonly isClosed: boolean;
  /** Whether the call doesn't wait for a cluster that has no leader. */
  readonly expectsOutages: boolean;
  readonly monotonicMs: number;
}

export type RetryDecision =
  | { readonly type: "retry" }
  /** The leader can't tell whether the write has run. The call fails with `error`, unless it can use a ticket that the message offers. */
  | { readonly type: "renew"; readonly error: CodedError; readonly key: IdempotencyKey }
  | { readonly type: "fail"; readonly error: CodedError };

export function decideRetry(attempt: FailedAttempt, facts: RetryFacts): RetryDecision {
  if (attempt.type === "refused") return decideRefusal(attempt, facts);
  const { lost, busy, hasKey, endMs = 0 } = facts;
  const isStale = attempt.reason === staleRead;
  const isOffline = isStale || (facts.expectsOutages && attempt.reason === noLeader);
  const isOver = facts.isClosed || (facts.hasTriedAll && (isOffline || facts.monotonicMs >= endMs));
  const couldRunTwice = facts.kind === "write" && !hasKey;
  if (lost && (isOver || couldRunTwice)) return fail(hasKey ? resumable(unknown(lost), facts) : unknown(lost));
  if (!isOver) return { type: "retry" };
  if (isStale) return fail(staleFailure());
  if (busy)
    return fail(failure("UNAVAILABLE", `the write waited too long for other writes, and was not applied: ${busy}`));
  return fail(failure("UNAVAILABLE", `no node is available. The last one tried was ${facts.reason}`));
}

function decideRefusal(
  { error, isOfTransaction }: FailedAttempt & { type: "refused" },
  facts: RetryFacts,
): RetryDecision {
  const { key, ownKey, lost } = facts;
  const { code, message } = error;
  // An automatic key counts as reused if a copy of the write has run with its earlier ticket.
  const isKeyStale = code === "IDEMPOTENCY_SEQ_STALE" || (ownKey === undefined && code === "IDEMPOTENCY_KEY_REUSED");
  // Even a first attempt may have run, as a copy from a proxy.
  if (key !== null && isKeyStale)
    return { type: "renew", error: resumable(failure("OUTCOME_UNKNOWN", message), facts), key };
  // Only an error of the transaction itself tells what became of an earlier attempt.
  return fail(lost && !isOfTransaction ? unknown(lost) : error);
}

const fail = (error: CodedError): RetryDecision => ({ type: "fail", error });

/** Returns the error for a write whose response was lost. */
const unknown = (reason: string): CodedError =>
  failure("OUTCOME_UNKNOWN", `the write may have happened, but there was no response from ${reason}`);

/** Adds the key with which the application can safely repeat the call. */
const resumable = (error: CodedError, { key, ownKey }: RetryFacts): CodedError =>
  Object.assign(error, { key: ownKey ?? key?.join("#") });

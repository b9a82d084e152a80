/**
 * Decides what a call does after a failed attempt.
 *
 * A call tries the nodes in turn until one answers, or until it has tried them all and its time is up. Sending it again is safe as long as no
 * attempt can have changed anything. Once the response to a write is *lost*, the write may only be sent again with an idempotency key or a
 * session's baton, by which the leader recognizes it. From then on, only an answer about the transaction itself tells what happened. Any other
 * end is `OUTCOME_UNKNOWN`, so that the application never takes a write for failed that has been applied.
 */
import { protocolTexts } from "../../base/mod.ts";
import { type DatabaseError, failure, staleFailure } from "../mod.ts";
import type { IdempotencyKey } from "../protocol/mod.ts";
import type { Attempt } from "./attempt.ts";
import type { RequestKind } from "./retry-rules.ts";

export type FailedAttempt = Exclude<Attempt<never>, { type: "done" }>;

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

export interface RetryFacts extends Readonly<CallState> {
  /** Whether the last attempt had the key, which an old node doesn't get. */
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
  | { readonly type: "renew"; readonly error: DatabaseError; readonly key: IdempotencyKey }
  | { readonly type: "fail"; readonly error: DatabaseError };

export function decideRetry(attempt: FailedAttempt, facts: RetryFacts): RetryDecision {
  if (attempt.type === "refused") return decideRefusal(attempt, facts);
  const { lost, busy, hasKey, endMs = 0 } = facts;
  const isStale = attempt.reason === protocolTexts.staleRead;
  const isOffline = isStale || (facts.expectsOutages && attempt.reason === protocolTexts.noLeader);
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
  const isUndecided = code === "IDEMPOTENCY_SEQ_STALE" || (ownKey === undefined && code === "IDEMPOTENCY_KEY_REUSED");
  // Even a first attempt may have run, as a copy from a proxy.
  if (key !== null && isUndecided)
    return { type: "renew", error: resumable(failure("OUTCOME_UNKNOWN", message), facts), key };
  // Only an error of the transaction itself tells what became of an earlier attempt.
  return fail(lost && !isOfTransaction ? unknown(lost) : error);
}

const fail = (error: DatabaseError): RetryDecision => ({ type: "fail", error });

/** Returns the error for a write whose response was lost. */
const unknown = (reason: string): DatabaseError =>
  failure("OUTCOME_UNKNOWN", `the write may have happened, but there was no response from ${reason}`);

/** Adds the key with which the application can safely repeat the call. */
const resumable = (error: DatabaseError, { key, ownKey }: RetryFacts): DatabaseError =>
  Object.assign(error, { key: ownKey ?? key?.join("#") });

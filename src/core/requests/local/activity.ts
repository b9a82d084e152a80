/** How a request or transaction presents itself to the `ActivityMonitor`, and what its client hears when an administrator ends it. */

import { protocolTexts } from "../../base/mod.ts";
import type { ActivityState, Caller, EndOutcome, EndRemotely } from "../../service/mod.ts";
import { encodeErrors, type KnownSchema, notBegun, splitBatch } from "../../sql/request/mod.ts";
import {
  errorReply,
  type Failure,
  type JsonReply,
  kindOf,
  type LocalOptions,
  plainFailure,
  type StatementOptions,
} from "../../sql/results/mod.ts";
import type { LocalReply } from "./refusal-reply.ts";

/** A snapshot of a request or transaction. The costly parts are functions, because they are needed only for the rows that are shown. */
export interface Activity {
  readonly state: ActivityState;
  readonly holdsLock: boolean;
  readonly database: string | null;
  readonly caller: Pick<Caller, "remoteAddress"> & Partial<Pick<Caller, "authorization">>;
  /** Absent if it has to be found from the caller's credentials. */
  readonly user?: string | null;
  /** True for a write that the node at `caller.remoteAddress` sends again unless it gets a reply. */
  readonly isRetried?: boolean;
  /** For a batch of queued writes that is running, the position of the one that this activity stands for. */
  readonly batchPlace?: number;
  /** Returns the statements without their values, or a description in parentheses. */
  sql(schema: KnownSchema): string;
  /** See `correlationIdOf`. Null unless the request is forwarded. */
  correlationId?(): string | null;
  end(remotely: EndRemotely): EndOutcome | Promise<EndOutcome>;
}

export interface TrackedActivity {
  /** Unique within this process. */
  readonly name: string;
  /** Monotonic time. */
  readonly sinceMs: number;
  readonly activity: Activity;
}

/** No release retries this code, and a client whose earlier attempt got no reply still reports that attempt as unknown. */
export const endedReply = errorReply(plainFailure(protocolTexts.ended));
/** Clients replay a transaction that a failover may have rolled back, but never after this code. */
export const endedTransaction: Failure = {
  message: protocolTexts.rolledBack + protocolTexts.ended,
  code: "SQLITE_INTERRUPT",
};

/**
 * Returns the reply to a batch that was rolled back to end its write at `place`. The queue sends the others again. An empty write may have
 * been applied in an earlier round, so it is left out, unless this node has emptied it to refuse it.
 */
export function endedBatchReply(batch: Uint8Array, parts: LocalOptions["parts"], place: number): JsonReply {
  const others = (splitBatch(batch) ?? []).flatMap(({ length }, at) =>
    at !== place && (length > 0 || parts?.[at]?.refusal !== undefined) ? at : [],
  );
  const faults = new Map<string, readonly number[]>([[protocolTexts.ended, [place]]]);
  if (others.length > 0) faults.set(notBegun, others);
  return { type: "json", body: encodeErrors(faults), failure: null };
}

export const hasEnded: EndOutcome = { type: "ended" };
export const isCommitting: EndOutcome = { type: "conflict", reason: "it is committing, so it can no longer be ended" };

/** Derives the administrator's answer from the client's reply, so that the two can't disagree. */
export function endOutcomeOf(reply: LocalReply): EndOutcome {
  const failure = "failure" in reply ? reply.failure : "code" in reply ? reply : null;
  if (failure?.message === endedReply.message || failure?.message === endedTransaction.message) return hasEnded;
  if (failure !== null && kindOf(failure).effect === "unknown") return { type: "unknown", reason: failure.message };
  return { type: "not-found" };
}

const hashedBytesMax = 1024;
export const correlationPrefix = "link ";

/**
 * Returns a name for a forwarded request that both nodes can compute, so that forwarding carries nothing for it. `origin` is the follower's
 * address. A write's correlation ID is unique by its key or forward ID, whereas identical reads share one.
 */
export function correlationIdOf(
  origin: string,
  { target: { database }, once: { idempotencyKey } }: StatementOptions,
  body: Uint8Array,
  forwardId: bigint | null,
): string {
  // The leader clears the last digit of an automatic key, which marks a resumed call.
  const key = idempotencyKey?.seq ? `${idempotencyKey.key.slice(0, -1)} ${idempotencyKey.seq}` : idempotencyKey?.key;
  const identity = key ?? forwardId;
  const bytes = [...new TextEncoder().encode(`${database} ${identity}`), ...body.subarray(0, hashedBytesMax)];
  const fnvHash = bytes.reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193), 0x811c9dc5);
  return `${correlationPrefix}${origin} ${fnvHash >>> 0}`;
}

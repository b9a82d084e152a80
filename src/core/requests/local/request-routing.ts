import type { ConnectionInfo } from "../../ports/mod.ts";
import { type Caller, housekeeper, OwnSql, type Reply, type RequestOptions } from "../../service/mod.ts";
import type { ValuesKind } from "../../sql/kinds/mod.ts";
import { hasSql } from "../../sql/kinds/mod.ts";
import { plainWrite, type RequestSummary, summaryOf } from "../../sql/request/mod.ts";
import { type Rerun, refusal } from "../../sql/results/mod.ts";
import type { SqlWork, WatchedResults, Work, WorkOf } from "../../storage/work/mod.ts";
import type { DirectEffect, DirectWrite } from "../../storage/writer/mod.ts";
import type { LocalReply } from "./refusal-reply.ts";

export type StatementWork = SqlWork & WorkTerms;
export type SqlRequest = Work & WorkTerms;

/** A write of the embedded library, which needs no JSON if it runs inline. */
export interface ValuesWork extends WorkOf<ValuesKind, DirectWrite>, WorkTerms {
  /** Returns the same write as a request, for the engine thread. */
  encode(write: DirectWrite): SqlWork;
  /** Receives the result of an inline write, instead of a reply. */
  wrote(effect: DirectEffect): void;
}

interface WorkTerms {
  /** A read that only waits for its consistency level, and so needs no reader thread. Its reply may be empty. */
  readonly isBarrier?: boolean;
  readonly requestOptions: Pick<RequestOptions, "options" | "level" | "freshnessMs" | "freshnessStrict"> &
    Partial<Pick<RequestOptions, "timeoutMs" | "slotTimeoutMs" | "isForSession" | "mayMove" | "mayUseLeader">>;
  /** Receives the results of live queries. The reply is empty then. */
  watched?(results: WatchedResults): void;
  /** True for a run of several live queries. */
  readonly isShared?: boolean;
  /** True if another node has sent it. */
  readonly isForwarded?: boolean;
  /** Monotonic time at which a forwarded write is refused unless it has started. */
  readonly startByMs?: number | undefined;
  /** For writes that must run only once (`IdempotentWrites`), or only in one term. */
  readonly write?: {
    readonly forwardId: bigint | null;
    /** True if an earlier attempt got no reply. */
    readonly isRetry?: boolean;
    /** Checked just before the write is dispatched. Returning false refuses it with `not-leader`. */
    isAllowed(): boolean;
  };
}

/** Returns the request summary. Skips parsing when the SQL cannot affect routing. */
export function summaryOfWork(work: SqlRequest): RequestSummary {
  if (!hasSql(work)) return plainWrite;
  const { kind, body } = work;
  const matters = kind.isHrana || kind.isContinuation || !(kind.isReadOnly || kind.isLoad);
  return matters ? summaryOf(kind.format, body) : plainWrite;
}

/** Marks a stream request to run in a session on the leader. Such a request is never retried, so it may commit. */
export const forSession = <Call extends SqlRequest>(work: Call): Call => ({
  ...work,
  requestOptions: { ...work.requestOptions, isForSession: true },
});

const isForSession = (work: SqlRequest): boolean => work.kind.isOfStream && work.requestOptions.isForSession === true;

/** Returns whether a request uses or creates state that only the leader holds: an open transaction or temporary objects. */
export const needsSession = (work: SqlRequest, { baton, leavesOpen, isTemporary }: RequestSummary): boolean =>
  baton !== null || leavesOpen !== null || isTemporary || isForSession(work);

/** Returns false if all keywords of a request were read, and none of them commits more than statistics. */
export const mayCommit = ({ commits, isPartial }: RequestSummary): boolean =>
  commits === "implicitly" || commits === "explicitly" || isPartial;

/** Returns whether a session request may be retried after an unknown outcome. The next leader recognizes a retry by its baton. */
export function isRetryable(work: SqlRequest, summary: RequestSummary): boolean {
  if (summary.baton !== null) return true;
  if (mayCommit(summary) || isForSession(work)) return false;
  // A request that may be retried can't store statistics before its BEGIN. One with a key must give them up, because it would be refused.
  return summary.commits === "never" || hasKey(work);
}

/** Returns whether a stream's first request may be retried, by the node that has forwarded it, or by a client that relies on its key. */
export const mayArriveAgain = (work: SqlRequest, { commits }: RequestSummary): boolean =>
  (work.isForwarded === true || hasKey(work)) && !isForSession(work) && commits !== "explicitly";

/** The leader refuses a forwarded write that hasn't started at its timeout. The follower waits up to this much longer for that refusal. */
export const refusalMsMax = 500;

/** Returns the time that a refusal gets to reach a follower, for a request with this timeout. */
export const refusalMsOf = (timeoutMs: number): number => Math.min(refusalMsMax, timeoutMs / 4);

/** Returns the rerun that a stream's request needs if it was rolled back because it left a transaction open, or else null. */
export const rerunOf = (reply: LocalReply): Rerun<"session"> | null =>
  reply.type === "json" ? (reply.failure?.rerun ?? null) : null;

/** Returns whether a request may write, and has its client's idempotency key. */
export const hasKey = ({ kind, requestOptions }: SqlRequest): boolean =>
  requestOptions.options.once.idempotencyKey !== undefined && !kind.isReadOnly;

/** Returns whether a forwarding node sends a request again, `forSession`, after a reply that asks for a rerun. */
export const mayMove = (work: SqlRequest): boolean => work.kind.isOfStream && !hasKey(work);

/** Marks a request for the leader if it `mayMove`. */
export const movable = <Call extends SqlRequest>(work: Call): Call =>
  mayMove(work) ? { ...work, requestOptions: { ...work.requestOptions, mayMove: true } } : work;

/** Only the writer stores keys, so a session can't take one for a request that may commit before the client has a baton. */
export const keyInSession = refusal(
  "IDEMPOTENCY_UNSUPPORTED",
  "an idempotency key can't be used with a write that leaves a transaction open or creates temporary objects: leave the key out",
);

/** Returns whether the request goes through the log. A `/db/request` at level `strong` always does. */
export function isWrite(work: SqlRequest, summary: RequestSummary): boolean {
  const { kind, requestOptions } = work;
  if (kind.isWrite || needsSession(work, summary)) return true;
  if (kind.isReadOnly) return false;
  return summary.writes || (requestOptions.level === "strong" && !kind.isHrana);
}

/** Returns whether a request is read-only according to its keywords, and has no PRAGMA that the node might have to warn about. */
export const isPlainRead = (work: SqlRequest, summary: RequestSummary): boolean =>
  work.kind.type === "statements" && summary.pragmas.length === 0 && !isWrite(work, summary);

/** Returns whether a request belongs to an open transaction, or to a stream with temporary objects. */
export const isTransactional = ({ kind, body }: SqlWork): boolean => summaryOf(kind.format, body).baton !== null;

/** Treats a half-closed connection as closed, because that client can't send its transaction's next request. */
export const impatient = (client: ConnectionInfo & Partial<Caller>): Caller => ({
  isClosed: () => client.isClosed(true),
  remoteAddress: client.remoteAddress,
  authorization: client.authorization ?? null,
  isEmbedded: client.isEmbedded === true,
});

/** Returns a client for internal SQL that is never forwarded. What only a leader can run fails with `no-leader` on a follower. */
export function localSql(
  local: { statements(work: SqlRequest, caller: Caller): LocalReply | Promise<LocalReply> },
  caller = housekeeper,
): OwnSql {
  return new OwnSql({ submit: async (call) => withoutLeader(await local.statements(call, caller)) }, caller);
}

export const withoutLeader = (reply: LocalReply): Reply =>
  reply.type === "not-leader" ? { type: "no-leader" } : reply;

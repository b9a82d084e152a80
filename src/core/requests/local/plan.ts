/**
 * Decides where a request goes. `planOf` looks only at the request: at its kind, its options, and a summary of its SQL's keywords. A
 * node passes the plan along with the request, because it stays valid when the node's role changes.
 *
 *     request                                      place     on a follower   retry
 *     continues a transaction                      session   forwards        baton
 *     leaves one open, or makes temporary objects  session   forwards        baton, or never if it may commit before it has one
 *     the same with a key, if it may commit        nowhere
 *     surely writes, or is a strong /db/request    writer    forwards        key, or else forward-id
 *     seems to read                                inline    by its level    the same, or harmless if it can't write
 *     the same with PRAGMAs, or only inspects SQL  reader    by its level    the same
 *
 * Only a libSQL stream can leave something open, and `/db/transaction` begins one. A BEGIN in `/db/execute` ends with its request.
 *
 * Keywords can mislead, which only costs time: a request that turns out to need another place has had no effect, and runs again there.
 * `sql/results/rerun.ts` lists the reasons. What depends on the node's state is decided later: whether a write runs inline, in a group or
 * aside (`WriteTask`), and whether a read is short enough for the main thread (`ShortReads`).
 */
import type { ReadLevel } from "../../service/mod.ts";
import { hasSql } from "../../sql/kinds/mod.ts";
import { plainWrite, type RequestSummary, summaryOf } from "../../sql/request/mod.ts";
import { hasKey, isForSession, type SqlRequest } from "./sql-request.ts";

/**
 * Where a request runs first.
 * - `inline`: on the main thread, without a task if its consistency level needs no wait. Otherwise like `reader`.
 * - `reader`: on a snapshot, by a task that waits for its consistency level. The task still tries the main thread before a reader thread.
 * - `writer`: through the log.
 * - `session`: on the leader's connection for an open transaction or for temporary objects.
 * - `nowhere`: it is refused, because it has an idempotency key and may commit in a session, where no key can be stored.
 */
export type Place = "inline" | "reader" | "writer" | "session" | "nowhere";

/**
 * What a node that doesn't lead does with a request: it `runs` it on its own copy, `forwards` it, or `needs-leader` for a read. Such a
 * read runs on the leader, or here at an index from the leader if it is linearizable.
 */
export type OnFollower = "runs" | "needs-leader" | "forwards";

/**
 * Why a forwarded request may be sent again after its reply was lost: it is `harmless`, or the next leader recognizes it by its
 * `forward-id`, its client's `key` or its `baton`. One that may commit before it has a baton is `never` sent again.
 */
export type Retry = "harmless" | "forward-id" | "key" | "baton" | "never";

export interface Plan {
  readonly place: Place;
  readonly onFollower: OnFollower;
  readonly retry: Retry;
  /** True if it is subject to the node's write gate. An open transaction meets the gate only when it commits. */
  readonly isGated: boolean;
  /** True if a stream's request may run again in a session, should it turn out to leave a transaction open. */
  readonly mayMove: boolean;
  readonly summary: RequestSummary;
}

export function planOf(request: SqlRequest): Plan {
  const summary = summaryFor(request);
  const needsSession =
    summary.baton !== null || summary.leavesOpen !== null || summary.isTemporary || isForSession(request);
  const retry = needsSession ? retryInSession(request, summary) : retryOf(request);
  const writes = needsSession || goesThroughLog(request, summary);
  return {
    place: needsSession ? placeOfSession(request, retry) : writes ? "writer" : placeOfRead(request, summary),
    onFollower: writes || setsForeignKeys(request, summary) ? "forwards" : readOnFollower(request.requestOptions.level),
    retry,
    isGated: writes && summary.baton === null && request.kind.type !== "commit",
    mayMove: request.kind.isOfStream && !hasKey(request),
    summary,
  };
}

/** The plan of a write that the leader makes without a body of SQL: a direct write, or the commit of one that has run aside. */
export const leaderWritePlan: Plan = {
  place: "writer",
  onFollower: "forwards",
  retry: "never",
  isGated: false,
  mayMove: false,
  summary: plainWrite,
};

/** Skips the scan where no keyword could change the plan: in rqlite's dialect, a query never writes and a load always does. */
function summaryFor(request: SqlRequest): RequestSummary {
  if (!hasSql(request)) return plainWrite;
  const { kind } = request;
  const isSettled = (kind.isReadOnly || kind.isLoad) && !kind.isHrana && !kind.isContinuation;
  return isSettled ? plainWrite : summaryOf(kind.format, request.body);
}

/** As in rqlite, a `/db/request` at level `strong` goes through the log even if it only reads. */
function goesThroughLog({ kind, requestOptions }: SqlRequest, summary: RequestSummary): boolean {
  if (!kind.isMixed) return kind.isWrite;
  return summary.writes || (requestOptions.level === "strong" && !kind.isHrana);
}

const placeOfSession = (request: SqlRequest, retry: Retry): Place =>
  retry === "never" && hasKey(request) ? "nowhere" : "session";

/** A serving thread answers `inline` reads by itself, but only the main thread can warn about a PRAGMA that has no effect. */
const placeOfRead = ({ kind }: SqlRequest, { pragmas }: RequestSummary): Place =>
  kind.type === "statements" && pragmas.length === 0 ? "inline" : "reader";

/** The node resolves `auto` by its own role, and refuses the read as `no-leader` if that needs the leader. */
const readOnFollower = (level: ReadLevel): OnFollower =>
  level === "none" || level === "auto" ? "runs" : "needs-leader";

/**
 * Only the leader keeps a standalone `PRAGMA foreign_keys`. A libSQL client that reads the local copy stays with it, so that it can
 * connect while its node is offline.
 */
const setsForeignKeys = ({ kind, requestOptions }: SqlRequest, summary: RequestSummary): boolean =>
  summary.loneForeignKeys !== null && !kind.isReadOnly && (!kind.isHrana || requestOptions.level === "linearizable");

function retryOf(request: SqlRequest): Retry {
  if (request.kind.isReadOnly) return "harmless";
  return hasKey(request) ? "key" : "forward-id";
}

function retryInSession(request: SqlRequest, summary: RequestSummary): Retry {
  if (summary.baton !== null) return "baton";
  if (mayCommit(summary) || isForSession(request)) return "never";
  // A request that may be retried can't store statistics before its BEGIN. One with a key must give them up, because it would be refused.
  return summary.commits === "never" || hasKey(request) ? "baton" : "never";
}

/** Returns false if all keywords of a request were read, and none of them commits more than statistics. */
export const mayCommit = ({ commits, isPartial }: RequestSummary): boolean =>
  commits === "implicitly" || commits === "explicitly" || isPartial;

/** Returns whether a stream's first request may be retried, by the node that has forwarded it, or by a client that relies on its key. */
export const mayArriveAgain = (request: SqlRequest, { commits }: RequestSummary): boolean =>
  (request.isForwarded === true || hasKey(request)) && !isForSession(request) && commits !== "explicitly";

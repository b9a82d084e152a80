/**
 * How long a request's SQL may run. A request has its own `db_timeout`, or else the node's `-db-timeout`. A named database may have a
 * `timeout_ms` too, and the lower of the two applies. A session (an open transaction) ignores `db_timeout`, so that parameter does not
 * replace the node's limit there.
 */

import type { RequestKind } from "../../sql/kinds/mod.ts";
import type { DatabaseLimits } from "../../sql/request/mod.ts";
import { liftedTimeoutMs, type StatementOptions } from "../../sql/results/mod.ts";

/** Where a request runs. A long write that has stepped aside keeps the limit of the writer. */
type RunPlace = "reader" | "writer" | "session";

/** Default timeout for a user who is bound to a database without its own timeout. A session may hold the lock equally long. */
const confinedTimeoutMs = 5000;

const ownTimeoutMs = (options: StatementOptions, place: RunPlace): number =>
  place === "session" ? 0 : options.limits.dbTimeoutMs;

/** Gives `-db-timeout` to a request without a limit of its own. A load is exempt, so that the limit can't get in the way of a restore. */
export function withDefaultTimeout<Request extends { readonly kind: RequestKind; readonly options: StatementOptions }>(
  request: Request,
  { defaultTimeoutMs = 0 }: { readonly defaultTimeoutMs?: number },
  place: RunPlace,
): Request {
  const { kind, options } = request;
  const isExempt = kind.isLoad || options.limits.dbTimeoutMs === liftedTimeoutMs;
  if (defaultTimeoutMs === 0 || isExempt || ownTimeoutMs(options, place) > 0) return request;
  return { ...request, options: { ...options, limits: { ...options.limits, defaultTimeoutMs } } };
}

/** Returns the time limit for the options from `withDefaultTimeout`, or 0 for none. The default database has empty `limits`. */
export function timeoutMsOf(options: StatementOptions, limits: DatabaseLimits, place: RunPlace): number {
  const { isConfined } = options.target;
  const requestMs = options.limits.defaultTimeoutMs ?? ownTimeoutMs(options, place);
  if (requestMs === liftedTimeoutMs && !isConfined) return 0;
  // Other databases wait for the writer and for a session's thread.
  const databaseMs = limits.timeoutMs ?? (isConfined && place !== "reader" ? confinedTimeoutMs : 0);
  return databaseMs === 0 || requestMs === 0 ? databaseMs + requestMs : Math.min(databaseMs, requestMs);
}

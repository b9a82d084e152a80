/** client/protocol: the parts of an HTTP client that the library, the shell and the console share. */
export { asOwnSql, codeHeader, defaultDatabase, noLeader, waitingPrefix } from "../../base/protocol/mod.ts";
export {
  failure,
  type HranaFailure,
  ownError,
  ownErrors,
  refusalCode,
  staleFailure,
  statementFailure,
} from "./errors.ts";
export {
  type IdempotencyKey,
  KeySlots,
  keyParameter,
  lastingTicketMs,
  ticketMs,
  ticketRequest,
  ticketSql,
  withKey,
} from "./idempotency.ts";
export { linesOf } from "./lines.ts";
export {
  type Attempt,
  attemptOf,
  beginCall,
  type CallState,
  decideRetry,
  type FailedAttempt,
  outcomeCodes,
  type RequestKind,
  recordFailover,
} from "./retry.ts";
export { backoffMs, isHarmlessPragma, nextNode, retryMs, withDatabase } from "./routing.ts";
export {
  attemptOfResponse,
  type Channel,
  errorTextOf,
  explainedText,
  type NodeResponse,
  sendIdempotent,
  type TextResponse,
} from "./rqlite-call.ts";
export type { StatementCost } from "./statement-cost.ts";

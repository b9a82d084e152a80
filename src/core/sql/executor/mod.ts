/** sql/executor: runs the statements of a request by the rules of rqlite or Hrana. */
export { analyse } from "./analyse.ts";
export { compileError } from "./compile-write.ts";
export * from "./direct-runner.ts";
export { bodyAfterRollback, replyAfterEnd } from "./ended-transaction.ts";
export {
  HranaSession,
  lostStep,
  type MovedSession,
  notMoved,
  type SessionRequest,
  type SessionStep,
} from "./hrana-session.ts";
export { RunContext } from "./run-context.ts";
export type { SessionOptions } from "./session-scope.ts";
export { StatementRunner } from "./statement-runner.ts";
export {
  decodeRecord,
  encodeRecord,
  type RecordSpill,
  type SpilledRecord,
  type TransactionRecord,
} from "./transaction-record.ts";

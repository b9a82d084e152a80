/** client/calls: the public types of a `Database`, and the arguments, results and errors of its calls. */

export { type BatchResponse, batchResults, encodeBatch, encodeWithBegin, withoutBegin } from "./batch.ts";
export { type Call, checkedKey, checkedOptions, splitCall, untilAborted, withoutKey } from "./call-arguments.ts";
export { anyCopy, type Consistency, consistencyOf, linearizable } from "./consistency.ts";
export type * from "./database.ts";
export {
  closedFailure,
  failure,
  fromCall,
  type HranaFailure,
  hasCode,
  refusalCode,
  staleFailure,
  statementFailure,
} from "./failure.ts";
export { sql } from "./sql-template.ts";
export { decodeWrite, encodeWrite } from "./stored-write.ts";
export {
  type AttemptMode,
  checkedMode,
  retryConflicts,
  type TransactionAttempt,
} from "./transaction-modes.ts";
export {
  type DrizzleInput,
  decodeValue,
  drizzleInputOf,
  type EncodedStatement,
  encodeExecution,
  encodeScript,
  encodeStatement,
  encodeValue,
  executionOf,
  executionWith,
  type HranaColumn,
  type HranaRequest,
  type HranaResult,
  type HranaValue,
  hasNames,
  invalidArgument,
  ownParameters,
  type PipelineRequests,
  type PipelineResponse,
  resultOf,
  rowReader,
  rowsOf,
  type StreamRequest,
} from "./values.ts";

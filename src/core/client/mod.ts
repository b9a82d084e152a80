/** client: the `Database` that applications use, over any transport and without the engine. */
export { type BatchResponse, batchResults, encodeBatch } from "./batch.ts";
export { asOpened, ClientDatabase } from "./client-database.ts";
export { ConcurrencyLimiter } from "./concurrency-limiter.ts";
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
export { sendable } from "./file-import.ts";
export { HeldLeases } from "./held-leases.ts";
export { pragmasParameter } from "./kept-pragmas.ts";
export { leaseAnswer, leaseIdOf, leaseRoute } from "./lease-routes.ts";
export type { RunnerOptions } from "./migration.ts";
export type { Plan } from "./migration-plan.ts";
export { sql } from "./sql-template.ts";
export { tokenFailure } from "./tokens.ts";
export { beginSql, checkedMode, retryConflicts, type TransactionAttempt } from "./transaction-modes.ts";
export { TransactionQueue, tooManyWaiting } from "./transaction-queue.ts";
export {
  type BatonHolder,
  type DirectCalls,
  type EventSource,
  eventsOf,
  formatOf,
  type ImportResponse,
  type NodeEvent,
  type RawDatabase,
  type RawRun,
  rawCalls,
  type SendOptions,
  type TokenRequest,
  type Transport,
} from "./transport.ts";
export {
  decodeValue,
  type EncodedStatement,
  encodeExecution,
  encodeScript,
  encodeStatement,
  encodeValue,
  executionOf,
  executionWith,
  type HranaRequest,
  type HranaResult,
  type HranaValue,
  hasNames,
  ownParameters,
  type PipelineRequests,
  type PipelineResponse,
  resultOf,
  rowsOf,
  type StreamRequest,
} from "./values.ts";

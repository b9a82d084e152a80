/** client: the `Database` that applications use, over any transport and without the engine. */

export type * from "./calls/mod.ts";
export {
  anyCopy,
  batchResults,
  checkedKey,
  checkedMode,
  closedFailure,
  consistencyOf,
  decodeValue,
  decodeWrite,
  drizzleInputOf,
  encodeBatch,
  encodeExecution,
  encodeScript,
  encodeStatement,
  encodeValue,
  encodeWrite,
  executionOf,
  executionWith,
  failure,
  fromCall,
  hasCode,
  hasNames,
  linearizable,
  ownParameters,
  refusalCode,
  resultOf,
  retryConflicts,
  rowsOf,
  sql,
  staleFailure,
  statementFailure,
  untilAborted,
} from "./calls/mod.ts";
export { asOpened, ClientDatabase } from "./client-database.ts";
export { ConcurrencyLimiter } from "./concurrency-limiter.ts";
export { sendable } from "./file-import.ts";
export { HeldLeases } from "./held-leases.ts";
export { pragmasParameter } from "./kept-pragmas.ts";
export { leaseAnswer, leaseIdOf, leaseRoute } from "./lease-routes.ts";
export type { Plan, RunnerOptions } from "./migrations/mod.ts";
export { openMountResponse } from "./open-mount.ts";
export { rejectionFailure } from "./rejections.ts";
export type { TokenOverHttp } from "./tokens.ts";
export { tokenFailure } from "./tokens.ts";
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
  type RejectionRequest,
  rawCalls,
  type SendOptions,
  type TokenRequest,
  type Transport,
} from "./transport.ts";

/** requests/local: runs requests on this node, from admission to result. */

export {
  type Activity,
  correlationIdOf,
  endedReply,
  endedTransaction,
  endOutcomeOf,
  hasEnded,
  isCommitting,
  type TrackedActivity,
} from "./activity.ts";
export { ActivityMonitor } from "./activity-monitor.ts";
export { type ChangeResult, stepdownError, type WaitLimit } from "./cluster-change.ts";
export type { ClusterOperations } from "./cluster-operations.ts";
export {
  type EndWork,
  type KeyGate,
  type KnownWrites,
  onlyReading,
  type RecentWrite,
  type StartWork,
} from "./deduplication-hooks.ts";
export { EventTask, type TaskEvent } from "./event-task.ts";
export { localLiveReads } from "./live-reads.ts";
export { LocalOperations, type LocalParts } from "./local-operations.ts";
export type { LockRequest } from "./lock-request.ts";
export { type LongWriteSizes, LongWrites } from "./long-writes.ts";
export { mayArriveAgain, mayCommit, type Plan, planOf } from "./plan.ts";
export {
  canceled,
  type Fate,
  type LocalReply,
  type NotLeader,
  notKept,
  refusalMsMax,
  refusalMsOf,
  refusalReply,
  rerunOf,
  type UnknownOutcome,
  unsoundReply,
  withoutLeader,
} from "./refusal-reply.ts";
export { awaitGate, gateRefusal, leadsIn, noteRerun, type RequestContext, type WorkOrigin } from "./request-context.ts";
export type { SessionRunner } from "./session-runner.ts";
export type { SqlRequest, StatementWork } from "./sql-request.ts";
export { forSession, hasKey, impatient, localSql, movable } from "./sql-request.ts";
export type { ForeignKeySetting } from "./standalone-pragmas.ts";
export { StatementTask } from "./statement-task.ts";
export { Task } from "./task.ts";
export type { ClusterOutcome, IndexOutcome } from "./task-outcomes.ts";
export { type UploadMessage, type UploadOutcome, UploadTask } from "./upload-task.ts";
export { WriteLock } from "./write-lock.ts";
export { WriterShares } from "./writer-shares.ts";

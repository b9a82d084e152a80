import { assert, hugeBodyBytes, type LogIndex } from "../../base/mod.ts";
import { decodeRecord, type TransactionRecord } from "../../sql/executor/mod.ts";
import { foreignKeysOf, type ParsedBody, shortenErrors } from "../../sql/request/mod.ts";
import {
  isAutomatic,
  type JsonReply,
  liftedTimeoutMs,
  move,
  namingLimit,
  type RunResult,
  type RunTally,
  type StatementEndpoint,
  withRaftIndex,
} from "../../sql/results/mod.ts";
import type { Attempt } from "../../sql/statistics/mod.ts";
import { encodeReplies, type LoggedReply, noReplies } from "../log/mod.ts";
import {
  failedRequest,
  type LongWriteAnswer,
  type RequestLimit,
  type ResultPacker,
  type WorkRequest,
} from "../work/mod.ts";
import type { GroupAttempt } from "./group-attempt.ts";

/** One write request of a group. Rerunning it replaces its result, unless `final` is set. */
export interface Job {
  readonly request: WorkRequest;
  /** The rules by which its statements run and are counted. */
  readonly endpoint: StatementEndpoint;
  body: ParsedBody;
  /** The transaction to replay instead of `body`, or null. */
  readonly record: TransactionRecord | null;
  result: RunResult;
  final: boolean;
  /** The result of a run that was rolled back. The next run only stores it under the request's idempotency key. */
  failure: JsonReply | null;
  /** What the log entry stores for the request's automatic key (`encodeReceipt`), or null. */
  receipt: Uint8Array | null;
  /** What the log entry stores if the request has created, copied or renamed a database (`encodeLink`) or loaded one (`loadMark`), or null. */
  link: LoggedReply | null;
  /** Whether the log entry may contain its changes. Even a failed statement can leave some. */
  mayHaveChanged: boolean;
  /** Null if it has not run. */
  tally: RunTally | null;
  /** Null until the request starts in the engine thread. */
  limit: RequestLimit | null;
  /** Null unless it has a `db_timeout` and its last run was in a group. */
  groupAttempt: GroupAttempt | null;
  /** What its last run has added to the statement statistics. */
  attempt: Attempt | null;
  /** Whether it needs a transaction of its own. */
  alone: boolean;
  /** True if it was not run, and the main thread has to resubmit it. */
  isPostponed: boolean;
  /** True once it was stopped, so that it runs beside the writer instead. */
  isDisplaced: boolean;
  /** True once its changes, if it has any, are in the log. */
  isLogged: boolean;
  /** How much of its database's timeout it had used before it was told to run alone. */
  spentMs: number;
}

/** The result of a request that has not run. */
export const stoppedResult: RunResult = { type: "stopped" };

const noStatements: ParsedBody = { statements: [], disallowedPragma: false };

export const foreignKeysIn = ({ record, body }: Job): true | null => record?.foreignKeys ?? foreignKeysOf(body);

export const hasHugeBody = ({ request: { body } }: Job): boolean => "length" in body && body.length >= hugeBodyBytes;

/** Queued writes must stay in order, and a short timeout ends the wait soon enough. */
export const mayRestart = ({ request: { format, options } }: Job, timeoutMs: number, shortTimeoutMs: number): boolean =>
  format !== null && format !== "batch" && !options.isUrgent && !(timeoutMs > 0 && timeoutMs <= shortTimeoutMs);

/** Returns the answer that a job brings along if it commits a write that has run beside the writer. */
export const answerOf = ({ request }: Job): LongWriteAnswer | undefined =>
  request.endpoint === "commit" && "answer" in request.body ? request.body.answer : undefined;

export function createJob(request: WorkRequest, body = noStatements): Job {
  const { endpoint, options } = request;
  return {
    request,
    endpoint: endpoint === "execute" || endpoint === "query" || endpoint === "load" ? endpoint : "request",
    body,
    record: request.endpoint === "record" ? decodeRecord(request.body) : null,
    result: stoppedResult,
    final: false,
    failure: null,
    receipt: null,
    link: null,
    mayHaveChanged: false,
    tally: null,
    limit: null,
    groupAttempt: null,
    attempt: null,
    alone: endpoint === "load" || options.dbTimeoutMs === liftedTimeoutMs || endpoint === "commit",
    isPostponed: false,
    isDisplaced: false,
    isLogged: false,
    spentMs: 0,
  };
}

/** Sets a job's final result, which no rerun replaces. */
export function settle(job: Job, result: RunResult): void {
  job.result = result;
  job.final = true;
}

/**
 * Settles a job that has failed as a whole and is rolled back. One with an idempotency key stays open instead, and has to run once more
 * to store its failure. An explicit key does not store a transient one, so that the application can repeat the write later.
 */
export function settleFailure(job: Job, result: RunResult, isTransient = false): void {
  const { idempotencyKey } = job.request.options;
  const isStored =
    idempotencyKey !== undefined &&
    !idempotencyKey.outer &&
    job.failure === null &&
    (!isTransient || isAutomatic(idempotencyKey));
  if (isStored && result.type === "json" && !result.failure?.needsSession) job.failure = result;
  else settle(job, result);
}

/** The error message for a request that the watchdog has aborted. */
export const abortMessageOf = ({ request }: Job): string =>
  namingLimit("execute timeout, and nothing of this request was written", request.options);

export function failureOf(job: Job, code: string, message: string): RunResult {
  const elapsedMs = job.request.options.timings ? (job.limit?.elapsedMs ?? null) : null;
  return failedRequest(job.request, code, message, elapsedMs);
}

/** Adds the request's result to the packer and counts its statements. */
export function packJob(packer: ResultPacker, job: Job): void {
  const { id, options } = job.request;
  const answer = answerOf(job);
  const { endpoint, tally } = answer ?? job;
  const statements = answer?.statements ?? job.body.statements.length;
  // If the commit of a long write fails, the write runs again, and gets the error in its own format.
  const result = answer === undefined || job.isLogged ? job.result : stoppedResult;
  const restart = job.isDisplaced ? "aside" : job.limit?.isSlow === true ? "group" : null;
  const target = job.isPostponed ? "writer" : result.type === "stopped" ? restart : null;
  packer.add(id, target === null ? result : move(target), statements);
  if (tally === null || result.type === "stopped") return;
  packer.counter.add(endpoint, options.transaction, statements);
  packer.counter.tally(endpoint, tally);
}

/**
 * Encodes the replies that the log entry stores for idempotent requests. A forwarded write's forward ID in the log means that the
 * request was applied, so requests without changes must be left out.
 */
export function repliesOf(finished: readonly Job[]): Uint8Array<ArrayBuffer> {
  const answers: LoggedReply[] = [];
  for (const { request, result, mayHaveChanged, receipt, link } of finished) {
    const { forwardId, options } = request;
    if (link !== null && result.type === "json" && result.failure === null) answers.push(link);
    if (forwardId === null) continue;
    if (receipt !== null) answers.push({ forwardId, response: { kind: "json", bytes: receipt } });
    else if (mayHaveChanged && options.idempotencyKey === undefined)
      answers.push({ forwardId, response: responseOf(request, result) });
  }
  return answers.length === 0 ? noReplies : encodeReplies(answers);
}

const encoder = new TextEncoder();

function responseOf({ format }: WorkRequest, result: RunResult): LoggedReply["response"] {
  assert(result.type !== "stopped", "what was stopped is undone");
  if (result.type === "text") return { kind: "text", bytes: encoder.encode(result.message) };
  if (result.failure !== null) return { kind: "json-failed", bytes: result.body };
  return { kind: "json", bytes: format === "batch" ? shortenErrors(result.body) : result.body };
}

/** Returns the job's result with the entry's Raft index added, if the client has asked for it. */
export function withIndex({ request, result }: Job, index: LogIndex): RunResult {
  if (!request.options.raftIndex || result.type !== "json" || result.failure !== null || index === 0) return result;
  return { ...result, body: withRaftIndex(result.body, request.options.pretty, index) };
}

import type { Term } from "../../base/mod.ts";
import { DirectRunner } from "../../sql/executor/mod.ts";
import { hasSql } from "../../sql/kinds/mod.ts";
import { type ParsedBody, parseBody } from "../../sql/request/mod.ts";
import {
  commitResult,
  type GroupRunResult,
  type RunTally,
  rerun,
  type TransactionScope,
} from "../../sql/results/mod.ts";
import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import {
  type DirPorts,
  mayBeShortWrite,
  RefusedStatements,
  type StatementDeadline,
  type StatementSettings,
  type WorkRequest,
} from "../work/mod.ts";
import { createJob, type Job } from "./job.ts";
import { type KeyParts, RequestKeys } from "./request-keys.ts";
import type { Writer } from "./writer.ts";

type InlineJobParts = KeyParts & Pick<DirPorts, "collector"> & Pick<StatementSettings, "slowMs">;

const unsuitable: GroupRunResult = rerun("cannot_share", true);
/** The caller of a direct write gets `Job.effect` instead of this reply. */
const directOutcome: GroupRunResult = { type: "done", result: commitResult(null) };

/** Only constraint errors, and answers to known keys, are final. Other errors may be caused by a short connection's tighter limits. */
function isFinal(outcome: GroupRunResult, tally: RunTally | null): boolean {
  if (outcome.type !== "done") return false;
  if (tally === null) return true;
  const { result } = outcome;
  if (result.type !== "json" || tally.faults !== tally.constraints) return false;
  return result.failure === null || tally.constraints > 0;
}

const sqlOf = (job: Job): ParsedBody | string => job.direct?.sql ?? job.body;

/** Runs one job of a group on the main thread, as `JobRunner` does in the engine thread, and remembers SQL that can't run here. */
export class InlineJobs {
  readonly #parts: InlineJobParts;
  readonly #deadline: StatementDeadline;
  readonly #refused = new RefusedStatements();
  readonly #keys: RequestKeys;
  readonly #direct: DirectRunner;
  /** When the group began, or its last job ended. */
  #sinceMs = 0;

  constructor(parts: InlineJobParts, deadline: StatementDeadline) {
    this.#parts = parts;
    this.#deadline = deadline;
    this.#keys = new RequestKeys(parts, false);
    this.#direct = new DirectRunner(parts.clock, parts.collector);
  }

  /** Parses the requests into jobs. Returns null if any of them is unsuitable for the main thread. */
  admit(requests: readonly WorkRequest[]): Job[] | null {
    const jobs: Job[] = [];
    for (const request of requests) {
      const body = hasSql(request) && mayBeShortWrite(request) ? parseBody(request.kind.format, request.body) : null;
      if (!body?.ok) return null;
      jobs.push(createJob(request, body.value));
    }
    return jobs;
  }

  /** Whether the SQL of any job has recently failed here in a way that would recur. */
  hasRefused(jobs: readonly Job[]): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const job of jobs) if (this.#refused.has(sqlOf(job), nowMs)) return true;
    return false;
  }

  /** Keeps the job's SQL off the main thread for a while. */
  refuse(job: Job): void {
    this.#refused.add(sqlOf(job), this.#parts.clock.monotonicMs());
  }

  /** Call before each group. */
  enter(term: Term): void {
    this.#keys.enter(term);
    this.#sinceMs = this.#parts.clock.monotonicMs();
  }

  /** Runs a job. Unless it is done, the caller must discard the whole group. */
  run(job: Job, writer: Writer, scope: TransactionScope): GroupRunResult {
    const outcome = this.#execute(job, writer, scope);
    const endedMs = this.#parts.clock.monotonicMs();
    // Only worker threads write the slow query log.
    const isSlow = endedMs - this.#sinceMs >= this.#parts.slowMs;
    this.#sinceMs = endedMs;
    if (isFinal(outcome, job.tally) && !isSlow) return outcome;
    if (!this.#deadline.hasStopped && !canPrepare(writer.connection, sqlOf(job))) this.refuse(job);
    return unsuitable;
  }

  #execute(job: Job, writer: Writer, scope: TransactionScope): GroupRunResult {
    if (job.direct === null) return this.#keys.run(job, writer, scope, this.#deadline);
    job.effect = this.#direct.write(writer.connection, job.direct, scope);
    return job.effect === null ? unsuitable : directOutcome;
  }
}

/** SQL that can't be prepared would fail whatever its parameters. */
function canPrepare(connection: SqlConnection, body: ParsedBody | string): boolean {
  for (const { sql } of typeof body === "string" ? [{ sql: new TextEncoder().encode(body) }] : body.statements) {
    const prepared = connection.prepare(sql, 0);
    if (!prepared.ok) return false;
    prepared.value.statement?.release();
  }
  return true;
}

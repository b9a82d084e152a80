import { assert, freeBytes, isBytes, present, type Term } from "../../base/mod.ts";
import { hasSql, hasType } from "../../sql/kinds/mod.ts";
import { encodeErrors, notBegun, type ParsedBody, parseBatch, parseBody, refusedBody } from "../../sql/request/mod.ts";
import { type GroupRunResult, hranaSqlError, type TransactionScope } from "../../sql/results/mod.ts";
import { type ChangeCounters, noCounters, type Sqlite, SqliteCrash, UnusableConnection } from "../../sql/sqlite/mod.ts";
import type { Storage, TransactionChanges } from "../files/mod.ts";
import {
  beginCancelToken,
  countRerun,
  longBodyBytes,
  type PackedResults,
  RequestLimit,
  ResultPacker,
  type StatementSettings,
  type WorkRequest,
  withDefaultTimeout,
} from "../work/mod.ts";
import type { InlineJobs } from "./inline-jobs.ts";
import {
  abortMessageOf,
  createJob,
  failureOf,
  foreignKeysIn,
  hasHugeBody,
  isolate,
  isTimeout,
  type Job,
  mayRestart,
  packJob,
  postpone,
  restartOf,
  settle,
  settleFailure,
  stoppedResult,
} from "./job.ts";
import { type JobParts, JobRunner } from "./job-runner.ts";
import { isOpen, mayShare, nextStep, type SharedTransaction } from "./job-state.ts";
import { appendJobs, commitPages, type GroupEntries } from "./log-tail.ts";
import type { Writer } from "./writer.ts";

/** The result of a write group: its entries, and one result per request. */
export interface GroupResult extends GroupEntries {
  readonly results: PackedResults;
}

/** The part of `Storage` that a group uses. */
export type GroupStorage = Pick<Storage, "lastIndex" | "takeTransaction" | "appendPending" | "discardPending"> & {
  readonly writerStore: Pick<Storage["writerStore"], "isTouched"> & { readonly pending: { spillEarly(): void } };
};

type GroupParts = JobParts & Pick<StatementSettings, "bounds" | "defaultTimeoutMs">;

/** A group in progress. */
interface Group extends GroupEntries {
  readonly jobs: readonly Job[];
  readonly term: Term;
  /** Runs the jobs on the main thread. Null in the engine thread. */
  readonly inline: InlineJobs | null;
  /** Index in `jobs` of the current stretch's first request. */
  from: number;
  /** The connection's change counters at the start of the current stretch. */
  before: ChangeCounters;
  /** The request whose statements are running. */
  running: Job | null;
  /** Total size of the results so far. They stay in memory until the whole group is committed. */
  resultBytes: number;
  /** True once a request has run for `slowMs`. */
  isSlow: boolean;
}

const createGroup = (jobs: readonly Job[], term: Term, inline: InlineJobs | null): Group => ({
  jobs,
  term,
  inline,
  frames: [],
  answers: [],
  from: 0,
  before: noCounters,
  running: null,
  resultBytes: 0,
  isSlow: false,
});

/** How far a stretch got in a shared transaction. `next` is the index of the first job that has not run in it. */
type SharedEnd =
  /** `empty` means that no transaction was begun, and `open` that it can be committed. */
  | { readonly type: "empty" | "open"; readonly next: number }
  /** The transaction has to be rolled back. */
  | { readonly type: "spoiled" };

/** `next` is the index of the first job after the stretch. One that was rolled back begins again. */
type StretchEnd = { readonly type: "done"; readonly next: number } | { readonly type: "rolled-back" };

const rolledBack: StretchEnd = { type: "rolled-back" };
const spoiled: SharedEnd = { type: "spoiled" };

/** A request that runs this long behind others of its group is stopped, and the main thread restarts it at the head of a new group. */
const slowMs = 1_000;
/** The same limit in a group that has had a slow request, so that further ones don't waste a second each. */
const laterSlowMs = 250;

/** Returns the changed pages if a request commits a session in the default database. */
const defaultChangesOf = (job: Job | undefined): TransactionChanges | null =>
  job !== undefined && hasType(job.request, "commit") && job.request.body.type === "default" ? job.request.body : null;

/** Whether a request writes to named databases, whose pages are stored as rows of the default database. */
const isNested = ({ request }: Job): boolean =>
  request.options.target.database !== undefined || request.kind.type === "catalog";

/** The default database's `foreign_keys` setting for a request. Users' foreign keys must not act on the catalog of databases. */
const foreignKeysFor = (job: Job): boolean | null =>
  job.request.kind.type === "catalog" || job.request.kind.type === "commit" ? false : foreignKeysIn(job);

/** Whether a group's first request, which has just run, was slow and is followed by one that may roll it back. */
const hasSlowHead = ([first, second]: readonly Job[]): boolean =>
  second !== undefined && isOpen(second.state) && (first?.limit?.elapsedMs ?? 0) >= slowMs;

/**
 * Group commit: runs a group of requests on the writer, with the same results as if they had run one by one. A group is split into
 * stretches: either several requests in one outer transaction, or a single request on its own. Each stretch that changes data
 * becomes one log entry. A request that can't share a transaction (`Rerun`) ends its stretch; if it has already had an effect, the
 * stretch is rolled back and rerun without it. So a request runs at most once more than necessary.
 *
 * If SQLite crashes or the watchdog aborts it, the stretch is rolled back too: the running request fails, and the others run again.
 *
 * A request that runs for a second behind others is restarted at the head of a new group, so that their results don't wait for it.
 *
 * The main thread runs its inline writes through the same steps (`tryCommit`, then `appendJobs`), but leaves all recovery to the engine thread.
 */
export class GroupRunner {
  readonly #writer: Writer;
  readonly #storage: GroupStorage;
  readonly #parts: GroupParts;
  readonly #jobs: JobRunner;
  readonly #packer = new ResultPacker();
  /** Null between groups. */
  #group: Group | null = null;

  constructor(writer: Writer, storage: GroupStorage, parts: GroupParts) {
    this.#writer = writer;
    this.#storage = storage;
    this.#parts = parts;
    this.#jobs = new JobRunner(writer, parts);
  }

  /**
   * Returns null if SQLite has crashed; call `resume` with a new instance then. Throws FileError if the log can't be
   * written, after which the engine must stop.
   */
  run(requests: readonly WorkRequest[], term: Term): GroupResult | null {
    const jobs = requests.map((request) => this.#admit(request, requests.length));
    this.#jobs.keys.enter(term);
    this.#group = createGroup(jobs, term, null);
    return this.#finish(this.#group);
  }

  /** Continues an interrupted group on a new SQLite instance. Returns the same as `run`. */
  resume(sqlite: Sqlite): GroupResult | null {
    const group = present(this.#group, "a group was interrupted");
    this.#writer.replace(sqlite, group.before);
    return this.#finish(group);
  }

  /**
   * Runs and commits jobs on the main thread as a single stretch. Returns false if that is not possible, and the caller must then
   * close the connection and discard the pending pages.
   */
  tryCommit(jobs: readonly Job[], term: Term, inline: InlineJobs): boolean {
    const group = createGroup(jobs, term, inline);
    inline.enter(term);
    const end = this.#share(group);
    if (end.type === "open") return end.next === jobs.length && this.#jobs.commitDefault(jobs);
    if (end.type === "spoiled" || jobs.length > 1) return false;
    const only = present(jobs[0], "a group has a job");
    this.#writer.connection.setForeignKeys(foreignKeysFor(only));
    return this.#runJob(only, group, "alone").type === "done";
  }

  #finish(group: Group): GroupResult | null {
    const { jobs, frames, answers } = group;
    try {
      while (jobs.some((job) => isOpen(job.state))) {
        const end = this.#runStretch(group);
        if (end.type === "done") group.from = end.next;
      }
    } catch (error) {
      if (!(error instanceof SqliteCrash)) throw error;
      this.#undoCrashed(group, error);
      return null;
    }
    this.#group = null;
    return { frames, answers, results: this.#pack(jobs) };
  }

  #pack(jobs: readonly Job[]): PackedResults {
    const returned: NonNullable<PackedResults["returned"]>[number][] = [];
    for (const job of jobs) {
      const { id, body } = job.request;
      packJob(this.#packer, job);
      const runsAgain = job.state.type === "rerun" || restartOf(job) !== null;
      if (runsAgain) this.#parts.collector?.retract(job.attempt);
      if (!isBytes(body) || body.length < longBodyBytes) continue;
      // The sender of an idempotent write keeps a copy of the body. Other writes need theirs back to rerun in a session or on a new leader.
      if (job.deduplication.type !== "forwarded" || job.result.type === "stopped") returned.push({ id, body });
      else freeBytes(body);
    }
    const results = this.#jobs.withUses(this.#packer.take());
    return returned.length === 0 ? results : { ...results, returned };
  }

  /** Rolls back the stretch in which SQLite crashed. */
  #undoCrashed(group: Group, crash: SqliteCrash): void {
    const { jobs, running } = group;
    this.#storage.discardPending();
    if (running !== null) {
      this.#failCrashed(running, crash);
      group.running = null;
      return;
    }
    // The crash happened in work that several requests share, such as their COMMIT. Rerun each by itself to find the cause.
    const suspects = jobs.filter((job) => job.limit !== null && mayShare(job.state));
    for (const job of suspects) isolate(job);
    const next = suspects.length === 0 ? jobs.find((job) => isOpen(job.state)) : undefined;
    if (next !== undefined && mayShare(next.state)) isolate(next);
    else if (next !== undefined) this.#failCrashed(next, crash);
  }

  #failCrashed(job: Job, crash: SqliteCrash): void {
    const isAborted = isTimeout(crash);
    const { parts } = job.body;
    const place = this.#writer.batchIndex;
    const message = isAborted ? abortMessageOf(job) : `${crash.message}; nothing of this request was written`;
    if (job.limit?.isDisplaced || (isAborted && job.limit?.stopReason() === "stopped")) settle(job, stoppedResult);
    // Queued writes (`BatchLimit`) and requests with a `db_timeout` get their full time limit only when they run alone.
    else if (isAborted && mayShare(job.state) && (parts !== undefined || job.groupAttempt !== null)) isolate(job);
    // Other requests may have caused the shortage.
    else if (crash instanceof UnusableConnection && mayShare(job.state)) isolate(job);
    else if (parts === undefined) settleFailure(job, failureOf(job, codeOf(crash), message), true);
    // A batch holds the queued writes of many clients. Fail only the write that was running, and rerun the others.
    else if ((parts[place]?.statements.length ?? 0) > 0)
      job.body = withFailedPart(job.body, place, message, codeOf(crash));
    else if (job.request.options.once.outbox !== undefined) fail(job, codeOf(crash), message);
    // The named database itself is at fault. Fail each write separately, because the queue would retry a batch that fails as a whole.
    else settle(job, { type: "json", body: encodeErrors(new Map([[message, [...parts.keys()]]])), failure: null });
  }

  /** Parses a request into a job. The `groupSize` requests of the group share the memory limit for parsing. */
  #admit(request: WorkRequest, groupSize: number): Job {
    const { kind } = request;
    const job = createJob(
      kind.format === null || kind.isBatch ? request : withDefaultTimeout(request, this.#parts, "writer"),
    );
    if (!hasSql(request)) return job;
    const { outbox } = request.options.once;
    const parsed =
      outbox === undefined
        ? parseBody(request.kind.format, request.body, this.#parts.bounds, groupSize)
        : parseBatch(outbox.format, request.body, this.#parts.bounds, groupSize);
    if (parsed.ok) job.body = parsed.value;
    else settle(job, refusedBody(parsed.error));
    // With only one commit to make, a `GroupAttempt` could only waste time.
    const { limits, transaction } = request.options;
    if (limits.dbTimeoutMs > 0 && groupSize === 1 && (transaction || job.body.statements.length === 1)) isolate(job);
    return job;
  }

  /** Runs one stretch, starting at `group.from`. */
  #runStretch(group: Group): StretchEnd {
    const first = group.jobs[group.from];
    const changes = defaultChangesOf(first);
    if (first === undefined || changes === null) return this.#runJobs(group);
    this.#takeTransaction(first, changes, group);
    return { type: "done", next: group.from + 1 };
  }

  /** Runs a stretch that needs the writer's connection. */
  #runJobs(group: Group): StretchEnd {
    group.before = this.#writer.connection.counters();
    const end = this.#share(group);
    switch (end.type) {
      case "empty":
        return this.#finishAlone(group, end.next);
      case "open":
        return this.#commit(group, end.next);
      case "spoiled":
        this.#undo(group.before);
        return rolledBack;
    }
  }

  /** Runs the jobs from `group.from` on in one transaction, for as long as they can share it. */
  #share(group: Group): SharedEnd {
    const { jobs } = group;
    let transaction: SharedTransaction | null = null;
    let at = group.from;
    for (; at < jobs.length; at++) {
      const job = present(jobs[at], "the job is in its group");
      const foreignKeys = foreignKeysFor(job);
      const step = nextStep(transaction, job.state, foreignKeys);
      if (step === "commit-first" || step === "run-alone") break;
      if (step === "skip" || !this.#begin(job, group)) continue;
      transaction ??= this.#beginShared(foreignKeys);
      const end = this.#runShared(job, group, at);
      if (end !== null) return end;
      if (at === 0 && hasSlowHead(jobs)) transaction = { foreignKeys, isSlow: true };
    }
    return { type: transaction === null ? "empty" : "open", next: at };
  }

  #beginShared(foreignKeys: boolean | null): SharedTransaction {
    this.#writer.connection.setForeignKeys(foreignKeys);
    this.#writer.connection.mustRun("BEGIN");
    return { foreignKeys, isSlow: false };
  }

  /** Runs a request in the stretch's transaction. Returns null if the stretch continues. */
  #runShared(job: Job, group: Group, at: number): SharedEnd | null {
    if (!this.#leaveFor(job.request.options.target.database, group, at)) return spoiled;
    const outcome = this.#runJob(job, group, "group");
    if (outcome.type === "rerun") {
      isolate(job);
      return !outcome.needsRollback && this.#writer.connection.inTransaction ? { type: "open", next: at } : spoiled;
    }
    if (job.result.type !== "stopped") return null;
    settle(job, stoppedResult);
    return spoiled;
  }

  /** Runs the job at `at`, if there is one, as a stretch of its own. */
  #finishAlone(group: Group, at: number): StretchEnd {
    const job = group.jobs[at];
    // A session's pages form the next stretch.
    if (job === undefined || defaultChangesOf(job) !== null) return { type: "done", next: at };
    while (isOpen(job.state)) this.#runAlone(job, group);
    return { type: "done", next: at + 1 };
  }

  /** Runs a request on its own. Its statements commit as they would on a private connection, but still form one log entry. */
  #runAlone(job: Job, group: Group): void {
    if (!this.#begin(job, group)) return;
    this.#writer.connection.setForeignKeys(foreignKeysFor(job));
    // A named database's pages are rows, which may only be written inside a transaction of the default database.
    if (isNested(job)) this.#writer.connection.mustRun("BEGIN");
    const outcome = this.#runJob(job, group, "alone");
    assert(outcome.type !== "rerun", "a request by itself is judged");
    const isUndone = job.result.type === "stopped" || outcome.type === "undone";
    if (outcome.type === "undone" && outcome.overflow !== undefined)
      job.body = withFailedPart(job.body, 0, outcome.overflow, "SQLITE_FULL");
    else if (isUndone) settleFailure(job, job.result, job.limit?.stopReason() === "timeout");
    else if (isNested(job)) {
      const committed = this.#writer.connection.run("COMMIT");
      if (!committed.ok) fail(job, "SQLITE_FULL", `${committed.error.message}; nothing of this request was written`);
    }
    if (isUndone || !isOpen(job.state)) this.#undo(group.before);
    else this.#append([job], group);
  }

  /**
   * Commits the current named database, unless the request at `next` also uses it. Returns false if the commit failed:
   * the caller must then roll back the stretch, and that database's requests must run alone.
   */
  #leaveFor(database: string | undefined, group: Group, next: number): boolean {
    const { current } = this.#writer.named;
    if (current === database || this.#jobs.commitNamed()) return true;
    for (const job of group.jobs.slice(group.from, next))
      if (job.request.options.target.database === current) isolate(job);
    return false;
  }

  /** Runs a request and records its result, unless it turns out that the request has to run alone. */
  #runJob(job: Job, group: Group, scope: TransactionScope): GroupRunResult {
    const { inline } = group;
    const outcome = inline === null ? this.#runInEngine(job, group, scope) : inline.run(job, this.#writer, scope);
    if (outcome.type !== "rerun") job.result = outcome.type === "stopped" ? stoppedResult : outcome.result;
    if (job.result.type === "json") group.resultBytes += job.result.body.length;
    return outcome;
  }

  #runInEngine(job: Job, group: Group, scope: TransactionScope): GroupRunResult {
    const limit = present(job.limit, "the job has begun");
    group.running = job;
    if (hasHugeBody(job)) this.#storage.writerStore.pending.spillEarly();
    const reason = job.rerunReason ?? (job.record === null ? null : "commit_replay");
    if (reason !== null && job.state.type === "pending") countRerun(this.#parts.cells, reason);
    job.rerunReason = "rolled_back";
    const outcome = this.#jobs.run(job, scope, limit);
    if (outcome.type === "rerun") job.rerunReason = outcome.reason;
    group.running = null;
    group.isSlow ||= limit.elapsedMs >= slowMs;
    return outcome;
  }

  /** Commits a session by turning the pages that it has changed into a log entry. */
  #takeTransaction(job: Job, changes: TransactionChanges, group: Group): void {
    if (!this.#begin(job, group)) return;
    group.before = this.#writer.counters ?? noCounters;
    // These pages bypass the writer's connection, so its page cache becomes stale.
    this.#writer.outdate(group.before);
    if (commitPages(this.#storage, job, changes)) this.#append([job], group);
  }

  /** Commits the stretch's outer transaction. If it is rolled back instead, the requests must run alone. */
  #commit(group: Group, next: number): StretchEnd {
    if (!this.#leaveFor(undefined, group, next)) {
      this.#undo(group.before);
      return rolledBack;
    }
    const ran = group.jobs.slice(group.from, next).filter((job) => isOpen(job.state));
    if (this.#jobs.commitDefault(ran)) {
      // Preparing the request that ended the stretch may have changed a connection setting.
      this.#writer.connection.resetState();
      if (this.#append(ran, group)) return { type: "done", next };
    } else this.#undo(group.before);
    for (const job of ran) isolate(job);
    return rolledBack;
  }

  /**
   * Appends the committed changes as a log entry. If the disk is full, the whole stretch is rolled back. Returns false
   * if its requests must then run alone, so that one database can't fail the writes of another, and a retry still gets its first answer.
   */
  #append(ran: readonly Job[], group: Group): boolean {
    const logged = appendJobs(this.#storage, ran, group.term, group);
    if (logged.ok) return true;
    this.#undo(group.before);
    if (ran.length > 1 && ran.some((job) => isNested(job) || job.request.options.once.idempotencyKey !== undefined))
      return false;
    for (const job of ran) fail(job, "SQLITE_FULL", logged.error);
    return true;
  }

  /** Rolls back everything since the start of the stretch. */
  #undo(before: ChangeCounters): void {
    this.#writer.named.close();
    this.#writer.connection.resetState();
    if (this.#storage.writerStore.isTouched) {
      // Pages were committed or spilled from the cache. Discarding them invalidates SQLite's cache, so close the connection.
      this.#storage.discardPending();
      this.#writer.close(before);
    } else this.#writer.connection.restoreCounters(before);
  }

  /** Starts a request's timer. Returns false if it is postponed, or if the main thread has cancelled or reclaimed it. */
  #begin(job: Job, { jobs, inline, resultBytes, isSlow }: Group): boolean {
    // An inline group has a single deadline, and nothing can cancel a request while the main thread runs it.
    if (inline !== null) return true;
    const { cancelToken, options } = job.request;
    const isPostponed = this.#jobs.mustWait(job, resultBytes);
    if (job.limit === null && !isPostponed && beginCancelToken(this.#parts.cells, cancelToken))
      job.limit = new RequestLimit(this.#parts, cancelToken);
    if (job.limit !== null && job !== jobs[0] && mayRestart(job, options.limits.dbTimeoutMs, 5 * slowMs))
      job.limit.stopAtMs = job.limit.elapsedMs + (isSlow ? laterSlowMs : slowMs);
    if (!isPostponed && job.limit !== null && job.limit.stopReason() !== "stopped") return true;
    if (isPostponed) postpone(job);
    else settle(job, stoppedResult);
    return false;
  }
}

function codeOf(crash: SqliteCrash): string {
  if (crash instanceof UnusableConnection) return hranaSqlError(crash).code;
  return isTimeout(crash) ? "SQLITE_INTERRUPT" : "SQLITE_ERROR";
}

/** Marks the write at `place` as failed without running. If the batch has a time limit per write, the later writes are deferred. */
function withFailedPart(batch: ParsedBody, place: number, fault: string, code: string): ParsedBody {
  const parts = present(batch.parts, "the body is a batch").map((part, at) => {
    if (at === place) return { statements: [], fault, code, hasCrashed: true };
    return at > place && batch.partMsMax !== undefined ? { statements: [], fault: notBegun } : part;
  });
  return { ...batch, parts };
}

/** Fails a request that has written nothing. */
function fail(job: Job, code: string, message: string): void {
  settle(job, failureOf(job, code, message));
}

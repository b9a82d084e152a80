import { done, type LogIndex, type Outcome, type Term } from "../../base/mod.ts";
import { changedError, commitResult } from "../../sql/results/mod.ts";
import type { AppendedEntries, Storage, TransactionChanges } from "../files/mod.ts";
import type { EntryReplies } from "../log/mod.ts";
import type { EntryFrames } from "../pages/mod.ts";
import { type FromEngine, noResults, type ThreadPorts, transferListOf } from "../work/mod.ts";
import { type Job, repliesOf, settle, settleLogged, withIndex } from "./job.ts";
import { fullError } from "./named-commits.ts";

type Report<Type> = Omit<Extract<FromEngine, { type: Type }>, "logBytes" | "syncMs">;
type Executed = Report<"executed">;
/** The outcome of an operation that appends this node's own entries. */
export type Written = Pick<Executed, "jobId" | "term"> & Partial<Executed>;

/** The engine's `Storage`, or the `EntryAppender` of a write lease. */
type Appender = Pick<Storage, "log" | "newRows" | "appendNoop" | "versions">;
type PageSink = Pick<Storage, "lastIndex" | "takeTransaction" | "appendPending" | "discardPending">;

/** The entries of a group, which are in the log but not yet synced. */
export interface GroupEntries {
  readonly frames: EntryFrames[];
  /** The stored replies to the idempotent requests in those entries. */
  readonly answers: EntryReplies[];
}

/** Shortest time between two checks that the node's files still exist. */
const checkIntervalMs = 1_000;

/** Makes a session's changed pages the pending ones. If they are rejected, settles the job and returns false. */
export function commitPages(sink: PageSink, job: Job, changes: TransactionChanges): boolean {
  const refusal = sink.takeTransaction(changes);
  job.mayHaveChanged = refusal === null;
  if (refusal === null) job.result = commitResult(null);
  else {
    sink.discardPending();
    settle(job, commitResult(refusal === "changed" ? changedError : fullError));
  }
  return job.mayHaveChanged;
}

/** Appends what the jobs have committed as one entry, adds that to `entries`, and settles the jobs. A failure leaves the pages pending. */
export function appendJobs(sink: PageSink, jobs: readonly Job[], term: Term, entries: GroupEntries): Outcome<null> {
  const answers = repliesOf(jobs);
  const appended = sink.appendPending(term, answers);
  if (!appended.ok) return appended;
  if (appended.value !== null) {
    entries.frames.push(appended.value);
    if (answers.length > 0) entries.answers.push({ index: appended.value.index, bytes: answers });
  }
  const index = appended.value?.index ?? sink.lastIndex;
  for (const job of jobs) settleLogged(job, withIndex(job, index));
  return done(null);
}

/**
 * The rules by which both writers end a group and report new entries. Reports are held back until the log has been synced.
 *
 * Writes to a deleted file succeed, so the writer also checks that its files still exist, at most once a second.
 */
export class LogTail {
  readonly #appender: Appender;
  readonly #ports: ThreadPorts<FromEngine>;
  #unsynced: ((Executed | Report<"appended">) & { logBytes: number; syncMs: number })[] = [];
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(appender: Appender, ports: ThreadPorts<FromEngine>) {
    this.#appender = appender;
    this.#ports = ports;
  }

  get waiting(): number {
    return this.#unsynced.length;
  }

  /**
   * Ends a group that began after the entry `before`. In a cluster, a group without changes may have read a deposed leader's stale
   * data, so it appends a no-op, whose commit proves that it has not. Returns the outcome of that, or null if none is needed.
   */
  finishGroup(term: Term, before: LogIndex): Outcome<LogIndex> | null {
    const { isShared, table } = this.#appender.log;
    return isShared && table.lastIndex === before ? this.#appender.appendNoop(term) : null;
  }

  /** Reports this node's own entries. In a cluster they are posted immediately, so that replication overlaps the sync. */
  executed(written: Written): void {
    const { log, newRows } = this.#appender;
    const entries = log.takeShared();
    const { jobId, term, frames = [], results = noResults, settings = null } = written;
    let { answers = [] } = written;
    if (entries !== null) {
      this.#ports.post({ type: "logged", jobId, term, entries, answers }, [entries.bytes.buffer]);
      answers = [];
    }
    this.#unsynced.push({
      type: "executed",
      jobId,
      term,
      lastIndex: log.table.lastIndex,
      frames,
      results,
      answers,
      settings,
      rows: newRows.take(),
      logBytes: 0,
      syncMs: 0,
    });
  }

  /** Reports the leader's entries from `from` on. */
  appended(jobId: number, from: LogIndex, { frames, answers }: AppendedEntries): void {
    const { log, newRows } = this.#appender;
    const { index: lastIndex, term: lastTerm } = log.last;
    const [memberships, settings] = [log.memberships.from(from), log.settings.from(from)];
    const report = { jobId, lastIndex, lastTerm, frames, answers, memberships, settings, rows: newRows.take() };
    this.#unsynced.push({ type: "appended", ...report, logBytes: 0, syncMs: 0 });
  }

  /** Syncs the log and posts the waiting reports, if there are any. The first report carries the bytes and sync time of all. */
  sync(): void {
    const reports = this.#unsynced;
    if (reports[0] === undefined) return;
    const { clock, post } = this.#ports;
    const beganMs = clock.monotonicMs();
    reports[0].logBytes = this.#appender.log.flush();
    reports[0].syncMs = clock.monotonicMs() - beganMs;
    if (beganMs - this.#checkedMs >= checkIntervalMs) {
      this.#checkedMs = beganMs;
      this.#appender.log.checkFiles(this.#appender.versions.index.base.file);
    }
    this.#unsynced = [];
    for (const report of reports) post(report, report.type === "executed" ? transferListOf(report.results) : []);
  }
}

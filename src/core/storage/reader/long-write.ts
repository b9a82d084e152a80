import { freeIfLong, type LogIndex } from "../../base/mod.ts";
import { StatementRunner } from "../../sql/executor/mod.ts";
import { parseBody } from "../../sql/request/mod.ts";
import type { RunLimit } from "../../sql/results/mod.ts";
import { type SqlConnection, type Sqlite, SqliteCrash } from "../../sql/sqlite/mod.ts";
import { attachedPages, DatabaseRows, pagesOf } from "../databases/mod.ts";
import { type PageVersions, PendingPages, PendingRows, SnapshotPages } from "../files/mod.ts";
import {
  beginCancelToken,
  type DirPorts,
  isStopped,
  type LongWriteOrder,
  type NamedTransaction,
  RequestLimit,
  type ThreadData,
  timeoutMsOf,
  transactionName,
  withDefaultTimeout,
} from "../work/mod.ts";
import {
  abortMessageOf,
  createJob,
  failureOf,
  foreignKeysIn,
  isOpen,
  isTimeout,
  type Job,
  RequestKeys,
  RowCapture,
  settleFailure,
} from "../writer/mod.ts";
import { NamedSessionPages } from "./named-session-pages.ts";

interface LongWriteParts extends DirPorts, ThreadData {
  readonly versions: PageVersions;
  /** Loads an instance with the writer's limits. */
  loadWriter(): Promise<Sqlite>;
  /** The instance that the thread's last long write has left, if it is small enough to keep. */
  readonly spares: Sqlite[];
}

/** What one run has changed. `undone`: it has failed as a whole. Null: the writer has to run the request. */
type Attempt = Pick<NamedTransaction, "databases" | "rows"> | "undone" | null;

/** As on the writer. */
const cacheBytes = 2 * 1024 * 1024;
/** Even with the time for its pages, a write ends at this multiple of its time limit. */
const overtimeFactor = 2;

/** Pages whose reading, hashing and spilling does not count against the time limit, so that a write that fits on the writer fits here. */
class UntimedPages extends NamedSessionPages {
  limit: RequestLimit | null = null;
  /** True if a page was refused because of the database's quota, which the writer would do too. */
  isOverQuota = false;

  override readPage(pgno: number, into: Uint8Array): void {
    this.limit?.pause();
    super.readPage(pgno, into);
    this.limit?.resume();
  }

  override writePage(pgno: number, bytes: Uint8Array): boolean {
    this.isOverQuota ||= pgno > this.pagesMax;
    this.limit?.pause();
    const isWritten = super.writePage(pgno, bytes);
    this.limit?.resume();
    return isWritten;
  }
}

/**
 * Runs a write to a named database on a snapshot, with the writer's code and in an instance of its own. Whatever might end differently on
 * the writer is left to the writer, so this changes only who waits.
 */
export class LongWrite {
  readonly id: number;
  readonly #order: LongWriteOrder;
  readonly #parts: LongWriteParts;
  readonly #path: string;
  #pending: PendingPages | null = null;
  /** True once the request has attached a database, or has changed more rows than a message can hold. */
  #needsWriter = false;

  constructor(id: number, order: LongWriteOrder, parts: LongWriteParts) {
    this.id = id;
    this.#order = order;
    this.#parts = parts;
    this.#path = `${parts.dir}/${transactionName(id)}`;
  }

  /** Returns what the writer has to commit, or null if it has to run the request itself, or if the request was cancelled. */
  async run(at: LogIndex): Promise<NamedTransaction | null> {
    const { request } = this.#order;
    const parsed = parseBody(request.kind.format, request.body, this.#parts.bounds);
    if (!parsed.ok || !beginCancelToken(this.#parts.cells, request.cancelToken)) return null;
    const job = createJob(withDefaultTimeout(request, this.#parts, "writer"), parsed.value);
    let attempt: Attempt = "undone";
    // A request with an idempotency key runs once more, to store its failure.
    while (attempt === "undone" && isOpen(job.state))
      attempt = this.#attempt(job, this.#parts.spares.pop() ?? (await this.#parts.loadWriter()), at);
    freeIfLong(request.body);
    if (attempt === null) return null;
    const { result, receipt, mayHaveChanged, tally } = job;
    const answer = {
      result,
      receipt,
      mayHaveChanged,
      kind: job.request.kind,
      tally,
      statements: job.body.statements.length,
    };
    return { type: "transaction", ...(attempt === "undone" ? { databases: [], rows: null } : attempt), answer };
  }

  /** Deletes the spill file, which the writer needs until the commit. */
  close(): void {
    this.#pending?.close();
  }

  #attempt(job: Job, sqlite: Sqlite, at: LogIndex): Attempt {
    const { cells, files, memory } = this.#parts;
    const rows = new PendingRows(files, `${this.#path}-rows`, memory.sizes.temporaryBytes, {
      handedBytesMax: memory.sizes.sessionRowBytesMax,
    });
    const opened: SqlConnection[] = [];
    let attempt: Attempt = null;
    try {
      // The snapshot of a cancelled write may be gone.
      if (!isStopped(cells, job.request.cancelToken)) attempt = this.#runIn(job, sqlite, at, rows, opened);
      for (const connection of opened.reverse()) connection.close();
      if (sqlite.isLarge) sqlite.retire();
      else this.#parts.spares.push(sqlite);
    } catch (error) {
      sqlite.abandon();
      if (!(error instanceof SqliteCrash)) throw error;
      const hasTimedOut = isTimeout(error) && job.limit?.stopReason() !== "stopped";
      attempt = hasTimedOut && !this.#needsWriter ? "undone" : null;
      settleFailure(job, failureOf(job, "SQLITE_INTERRUPT", abortMessageOf(job)), true);
    }
    rows.close();
    if (attempt !== "undone" && attempt !== null) return attempt;
    this.close();
    job.mayHaveChanged = false;
    job.receipt = null;
    return attempt;
  }

  #runIn(job: Job, sqlite: Sqlite, at: LogIndex, rows: PendingRows, opened: SqlConnection[]): Attempt {
    const parts = this.#parts;
    const {
      bounds,
      foreignKeys,
      memory: { sizes },
    } = parts;
    const { options, cancelToken } = job.request;
    const { database: name = "", isConfined = false } = options.target;
    const common = { foreignKeys, sqlBytesMax: bounds.sqlBytesMax, cacheBytes };
    const snapshot = new SnapshotPages(parts.versions);
    snapshot.target(at);
    const first = sqlite.openReader(snapshot, common);
    opened.push(first);
    first.mustRun("BEGIN");
    const stored = new DatabaseRows(first, null, parts.quotaReached);
    const below = pagesOf(stored, name, options.target.identity);
    if (below === null) return null;
    this.#pending = new PendingPages(parts.files, this.#path, below.pageSize, sizes.temporaryBytes, sizes);
    const pages = new UntimedPages(name, below, this.#pending, parts.hasher);
    rows.capture(this.#order.isCapturing);
    const observer = new RowCapture(rows);
    observer.enter(name);
    const attach = (other: string): string => {
      const refusal = attachedPages(stored, other, name, isConfined);
      this.#needsWriter ||= typeof refusal !== "string";
      return typeof refusal === "string" ? refusal : "only the writer can attach databases";
    };
    const own = { isShared: true, attach, tenant: () => ({ name }), ...(rows.isOn && { observer }) };
    const connection = sqlite.openSession(pages, { ...common, ...own });
    opened.push(connection);
    connection.settings.identity = pages.identity;
    connection.setForeignKeys(pages.hasForeignKeys || foreignKeysIn(job));
    const runner = new StatementRunner(connection, parts.clock, bounds.resultBytesMax, parts.collector);
    const timeoutMs = timeoutMsOf(options, pages.limits, "writer");
    const timed = new RequestLimit(parts, cancelToken, timeoutMs);
    job.limit = pages.limit = timed;
    const limit: RunLimit = {
      stopReason: () => {
        this.#needsWriter ||= rows.bytes > sizes.sessionRowBytesMax;
        if (this.#needsWriter) return "stopped";
        return (
          timed.stopReason() ?? (timeoutMs > 0 && timed.elapsedMs >= overtimeFactor * timeoutMs ? "timeout" : null)
        );
      },
    };
    parts.collector?.begin(job.request.id);
    const outcome = new RequestKeys(parts, true).run(job, { connection, runner }, "alone", limit);
    const reason = limit.stopReason();
    // The writer may have the memory or the disk space that was lacking here.
    const isShort = runner.hasTransientError && reason === null && !pages.isOverQuota;
    if (this.#needsWriter || isShort) parts.collector?.retract();
    if (!("result" in outcome) || reason === "stopped" || isShort) return null;
    if (outcome.type === "undone") parts.collector?.undone();
    parts.collector?.end(timed.elapsedMs, job.body, name);
    job.result = outcome.result;
    if (outcome.type === "undone") {
      settleFailure(job, outcome.result, reason === "timeout");
      return outcome.result.type === "json" ? "undone" : null;
    }
    connection.resetState();
    const changed = rows.handOver();
    return typeof changed === "string" ? null : { databases: [pages.changes()], rows: changed };
  }
}

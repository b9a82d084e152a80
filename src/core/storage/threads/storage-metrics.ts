import { goDuration } from "../../base/mod.ts";
import { type Histogram, type Metrics, type Registry, secondsBounds } from "../../metrics/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { type FromBackground, type FromEngine, type RunCounts, resultsIn, type ToBackground } from "../work/mod.ts";

/** The writer counts as stalled if no group finishes for this long. It exceeds the default 5 s timeout of a bound user. */
const stalledMs = 6_000;

/**
 * Detects that the engine thread has stopped finishing write groups, because a statement without a timeout keeps
 * running or the disk hangs. All other writes in the cluster are blocked meanwhile.
 */
class WriterWatch {
  readonly #clock: Clock;
  readonly #log: (text: string) => void;
  /** Job IDs of the groups that the engine has not finished, oldest first. */
  readonly #jobIds: number[] = [];
  /** Monotonic time at which the engine was free to start the oldest unfinished group. */
  #sinceMs = 0;
  #isLogged = false;
  /** Monotonic time at which the writer was last seen in a write that steps aside for others. */
  #yieldingMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, log: (text: string) => void) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Time that the writer has spent on its current group, or 0 if it is idle. */
  get busyMs(): number {
    return this.#jobIds.length === 0 ? 0 : this.#clock.monotonicMs() - this.#sinceMs;
  }

  get isStalled(): boolean {
    return this.busyMs >= stalledMs && this.#clock.monotonicMs() - this.#yieldingMs >= stalledMs;
  }

  posted(jobId: number): void {
    if (this.#jobIds.push(jobId) === 1) this.#sinceMs = this.#clock.monotonicMs();
  }

  /** Ignores entries that are not groups, and groups that ran on the main thread. */
  executed(jobId: number | null): void {
    if (jobId !== this.#jobIds[0]) return;
    if (this.#isLogged) this.#log(`the writer is working again after ${goDuration(Math.round(this.busyMs))}`);
    this.#isLogged = false;
    this.#jobIds.shift();
    this.#sinceMs = this.#clock.monotonicMs();
  }

  /** Logs each stall once. Call it periodically while requests are in flight. */
  check(diskWaitMs: number, mayYield = false): void {
    if (mayYield) this.#yieldingMs = this.#clock.monotonicMs();
    if (this.#isLogged || !this.isStalled) return;
    this.#isLogged = true;
    const cause =
      diskWaitMs > stalledMs / 2
        ? "the disk does not respond"
        : "all writes wait. If a statement without a time limit is running, find it with GET /activity, end it with DELETE /activity/ID, and set db_timeout or the database's timeout_ms";
    this.#log(`the writer has made no progress for ${goDuration(stalledMs)}, and ${cause}`);
  }
}

/** Histogram buckets for the number of requests in a group. */
const requestsBounds = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512];

/** Metrics of the storage threads, taken from their messages. */
export class StorageMetrics {
  /** Write requests executed since startup. */
  writes = 0;
  readonly writer: WriterWatch;
  readonly #clock: Clock;
  readonly #metrics: Metrics;
  readonly #groupRequests: Histogram;
  readonly #syncs: Histogram;
  readonly #checkpoints: Histogram;
  #checkpointStartedMs = 0;

  constructor(registry: Registry, metrics: Metrics, clock: Clock, log: (text: string) => void) {
    this.writer = new WriterWatch(clock, log);
    this.#clock = clock;
    this.#metrics = metrics;
    this.#groupRequests = registry.histogram(
      "quolite_write_group_requests",
      "Writes per group commit, which share one log entry and one sync",
      requestsBounds,
    );
    this.#syncs = registry.histogram(
      "quolite_log_sync_duration_seconds",
      "Time to write entries to the log and sync it",
      secondsBounds,
    );
    this.#checkpoints = registry.histogram(
      "quolite_checkpoint_duration_seconds",
      "Time to copy the pages of a checkpoint into db.sqlite",
      secondsBounds,
    );
  }

  fromEngine(message: FromEngine): void {
    const { store } = this.#metrics;
    switch (message.type) {
      case "recovered":
        // Counts as a skipped restore, because the database file is used in place, whatever its size.
        if (message.checkpointIndex > 0) store.num_restores_start_skipped++;
        break;
      case "executed": {
        this.writer.executed(message.jobId);
        this.ran(message.results.counts);
        this.#syncs.observe(message.syncMs / 1000);
        const requests = resultsIn(message.results);
        this.writes += requests;
        if (requests > 0) this.#groupRequests.observe(requests);
        break;
      }
      case "appended":
        this.#syncs.observe(message.syncMs / 1000);
        break;
      case "snapshot-installed":
        store.num_restores++;
        break;
    }
  }

  /** Adds statements that a thread has run. */
  ran(counts: RunCounts): void {
    const { db } = this.#metrics;
    // This runs for every write, and `Object.entries` would take 50 times as long.
    for (const name in counts) db[name as keyof RunCounts] += counts[name as keyof RunCounts];
  }

  toBackground(message: ToBackground): void {
    if (message.type === "checkpoint") this.#checkpointStartedMs = this.#clock.monotonicMs();
  }

  fromBackground(message: FromBackground): void {
    const { store, snapshot } = this.#metrics;
    if (message.type === "checkpoint-failed") store.num_snapshot_persists_failed++;
    if (message.type !== "checkpoint-done") return;
    const tookMs = this.#clock.monotonicMs() - this.#checkpointStartedMs;
    this.#checkpoints.observe(tookMs / 1000);
    // A checkpoint copies changed pages only.
    store.num_snapshots_incremental++;
    store.num_snapshot_persists++;
    store.snapshot_persist_duration = Math.round(tookMs);
    snapshot.sink_incremental_total++;
    snapshot.persist_duration_ms = Math.round(tookMs);
    snapshot.persist_size = message.baseBytes;
  }
}

import { type Histogram, type Metrics, type Registry, secondsBounds } from "../../metrics/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { type FromBackground, type FromEngine, type RunCounts, resultsIn, type ToBackground } from "../work/mod.ts";
import { WriterWatch } from "./writer-watch.ts";

/** Requests in a group. */
const requestsBounds = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512];

/** Metrics of the storage threads, taken from their messages. */
export class StorageMetrics {
  /** Requests that were written since the start. */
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
      "Writes that were committed together, in one entry of the log and with one sync",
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
        // The database file is used as it is, whatever its size.
        if (message.checkpointIndex > 0) store.num_restores_start_skipped++;
        break;
      case "executed": {
        this.writer.executed(message.ticket);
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
    // Each write comes here, and `Object.entries` takes 50 times as long.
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

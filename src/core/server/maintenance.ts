import { goDuration, present } from "../base/mod.ts";
import type { Config } from "../config/mod.ts";
import type { Metrics } from "../metrics/mod.ts";
import { FileError, type Files, randomInteger, readLenientText, replaceText } from "../ports/mod.ts";
import type { VacuumTimes } from "./handlers/mod.ts";
import { type OptimizedNode, type OptimizerPorts, optimizeTenants } from "./tenant-optimizer.ts";

/** Work that runs at intervals (`-auto-vacuum-int`, `-auto-optimize-int`). */
interface MaintenanceJob {
  readonly name: "vacuum" | "optimize";
  readonly done: string;
  readonly counters: readonly [
    count: "num_auto_vacuums" | "num_auto_optimizes",
    failed: "num_auto_vacuums_failed" | "num_auto_optimizes_failed",
    durationMs: "auto_vacuum_duration" | "auto_optimize_duration",
  ];
}

const vacuum: MaintenanceJob = {
  name: "vacuum",
  done: "vacuumed",
  counters: ["num_auto_vacuums", "num_auto_vacuums_failed", "auto_vacuum_duration"],
};
const optimize: MaintenanceJob = {
  name: "optimize",
  done: "optimized",
  counters: ["num_auto_optimizes", "num_auto_optimizes_failed", "auto_optimize_duration"],
};

export interface MaintainedNode extends OptimizedNode {
  /** Index of the last log entry. */
  readonly lastIndex: number;
  /** Returns the error, or null. */
  vacuum(): Promise<string | null>;
}

/** Times of a job, in Unix time. */
interface MaintenanceTimes {
  /** Start of the current interval. */
  readonly sinceMs: number;
  /** Last run on this node. Null: none yet. */
  readonly lastMs: number | null;
}

interface Ports extends OptimizerPorts {
  readonly files: Files;
}

const fileName = "maintenance";
/** A line of that file: name, `sinceMs`, `lastMs`. */
const line = /^(\w+) (\d+) (\d+)?$/gm;
/** Limits for the time between two checks of a job. */
const checkMsMax = 60_000;
const checkMsMin = 250;
/** Fraction of the interval used both for jitter and as the longest time that a due job waits for writes to pause. */
const slack = 0.1;

/**
 * Runs `VACUUM` and `refreshStatistics` periodically. Only the leader runs them, since the changed pages are replicated; followers just start
 * their next interval. A due job waits a limited time for writes to pause. Intervals persist across restarts.
 */
export class Maintenance {
  readonly #node: MaintainedNode;
  readonly #ports: Ports;
  readonly #store: Metrics["store"];
  readonly #path: string;
  readonly #intervals: readonly (readonly [MaintenanceJob, number])[];
  readonly #times = new Map<string, MaintenanceTimes>();
  /** Random from 0 to 1, so that clusters started together don't run their jobs together. */
  readonly #jitter: number;
  #lastIndex = -1;

  constructor(config: Config, node: MaintainedNode, ports: Ports, store: Metrics["store"]) {
    this.#node = node;
    this.#ports = ports;
    this.#store = store;
    this.#path = `${config.dataDir}/${fileName}`;
    const all = [
      [vacuum, config.autoVacuumIntervalMs],
      [optimize, config.autoOptimizeIntervalMs],
    ] as const;
    this.#intervals = all.filter(([, intervalMs]) => intervalMs > 0);
    this.#jitter = randomInteger(ports.entropy, 1) / 256;
  }

  /** Runs until the signal aborts. */
  start(): void {
    const known = this.#load();
    const nowMs = this.#ports.clock.nowMs();
    // Forget the times of a disabled job, so that it starts a fresh interval when it is enabled again.
    for (const [{ name }] of this.#intervals)
      this.#times.set(name, known.get(name) ?? { sinceMs: nowMs, lastMs: null });
    if (this.#times.size > 0 || known.size > 0) this.#save();
    for (const [job, intervalMs] of this.#intervals) this.#schedule(job, intervalMs);
  }

  /** Null if automatic vacuums are off or not started yet. */
  get vacuums(): VacuumTimes | null {
    const times = this.#times.get(vacuum.name);
    const intervalMs = this.#intervals.find(([job]) => job === vacuum)?.[1];
    if (times === undefined || intervalMs === undefined) return null;
    return { lastMs: times.lastMs, nextMs: times.sinceMs + intervalMs };
  }

  #schedule(job: MaintenanceJob, intervalMs: number): void {
    const { clock, timers, signal } = this.#ports;
    const { sinceMs } = present(this.#times.get(job.name), "its interval runs");
    const dueMs = sinceMs + intervalMs * (1 + slack * this.#jitter);
    const leftMs = Math.max(checkMsMin, Math.min(checkMsMax, dueMs - clock.nowMs()));
    timers.after(leftMs, () => {
      if (signal.aborted) return;
      if (clock.nowMs() < dueMs) this.#schedule(job, intervalMs);
      else if (!this.#node.isLeader) this.#startInterval(job, intervalMs, null);
      else if (this.#isQuiet() || clock.nowMs() >= dueMs + slack * intervalMs) this.#run(job, intervalMs);
      else this.#schedule(job, intervalMs);
    });
  }

  /** Whether the log has not grown since the last call. */
  #isQuiet(): boolean {
    const { lastIndex } = this.#node;
    const isQuiet = lastIndex === this.#lastIndex;
    this.#lastIndex = lastIndex;
    return isQuiet;
  }

  async #run(job: MaintenanceJob, intervalMs: number): Promise<void> {
    const { clock, log } = this.#ports;
    const [count, failed, durationMs] = job.counters;
    const beganMs = clock.monotonicMs();
    const fault = await this.#node[job.name]();
    const tookMs = clock.monotonicMs() - beganMs;
    if (fault === null) {
      this.#store[count]++;
      this.#store[durationMs] = Math.round(tookMs);
      log.log("store", `database ${job.done} in ${goDuration(tookMs)}`);
    } else {
      this.#store[failed]++;
      log.log("store", `database could not be ${job.done}: ${fault}`);
    }
    if (job === optimize) await optimizeTenants(this.#node, this.#ports, this.#store);
    // A job that failed waits for a whole interval, too.
    this.#startInterval(job, intervalMs, fault === null ? clock.nowMs() : null);
  }

  /** Starts the next interval. `doneMs` is the end time of a successful run on this node, or null. */
  #startInterval(job: MaintenanceJob, intervalMs: number, doneMs: number | null): void {
    const lastMs = doneMs ?? this.#times.get(job.name)?.lastMs ?? null;
    this.#times.set(job.name, { sinceMs: this.#ports.clock.nowMs(), lastMs });
    this.#save();
    this.#schedule(job, intervalMs);
  }

  /** Returns an empty map if the file can't be read, so that the intervals start over. */
  #load(): ReadonlyMap<string, MaintenanceTimes> {
    const { files } = this.#ports;
    const times = new Map<string, MaintenanceTimes>();
    try {
      for (const [, name = "", since, last] of (readLenientText(files, this.#path) ?? "").matchAll(line))
        times.set(name, { sinceMs: Number(since), lastMs: last === undefined ? null : Number(last) });
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
    }
    return times;
  }

  #save(): void {
    const { files, log } = this.#ports;
    try {
      const lines = [...this.#times].map(([name, { sinceMs, lastMs }]) => `${name} ${sinceMs} ${lastMs ?? ""}\n`);
      // Not synced, as that would block the main thread.
      replaceText(files, this.#path, lines.join(""), "unsynced");
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      log.log("store", `failed to note when the database was maintained: ${error.message}`);
    }
  }
}

import { cacheOwners, garbage } from "../base/mod.ts";
import type { Process, Timers } from "../ports/mod.ts";

interface IdleMemoryPorts {
  readonly timers: Pick<Timers, "after">;
  readonly process: Pick<Process, "cpuMs" | "memory">;
}

interface IdleMemoryOptions {
  readonly intervalMs: number;
  /** True inside an application, whose compiled code must stay. */
  readonly isEmbedded: boolean;
  readonly isMemorySmall: boolean;
  readonly stopping: AbortSignal;
  isLeader(): boolean;
  /** Called once in each interval. See `Turnover`. */
  expireCaches(): void;
  dropCaches(): void;
}

/** An interval is idle if the process uses less than this share of one core. Heartbeats and health checks take less. */
const idleCpuShare = 0.05;
/** The caches are dropped after this many idle intervals in a row. */
const idleIntervalsMin = 3;
/** A load that is too light to count as busy fills the caches too. It loses them only after this many intervals. */
const lightIntervalsMin = 60;
/** Cold caches are not worth it for less than this. */
const grownBytesMin = 16 * 1024 * 1024;

/**
 * Gives memory back to the system once the process is idle, or the node has stopped leading, which takes most of its SQL away. Idleness
 * goes by CPU time instead of requests, because that also covers replication, serving threads and the calls of an embedding application.
 *
 * WASM memory never shrinks, so the node replaces the SQLite instances that have grown, and opens their connections again at once.
 * It discards its compiled code only if it has little memory, or for a huge body.
 */
export class IdleMemory {
  readonly #timers: IdleMemoryPorts["timers"];
  readonly #system: IdleMemoryPorts["process"];
  readonly #options: IdleMemoryOptions;
  #cpuMs: number;
  #idleIntervals = 0;
  #wasLeader = false;
  /** The least memory that the process has had since the caches were last dropped. */
  #leastBytes: number;

  constructor({ timers, process: system }: IdleMemoryPorts, options: IdleMemoryOptions) {
    this.#timers = timers;
    this.#system = system;
    this.#options = options;
    this.#cpuMs = system.cpuMs();
    this.#leastBytes = system.memory().residentBytes;
    const release = (): void => this.#release(true);
    if (!options.stopping.aborted) cacheOwners.add(release);
    options.stopping.addEventListener("abort", () => cacheOwners.delete(release));
    this.#checkLater();
  }

  #checkLater(): void {
    this.#timers.after(this.#options.intervalMs, () => this.#check(), "background");
  }

  #check(): void {
    const { intervalMs, stopping } = this.#options;
    if (stopping.aborted) return;
    this.#checkLater();
    this.#options.expireCaches();
    const cpuMs = this.#system.cpuMs();
    this.#idleIntervals = cpuMs - this.#cpuMs < idleCpuShare * intervalMs ? this.#idleIntervals + 1 : 0;
    const { residentBytes } = this.#system.memory();
    this.#leastBytes = Math.min(this.#leastBytes, residentBytes);
    this.#cpuMs = cpuMs;
    const isLeader = this.#options.isLeader();
    const hasSteppedDown = this.#wasLeader && !isLeader;
    this.#wasLeader = isLeader;
    const isDue = hasSteppedDown || this.#idleIntervals % lightIntervalsMin === idleIntervalsMin;
    if (!isDue || residentBytes - this.#leastBytes < grownBytesMin) return;
    this.#leastBytes = residentBytes;
    this.#release(this.#options.isMemorySmall);
  }

  /** Discarding the compiled code saves about 20 MB, but the next thousands of requests take up to three times as long. */
  #release(isMemoryShort: boolean): void {
    const { intervalMs, isEmbedded, dropCaches } = this.#options;
    const keepsCode = isEmbedded || !isMemoryShort;
    dropCaches();
    // Collect after a delay, so that the threads have time to replace their SQLite instances.
    const collect = (): void => {
      garbage.collect(keepsCode ? "all" : "everything");
      if (keepsCode) garbage.collect("other threads");
    };
    this.#timers.after(intervalMs / 10, collect, "background");
  }
}

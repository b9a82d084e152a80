import type { Clock } from "../../ports/mod.ts";

interface Load {
  /** Undefined if the load replaces all databases. */
  readonly database: string | undefined;
  /** Monotonic time. */
  readonly beganMs: number;
}

/** The loads that this node is about to log. A load's mark among the receipts comes too late for a write that queues behind the load. */
export class RunningLoads {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #loads = new Set<Load>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Registers a load into one database, or into all if none is given. Returns the function that ends it. */
  begin(database?: string): () => void {
    const load = { database, beganMs: this.#clock.monotonicMs() };
    this.#loads.add(load);
    return () => void this.#loads.delete(load);
  }

  /** Returns how long the newest load that affects a database has been running, or null if there is none. */
  ageMs(database: string): number | null {
    const newest = [...this.#loads].findLast((load) => load.database === undefined || load.database === database);
    return newest === undefined ? null : this.#clock.monotonicMs() - newest.beganMs;
  }
}

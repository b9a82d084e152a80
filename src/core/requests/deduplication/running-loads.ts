import type { Clock } from "../../ports/mod.ts";
import { hasType } from "../../sql/kinds/mod.ts";
import { type Naming, namingOf, parseDatabaseCommand } from "../../sql/request/mod.ts";
import type { SqlRequest } from "../local/mod.ts";

interface Load {
  /** Undefined if the load replaces all databases. */
  readonly database: string | undefined;
  /** Monotonic time. */
  readonly beganMs: number;
}

/**
 * The loads that this node is about to log, and the renames and copies that may pass loaded data on. Their records among the receipts come
 * too late for a write that queues behind them.
 */
export class RunningLoads {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #loads = new Set<Load>();
  readonly #namings = new Set<Naming>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Registers a load into one database, or into all if none is given. Returns the function that ends it. */
  begin(database?: string): () => void {
    const load = { database, beganMs: this.#clock.monotonicMs() };
    this.#loads.add(load);
    return () => void this.#loads.delete(load);
  }

  /** Registers a request if it loads a SQL dump or names a database. Returns the function that ends it, or null for other requests. */
  track(work: SqlRequest): (() => void) | null {
    if (work.kind.isLoad) return this.begin(work.requestOptions.options.target.database ?? "");
    if (!hasType(work, "catalog")) return null;
    const command = parseDatabaseCommand(work.body);
    const naming = command.ok ? namingOf(command.value) : null;
    if (naming === null) return null;
    this.#namings.add(naming);
    return () => void this.#namings.delete(naming);
  }

  /** Returns a database's name, and those of the databases whose data is about to get that name. */
  sourcesOf(database: string): readonly string[] {
    const sources = new Set([database]);
    for (const { name, source } of [...this.#namings].reverse()) if (sources.has(name)) sources.add(source);
    return [...sources];
  }

  /** Returns how long the newest load that affects a database has been running, or null if there is none. */
  ageMs(database: string): number | null {
    const newest = [...this.#loads].findLast((load) => load.database === undefined || load.database === database);
    return newest === undefined ? null : this.#clock.monotonicMs() - newest.beganMs;
  }
}

import type { Clock } from "../../ports/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";

/** The writer's stack and full caches fit into this. The sort for a `CREATE INDEX` leaves up to 30 MB more. */
const writerBytes = 52 * 1024 * 1024;
const writerKeptMsMin = 10_000;

/**
 * Returns a function that creates the `SharedMemory.isOversized` of each new instance of the writer. If every write sorts, the instances
 * would be replaced at each write, so each one that follows soon after the last is kept four times as long.
 */
export function writerSizeChecks(clock: Pick<Clock, "monotonicMs">): () => (sizeBytes: number) => boolean {
  let keptMs = 0;
  let keptUntilMs: number | null = null;
  return () => {
    const nowMs = clock.monotonicMs();
    if (keptUntilMs !== null) keptMs = nowMs - keptUntilMs < keptMs ? 4 * keptMs : writerKeptMsMin;
    const untilMs = nowMs + keptMs;
    keptUntilMs = untilMs;
    return (sizeBytes) => sizeBytes > writerBytes && clock.monotonicMs() >= untilMs;
  };
}

/** Replaces a SQLite instance that has grown large. WASM memory never shrinks, so one 200 MB string would be paid for forever. */
export class SqliteRecycler {
  readonly #load: () => Promise<Sqlite>;
  /** Null from a crash until the next instance is loaded. */
  #sqlite: Sqlite | null;
  /** Pending while the instance is being replaced. */
  replacing: Promise<void> | null = null;
  /** Number of replaced instances that connections still keep alive. Each holds memory, so no further one is retired meanwhile. */
  #retired = 0;
  #crashes = 0;

  constructor(sqlite: Sqlite, load: () => Promise<Sqlite>) {
    this.#load = load;
    this.#sqlite = sqlite;
  }

  readonly #released = (): void => {
    this.#retired--;
  };

  /** Replaces an instance that has crashed. Rejects if another one can't be loaded. */
  async replaceCrashed(): Promise<Sqlite> {
    this.#crashes++;
    this.#sqlite?.abandon();
    this.#sqlite = null;
    const sqlite = await this.#load();
    this.#sqlite = sqlite;
    return sqlite;
  }

  /**
   * Loads a new instance if the current one is large. Call it after each task. `take` receives the new instance between two
   * messages, and must release the old one. If `isUnused` says that this frees the old one immediately, the replacement does
   * not wait for sessions on an even older instance, so that the memory of aborted statements can't pile up.
   */
  check(take: (sqlite: Sqlite) => void, isUnused?: () => boolean): void {
    if (this.#sqlite?.isLarge === true) this.replace(take, isUnused);
  }

  /** Like `check`, for any instance that is worth replacing. This is the only way to free its page caches. */
  replace(take: (sqlite: Sqlite) => void, isUnused?: () => boolean): void {
    if (this.replacing !== null || this.#sqlite?.isWorthReplacing !== true) return;
    if (this.#retired > 0 && isUnused?.() !== true) return;
    // No closure here may capture the old instance, or its memory could not be collected when it is retired.
    const crashes = this.#crashes;
    this.replacing = this.#load()
      .then(
        (sqlite) => {
          if (this.#crashes !== crashes) {
            // The old instance has crashed meanwhile, and was replaced.
            sqlite.retire();
            return;
          }
          const old = this.#sqlite;
          this.#sqlite = sqlite;
          take(sqlite);
          if (old !== null) this.#retired++;
          old?.retire(this.#released);
        },
        // There may be no memory for a new instance now. The old one still works.
        () => undefined,
      )
      .then(() => {
        this.replacing = null;
      });
  }
}

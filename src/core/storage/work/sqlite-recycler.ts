import type { Sqlite } from "../../sql/sqlite/mod.ts";

/**
 * Replaces an instance of SQLite that has become large. WASM memory never shrinks, so an instance would keep the
 * 200 MB of a single text for good.
 */
export class SqliteRecycler {
  readonly #load: () => Promise<Sqlite>;
  /** Null from a crash until the next instance is loaded. */
  #sqlite: Sqlite | null;
  #isLoading = false;
  /** Replaced instances that connections keep alive. Each has memory of its own, so no further one is left behind meanwhile. */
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
   * Loads another instance if this one is large. Call it after each task. `take` gets the new instance between two messages, and
   * must release the old one. `isUnused` tells whether that would free it at once. It then need not wait for the transactions
   * on an earlier instance, while the memory of its aborted statements piles up.
   */
  check(take: (sqlite: Sqlite) => void, isUnused?: () => boolean): void {
    if (this.#isLoading || this.#sqlite === null || !this.#sqlite.isLarge) return;
    if (this.#retired > 0 && isUnused?.() !== true) return;
    this.#isLoading = true;
    // No function here may refer to the old instance. It would keep the memory, which is collected as soon as it retires.
    const crashes = this.#crashes;
    this.#load()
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
        this.#isLoading = false;
      });
  }
}

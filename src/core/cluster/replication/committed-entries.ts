import type { LogIndex } from "../../base/mod.ts";
import type { EntryBatch } from "../../storage/files/mod.ts";
import type { ToEngine } from "../../storage/work/mod.ts";

/** The committed entries in the wire format, for replication outside Raft. */
export class CommittedEntries {
  /** Once set, checkpoints leave the latest entries in the log, even on a node without other members. */
  areWanted = false;
  readonly #toEngine: (message: ToEngine) => void;
  readonly #watchers = new Set<() => void>();
  readonly #reads = new Map<number, (batch: EntryBatch | null) => void>();
  /** Negative, so as not to collide with the job IDs of `EntrySender`. */
  #lastJobId = 0;

  constructor(toEngine: (message: ToEngine) => void) {
    this.#toEngine = toEngine;
  }

  /** Calls `committed` in the middle of each commit, so it must only schedule its work. */
  watch(committed: () => void): void {
    this.#watchers.add(committed);
  }

  /** Reads at least one entry on the engine's thread. Resolves to null if the log no longer has the first. */
  read(from: LogIndex, through: LogIndex, bytesMax: number): Promise<EntryBatch | null> {
    return new Promise((resolve) => {
      const jobId = --this.#lastJobId;
      this.#reads.set(jobId, resolve);
      this.#toEngine({ type: "read-entries", jobId, from, through, bytesMax });
    });
  }

  entriesRead(jobId: number, batch: EntryBatch | null): void {
    this.#reads.get(jobId)?.(batch);
    this.#reads.delete(jobId);
  }

  committed(): void {
    for (const watcher of this.#watchers) watcher();
  }
}

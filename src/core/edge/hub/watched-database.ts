import type { StopSignal } from "../../base/streams/mod.ts";
import type { LooseEntry, MappedShape, MapTarget } from "../../storage/work/mod.ts";

/** The memory that a kept change takes beside its bytes. */
const changeBytes = 256;

interface Change {
  /** The database's checksum before the entry. */
  readonly before: bigint;
  readonly entry: LooseEntry;
}

const memoryOf = ({ entry }: Change): number => changeBytes + entry.bytes.length;

/** What the main thread knows about a named database with guests: its present state, and the entries that have led to it. */
export class WatchedDatabase {
  readonly target: MapTarget;
  /** Null until the database has been scanned. */
  shape: MappedShape | null = null;
  /** Counts the states. The last of the kept entries has led to this one. */
  version = 0;
  /** The memory of the kept entries. */
  keptBytes = 0;
  /** True once the node has stopped following the database, for whatever reason. */
  hasEnded = false;
  #changes: Change[] = [];
  readonly #waiters = new Set<() => void>();

  constructor(target: MapTarget) {
    this.target = target;
  }

  /** Returns whether the state is a new one. */
  moveTo(shape: MappedShape, entry: LooseEntry | null): boolean {
    const before = this.shape?.checksum;
    if (before === shape.checksum) return false;
    if (before === undefined || entry === null) this.#forgetChanges();
    else {
      const change = { before, entry };
      this.#changes.push(change);
      this.keptBytes += memoryOf(change);
    }
    this.shape = shape;
    this.version++;
    return true;
  }

  /** Forgets the older half of the kept entries. */
  trim(): void {
    for (const change of this.#changes.splice(0, Math.ceil(this.#changes.length / 2)))
      this.keptBytes -= memoryOf(change);
  }

  end(): void {
    this.hasEnded = true;
    this.#forgetChanges();
    this.check();
  }

  #forgetChanges(): void {
    this.#changes = [];
    this.keptBytes = 0;
  }

  /** Returns the latest version with this checksum, if the entries after it are kept. */
  versionWith(checksum: bigint): number | null {
    if (checksum === this.shape?.checksum) return this.version;
    const place = this.#changes.findLastIndex(({ before }) => before === checksum);
    return place === -1 ? null : this.version - this.#changes.length + place;
  }

  /** Returns undefined unless the entries after that version are kept. */
  checksumOf(version: number): bigint | undefined {
    return version === this.version ? this.shape?.checksum : this.#changeAfter(version)?.before;
  }

  entryAfter(version: number): LooseEntry | undefined {
    return this.#changeAfter(version)?.entry;
  }

  #changeAfter(version: number): Change | undefined {
    return this.#changes[this.#changes.length - (this.version - version)];
  }

  /** Resolves to true once a `check` finds the condition met, and to false if the signal aborts or the database ends before. */
  until(condition: () => boolean, signal: StopSignal): Promise<boolean> {
    return new Promise((resolve) => {
      const check = (): void => {
        const isMet = !this.hasEnded && condition();
        if (!isMet && !this.hasEnded && !signal.aborted) return;
        this.#waiters.delete(check);
        signal.removeEventListener("abort", check);
        resolve(isMet);
      };
      this.#waiters.add(check);
      signal.addEventListener("abort", check);
      check();
    });
  }

  check(): void {
    for (const check of this.#waiters) check();
  }
}

import { type LogIndex, logIndex, partitionPoint, Turnover } from "../../base/mod.ts";
import type { EntryRows, RowPosition } from "../../storage/rows/mod.ts";

/** Memory charged per entry on top of its changes. */
const entryBytes = 200;
const noChanges = new Uint8Array(0);

/** In-memory row changes of the latest entries: all uncommitted ones, and committed ones up to a size limit. */
export class RecentRows {
  readonly #bytesMax: number;
  readonly #turnover = new Turnover();
  #committed: EntryRows[] = [];
  /** Number of evicted entries at the start of `#committed`. They are removed in bulk, to avoid shifting the array each time. */
  #dropped = 0;
  #bytes = 0;
  #ahead: EntryRows[] = [];
  /** Every committed entry after this index that has changes is present. */
  #after = logIndex(0);

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Adds newly logged entries. The caller must filter out truncated ones. */
  logged(entries: readonly EntryRows[]): void {
    for (const entry of entries) this.#ahead.push(entry);
  }

  /** Drops the entries from `from` on, which are being truncated. */
  cut(from: LogIndex): void {
    if (this.#ahead.length > 0) this.#ahead = this.#ahead.filter(({ index }) => index < from);
  }

  commit(through: LogIndex): void {
    let count = 0;
    for (const entry of this.#ahead) {
      if (entry.index > through) break;
      count++;
      this.#committed.push(entry);
      this.#bytes += bytesOf(entry);
      this.#turnover.added(bytesOf(entry));
    }
    if (count === 0) return;
    this.#ahead.splice(0, count);
    this.#shrinkTo(this.#bytesMax);
  }

  /** Evicts the entries that were committed before the previous call. */
  expire(): void {
    this.#shrinkTo(this.#turnover.endInterval());
  }

  /** Forgets all committed entries, so that only those after `after` are known from now on. */
  restart(after: LogIndex): void {
    this.#after = logIndex(Math.max(after, this.#after));
    this.#committed = [];
    this.#dropped = 0;
    this.#bytes = 0;
  }

  /** Returns the next committed entry with changes after a position, "none" if there is none, or null if this cache can't tell. */
  next({ index }: RowPosition): EntryRows | "none" | null {
    if (index < this.#after) return null;
    const isBefore = (place: number): boolean => (this.#committed[place]?.index ?? 0) <= index;
    return this.#committed[partitionPoint(this.#dropped, this.#committed.length, isBefore)] ?? "none";
  }

  #shrinkTo(keptBytes: number): void {
    while (this.#bytes > keptBytes) {
      const oldest = this.#committed[this.#dropped];
      if (oldest === undefined) break;
      this.#bytes -= bytesOf(oldest);
      this.#after = logIndex(oldest.index);
      // The slot stays until the next bulk removal. Release its changes now, or memory use could double.
      this.#committed[this.#dropped++] = { ...oldest, changes: noChanges };
    }
    if (this.#dropped <= this.#committed.length / 2) return;
    this.#committed = this.#committed.slice(this.#dropped);
    this.#dropped = 0;
  }
}

const bytesOf = ({ changes }: EntryRows): number => entryBytes + (typeof changes === "string" ? 0 : changes.length);

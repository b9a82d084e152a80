import { type LogIndex, logIndex } from "../../base/mod.ts";
import { UncommittedItems } from "../../consensus/node/mod.ts";
import type { BaseShape, EntryFrames } from "../pages/mod.ts";

type DatabaseVersion = Pick<EntryFrames, "index" | "pageSize" | "pageCount" | "checksum">;

/** The memory overhead of one entry's frames, expressed as a number of indexed pages. */
const entryPages = 4;

/** Returns the frames of the entries after `index`. `frames` are in order. */
export function framesAfter(frames: readonly EntryFrames[], index: LogIndex): EntryFrames[] {
  let start = frames.length;
  while (start > 0 && (frames[start - 1]?.index ?? 0) > index) start--;
  return frames.slice(start);
}

/** The frames of all log entries since the last checkpoint, in order. Readers use them to update their page index. */
export class FrameHistory {
  #base: BaseShape;
  /** The shape and checksum of the database file at the last checkpoint. */
  #atBase: DatabaseVersion;
  #committed: EntryFrames[] = [];
  /** Entries in the log that are not committed yet. */
  readonly ahead = new UncommittedItems<EntryFrames>();
  #newest: LogIndex;
  /** Number of committed page versions in the log. Every reader keeps all of them in its page index. */
  #pageVersions = 0;
  #lastLoad = logIndex(0);

  /** `frames` covers the log entries after the checkpoint. */
  constructor(base: BaseShape, baseChecksum: bigint, frames: readonly EntryFrames[]) {
    this.#base = base;
    this.#atBase = { ...base, checksum: baseChecksum };
    this.#newest = base.index;
    this.ahead.logged(null, frames);
  }

  get base(): BaseShape {
    return this.#base;
  }

  /** Index of the last committed entry, whether or not it changed a page. This is the snapshot that a new read sees. */
  get newest(): LogIndex {
    return this.#newest;
  }

  /** Index of the last entry that has replaced the whole database since the node started, or 0. */
  get lastLoad(): LogIndex {
    return this.#lastLoad;
  }

  /** Size and rolling checksum of the newest committed database. */
  get shape(): DatabaseVersion {
    return this.versionAt(this.#newest);
  }

  /** Whether the database has no pages, and no log entry, committed or not, has changed it. */
  get isEmpty(): boolean {
    return this.#base.pageCount === 0 && this.all.length === 0;
  }

  /** Returns the size and checksum of the committed database at `index`, which must not precede the last checkpoint. */
  versionAt(index: LogIndex): DatabaseVersion {
    const { pageSize, pageCount, checksum } = this.#committed.findLast((one) => one.index <= index) ?? this.#atBase;
    return { index, pageSize, pageCount, checksum };
  }

  get pageVersions(): number {
    return this.#pageVersions;
  }

  /** Returns the oldest snapshot that can stay pinned without the threads having to index more than `pagesMax` pages. */
  oldestAffordable(pagesMax: number): LogIndex {
    let pages = this.#pageVersions + entryPages * this.#committed.length;
    let oldest = this.#base.index;
    for (const { index, pgnos } of this.#committed) {
      if (pages <= pagesMax) break;
      pages -= pgnos.length + entryPages;
      oldest = index;
    }
    return oldest;
  }

  commit(through: LogIndex): void {
    this.#newest = through;
    for (const entryFrames of this.ahead.take(through)) {
      this.#committed.push(entryFrames);
      this.#pageVersions += entryFrames.pgnos.length;
      if (entryFrames.image !== null) this.#lastLoad = entryFrames.index;
    }
  }

  /** Returns the frames of committed entries after `index`. */
  since(index: LogIndex): readonly EntryFrames[] {
    return framesAfter(this.#committed, index);
  }

  /** The frames of all entries after the checkpoint, committed or not. */
  get all(): readonly EntryFrames[] {
    return [...this.#committed, ...this.ahead.items];
  }

  /** Returns the page size of an image file that an entry after the checkpoint refers to, committed or not. Null if none does. */
  imagePageSize(file: string): number | null {
    const isIt = ({ image }: EntryFrames): boolean => image === file;
    return (this.#committed.find(isIt) ?? this.ahead.find(isIt))?.pageSize ?? null;
  }

  /** Forgets the frames of entries that the checkpoint `base` contains. */
  dropThrough(base: BaseShape): void {
    this.#atBase = { ...base, checksum: this.versionAt(base.index).checksum };
    this.#committed = this.#committed.filter((entryFrames) => entryFrames.index > base.index);
    this.#pageVersions = this.#committed.reduce((total, { pgnos }) => total + pgnos.length, 0);
    this.#base = base;
  }
}

import type { LogIndex } from "../../base/mod.ts";
import { UncommittedItems } from "../../consensus/node/mod.ts";
import type { BaseShape, EntryFrames } from "../pages/mod.ts";

type DatabaseVersion = Pick<EntryFrames, "index" | "pageSize" | "pageCount" | "checksum">;

/** The frames of an entry take as much memory as the index of this many pages. */
const entryPages = 4;

/** Returns the frames of the entries after `index`. `frames` are in order. */
export function framesAfter(frames: readonly EntryFrames[], index: LogIndex): EntryFrames[] {
  let start = frames.length;
  while (start > 0 && (frames[start - 1]?.index ?? 0) > index) start--;
  return frames.slice(start);
}

/** The frames of all entries since the last checkpoint, in order. They bring any reader up to date. */
export class FrameHistory {
  #base: BaseShape;
  /** The database file with its checksum. */
  #atBase: DatabaseVersion;
  #committed: EntryFrames[] = [];
  /** Entries in the log that are not committed yet. */
  readonly ahead = new UncommittedItems<EntryFrames>();
  #newest: LogIndex;
  /** Number of committed page versions in the log. Every reader has them in its index. */
  #pageVersions = 0;

  /** `frames` are those of the log after the checkpoint. */
  constructor(base: BaseShape, baseChecksum: bigint, frames: readonly EntryFrames[]) {
    this.#base = base;
    this.#atBase = { ...base, checksum: baseChecksum };
    this.#newest = base.index;
    this.ahead.logged(null, frames);
  }

  get base(): BaseShape {
    return this.#base;
  }

  /** The last committed entry, which need not have changed any page. A read that begins now sees it. */
  get newest(): LogIndex {
    return this.#newest;
  }

  /** Size and rolling checksum of the newest committed database. */
  get shape(): DatabaseVersion {
    return this.versionAt(this.#newest);
  }

  /** Whether no entry of the log has changed the database, committed or not. */
  get isEmpty(): boolean {
    return this.#base.pageCount === 0 && this.all.length === 0;
  }

  /** Returns size and checksum of the committed database at `index`, which must not lie before the last checkpoint. */
  versionAt(index: LogIndex): DatabaseVersion {
    const { pageSize, pageCount, checksum } = this.#committed.findLast((one) => one.index <= index) ?? this.#atBase;
    return { index, pageSize, pageCount, checksum };
  }

  get pageVersions(): number {
    return this.#pageVersions;
  }

  /** Returns the oldest snapshot behind which the threads index at most `pagesMax` pages. */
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

  /**
   * Returns the page size of an image file whose entry is after the checkpoint, committed or not. Null if there is
   * none.
   */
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

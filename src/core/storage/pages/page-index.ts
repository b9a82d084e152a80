import {
  assert,
  garbage,
  type LogIndex,
  logIndex,
  partitionPoint,
  present,
  type SegmentId,
  segmentId,
} from "../../base/mod.ts";
import { type BaseShape, type EntryFrames, isDifference } from "./entry-frames.ts";
import { absent, PageMap } from "./page-map.ts";
import { none, VersionChains, type VersionColumns } from "./version-chains.ts";

/** Size of the database at one log index, and the file that has its unchanged pages. */
export interface DatabaseShape {
  readonly pageSize: number;
  readonly pageCount: number;
  readonly base: BaseShape;
}

/**
 * Latest version of each page up to an index, as a checkpoint copies them. Page numbers ascend. A page that has to be
 * restored from differences has one row for each version in its chain (`PageIndex.chainOf`).
 */
export interface CheckpointPages {
  readonly pgnos: Uint32Array<ArrayBuffer>;
  readonly segments: Uint32Array<ArrayBuffer>;
  readonly positions: Float64Array<ArrayBuffer>;
}

/** Entries that have changed pages, in columnar form. Never includes image entries. */
export interface IndexedEntries {
  readonly indexes: Float64Array<ArrayBuffer>;
  /** Number of pages after each entry. */
  readonly pageCounts: Float64Array<ArrayBuffer>;
  readonly versions: VersionColumns;
}

/** Number of page versions whose index takes a megabyte. */
export const manyVersions = 16_384;

/** Number of pages after an entry. */
interface EntryShape {
  readonly index: LogIndex;
  readonly pageCount: number;
}

/**
 * Maps a page number and a snapshot to the page version in the log, like SQLite's wal-index.
 *
 * Entries must be added in ascending order. An entry that grows the database must contain all new pages, because otherwise a page
 * that was truncated and added again would show its old version.
 */
export class PageIndex {
  /** Base files by ascending index: the checkpoint's, then one for each later image entry. */
  #bases: BaseShape[];
  #entries: EntryShape[] = [];
  #versions = new VersionChains(64);
  #newestOf = new PageMap();

  constructor(base: BaseShape) {
    this.#bases = [base];
  }

  /** The database file of the last checkpoint. */
  get base(): BaseShape {
    return present(this.#bases[0], "a page index has a base");
  }

  get versionCount(): number {
    return this.#versions.length;
  }

  /** Index of the latest entry that changed the database, or of the base. */
  get newest(): LogIndex {
    return this.#entries.at(-1)?.index ?? this.base.index;
  }

  /** Adds an entry. Indexes must ascend. */
  add(entryFrames: EntryFrames): void {
    const { index, pageCount, pageSize, pgnos, segments, positions } = entryFrames;
    assert(index > this.newest, () => `entry ${index} comes after ${this.newest}`);
    if (entryFrames.image === null) {
      assert(pageSize === this.#baseAt(index).pageSize, "only an image changes the page size");
    } else {
      const { image: file, beneath } = entryFrames;
      this.#bases.push({ index, file, pageSize, pageCount, ...(beneath !== undefined && { beneath }) });
    }
    this.#entries.push({ index, pageCount });
    if (pgnos.length >= manyVersions) {
      // Growing incrementally would leave as much garbage as the index itself needs, on top of the transaction's garbage.
      garbage.collect("all");
      this.#versions.reserve(pgnos.length);
      this.#newestOf.reserve(pgnos.length);
    }
    for (let i = 0; i < pgnos.length; i++) {
      const pgno = pgnos[i] ?? 0;
      this.#push(index, pgno, segments[i] ?? 0, positions[i] ?? 0);
    }
  }

  /** Exports the entries after `index`, for `addAll` in another thread. */
  entriesAfter(index: LogIndex): IndexedEntries {
    assert(this.nextImage(logIndex(index + 1)) === null, "images are not in columns");
    const first = partitionPoint(0, this.#entries.length, (place) => (this.#entries[place]?.index ?? 0) <= index);
    const entries = this.#entries.slice(first);
    return {
      indexes: Float64Array.from(entries, (entry) => entry.index),
      pageCounts: Float64Array.from(entries, ({ pageCount }) => pageCount),
      versions: this.#versions.columnsAfter(index),
    };
  }

  /** Returns the page numbers of the versions after `index`, or null if there are more than `countMax`. */
  pagesAfter(index: LogIndex, countMax: number): Uint32Array | null {
    const before = this.#versions.length - countMax - 1;
    return before >= 0 && this.#versions.index(before) > index ? null : this.#versions.pgnosAfter(index);
  }

  /** Adds entries of another thread's index. */
  addAll({ indexes, pageCounts, versions }: IndexedEntries): void {
    for (let place = 0; place < indexes.length; place++) {
      const index = logIndex(indexes[place] ?? 0);
      assert(index > this.newest, () => `entry ${index} comes after ${this.newest}`);
      this.#entries.push({ index, pageCount: pageCounts[place] ?? 0 });
    }
    const { pgnos, segments, positions } = versions;
    for (let i = 0; i < pgnos.length; i++)
      this.#push(versions.indexes[i] ?? 0, pgnos[i] ?? 0, segments[i] ?? 0, positions[i] ?? 0);
  }

  /** Returns the database's shape at index `at`, which must not be below the base's index. */
  shape(at: LogIndex): DatabaseShape {
    const base = this.#baseAt(at);
    const pageCount = this.#entryAt(at)?.pageCount ?? this.base.pageCount;
    return { pageSize: base.pageSize, pageCount, base };
  }

  /** Returns the index of the last change up to `at`, or the base's index. Snapshots with the same result are identical. */
  lastChangeAt(at: LogIndex): LogIndex {
    return this.#entryAt(at)?.index ?? this.base.index;
  }

  /**
   * Finds the version of a page that the snapshot `at` sees. Returns a location for `segmentOf` and `positionOf`, valid until this
   * index changes, or -1 if the page is in the base file. Does not check the page count: a truncated page yields its last version.
   */
  find(pgno: number, at: LogIndex): number {
    const newest = this.#newestOf.get(pgno);
    if (newest === absent) return -1;
    const version = this.#versions.upTo(newest, at);
    if (version === none || this.#bases.length === 1) return version;
    return this.#versions.index(version) > this.#baseAt(at).index ? version : -1;
  }

  /**
   * Returns the locations needed to rebuild a version, oldest first. All but the first are deltas. If the first is a
   * delta too, it applies to the page in the base file.
   */
  chainOf(location: number): number[] {
    const versions = this.#versions;
    const baseIndex = this.#baseAt(logIndex(versions.index(location))).index;
    const chain = [location];
    for (let version = location; isDifference(versions.position(version)); chain.push(version)) {
      version = versions.older(version);
      if (version === none || versions.index(version) <= baseIndex) break;
    }
    return chain.reverse();
  }

  /** Whether the previous version of this page is from the second-latest entry, which suggests that every entry changes it. */
  isHot(location: number): boolean {
    const older = this.#versions.older(location);
    return older !== none && this.#versions.index(older) === this.#entries.at(-2)?.index;
  }

  /** Whether all these pages are unchanged between two snapshots. `to` must not be older than `from`. */
  isSame(pgnos: Iterable<number>, from: LogIndex, to: LogIndex): boolean {
    if (this.lastChangeAt(from) === this.lastChangeAt(to)) return true;
    const image = this.nextImage(logIndex(from + 1));
    if (image !== null && image <= to) return false;
    const { pageCount } = this.shape(to);
    for (const pgno of pgnos) if (pgno > pageCount || this.find(pgno, from) !== this.find(pgno, to)) return false;
    return true;
  }

  segmentOf(location: number): SegmentId {
    return segmentId(this.#versions.segment(location));
  }

  /** Returns the page's byte position in its segment. */
  positionOf(location: number): number {
    return this.#versions.position(location);
  }

  /** Returns the index of the first image entry from `from` on, or null. */
  nextImage(from: LogIndex): LogIndex | null {
    return this.#bases.slice(1).find(({ index }) => index >= from)?.index ?? null;
  }

  /** Returns the segments that contain any version. */
  segments(): ReadonlySet<number> {
    const found = new Set<number>();
    for (let version = 0; version < this.#versions.length; version++) found.add(this.#versions.segment(version));
    return found;
  }

  /** Returns the pages to copy so that the base file of `upTo` becomes the database at `upTo`. */
  plan(upTo: LogIndex): CheckpointPages {
    const { pageCount } = this.shape(upTo);
    const versions = this.#versions;
    const found = new Uint32Array(versions.length);
    let count = 0;
    for (const pgno of this.#newestOf.keys()) {
      const location = pgno <= pageCount ? this.find(pgno, upTo) : -1;
      if (location === -1) continue;
      // Avoid `chainOf` for whole pages, because an array per page would leave megabytes of garbage.
      if (!isDifference(versions.position(location))) found[count++] = location;
      else for (const version of this.chainOf(location)) found[count++] = version;
    }
    const rows = found.subarray(0, count);
    const positions = new Float64Array(count);
    for (let row = 0; row < count; row++) positions[row] = versions.position(rows[row] ?? 0);
    return {
      pgnos: rows.map((row) => versions.pgno(row)),
      segments: rows.map((row) => versions.segment(row)),
      positions,
    };
  }

  /**
   * Removes the versions up to `base.index`, because the new base file contains them. Returns the names of earlier base
   * files, which are no longer needed.
   */
  dropThrough(base: BaseShape): readonly string[] {
    assert(base.index >= this.base.index, `the base goes from ${this.base.index} forward to ${base.index}`);
    const isLater = (shape: { readonly index: LogIndex }): boolean => shape.index > base.index;
    const files = this.#bases.filter((shape) => !isLater(shape) && shape.file !== base.file).map(({ file }) => file);
    this.#bases = [base, ...this.#bases.filter(isLater)];
    this.#entries = this.#entries.filter(isLater);
    const old = this.#versions;
    let first = 0;
    while (first < old.length && old.index(first) <= base.index) first++;
    this.#versions = new VersionChains(old.length - first + 64);
    this.#newestOf = new PageMap();
    for (let version = first; version < old.length; version++) {
      this.#push(old.index(version), old.pgno(version), old.segment(version), old.position(version));
    }
    return files;
  }

  /**
   * Removes the entries from `index` on, which conflict with the leader's log. Returns the names of their base files.
   */
  truncateFrom(index: LogIndex): readonly string[] {
    assert(index > this.base.index, `entry ${index} is in the base and can't be taken back`);
    const files = this.#bases.filter((base) => base.index >= index).map(({ file }) => file);
    const stays = (shape: { readonly index: LogIndex }): boolean => shape.index < index;
    this.#bases = this.#bases.filter(stays);
    this.#entries = this.#entries.filter(stays);
    for (let last = this.#versions.length - 1; last >= 0 && this.#versions.index(last) >= index; last--) {
      this.#newestOf.set(this.#versions.pgno(last), this.#versions.older(last));
      this.#versions.pop();
    }
    return files;
  }

  #push(index: number, pgno: number, segment: number, position: number): void {
    const older = this.#newestOf.get(pgno);
    this.#newestOf.set(pgno, this.#versions.push(index, pgno, segment, position, older === absent ? none : older));
  }

  #baseAt(at: LogIndex): BaseShape {
    let base = this.base;
    assert(at >= base.index, () => `snapshot ${at} is older than the base file, which is at ${base.index}`);
    for (const later of this.#bases) if (later.index <= at) base = later;
    return base;
  }

  /** Returns the last entry up to `at`, or null if the base is the last one. */
  #entryAt(at: LogIndex): EntryShape | null {
    const last = this.#entries.at(-1);
    if (last !== undefined && last.index <= at) return last;
    const later = partitionPoint(0, this.#entries.length, (place) => (this.#entries[place]?.index ?? 0) <= at);
    return this.#entries[later - 1] ?? null;
  }
}

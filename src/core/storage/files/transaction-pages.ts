import { equalBytes, type LogIndex, logIndex, present } from "../../base/mod.ts";
import type { ConnectionOptions, SqlConnection, Sqlite, TransactionStore } from "../../sql/sqlite/mod.ts";
import { changesFirstPage, hasOnlyNewSizes } from "./first-page.ts";
import { OverlaidPages } from "./overlaid-pages.ts";
import type { PageVersions } from "./page-versions.ts";
import type { PendingPages } from "./pending-pages.ts";
import type { PendingRows } from "./pending-rows.ts";
import { SnapshotPages } from "./snapshot-pages.ts";
import type { TransactionChanges } from "./transaction-changes.ts";

/**
 * Spacing of stamps, which SQLite sees as the file change counter and increments on a write. If it reached another
 * snapshot's stamp, SQLite would keep a stale page cache.
 */
export const stampStep = 16;
/** Maximum size of the read set. A transaction that reads more pages conflicts with every change. */
const readMax = 262_144;

const schemaCookie = (firstPage: Uint8Array): Uint8Array => firstPage.subarray(40, 44);

/** A session's view of the default database. Records which pages of its snapshot it reads, to detect conflicts. */
export class TransactionPages extends OverlaidPages implements TransactionStore {
  /** Changes with each pin, so that SQLite drops its page cache, which would hide reads from conflict detection. */
  stamp = 0;
  readonly #versions: PageVersions;
  readonly #snapshot: SnapshotPages;
  readonly #rows: PendingRows;
  readonly #read = new Set<number>();
  /** Page 1 of the snapshot, once it was read. */
  #firstPage: Uint8Array | null = null;
  /** True once two snapshots that it has read had different schemas. */
  #hasNewSchema = false;
  /** Index of the last pin. */
  #since: LogIndex;

  /** `rows` records the changed rows if it is on. */
  constructor(versions: PageVersions, at: LogIndex, pending: PendingPages, rows: PendingRows) {
    super(pending);
    this.#versions = versions;
    this.#snapshot = new SnapshotPages(versions);
    this.#rows = rows;
    this.#since = at;
    this.target(at);
    this.begin(versions.index.shape(at));
  }

  connect(sqlite: Sqlite, options: ConnectionOptions): SqlConnection {
    return sqlite.openSession(this, options);
  }

  /** Sets the index of the next pin, which can't fail in the default database. */
  target(at: LogIndex): null {
    this.assertTaken();
    this.#snapshot.target(at);
    return null;
  }

  get view(): number {
    return this.#snapshot.view;
  }

  /** Whether a load may have replaced the database between the last pin and `at`. */
  isReplacedAt(at: LogIndex): boolean {
    const { index } = this.#versions;
    // A checkpoint removes the record of earlier loads.
    if (index.base.index > this.#since) return true;
    const image = index.nextImage(logIndex(Math.min(this.#since, at) + 1));
    return image !== null && image <= Math.max(this.#since, at);
  }

  /** Approximate memory used by the read and write sets. */
  get listBytes(): number {
    return 32 * this.#read.size + this.writtenListBytes;
  }

  /** Starts a transaction, discarding what the previous one has rolled back or handed over. */
  pin(): void {
    this.#snapshot.pin();
    this.stamp = (this.stamp + stampStep) >>> 0;
    // Our own SQL runs between a commit and `takeChanges`, for example to record a new table, and must see that commit.
    if (this.hasCommit) return;
    this.#since = this.#snapshot.pinned ?? this.#since;
    this.begin(this.#snapshot);
    this.#rows.clear();
  }

  release(): void {
    this.#snapshot.release();
  }

  override readBefore(pgno: number, into: Uint8Array): void {
    const { recent } = this.#versions;
    const at = present(this.#snapshot.pinned, "a snapshot is read while it is pinned");
    if (!recent.get(pgno, at, into)) {
      this.#snapshot.readPage(pgno, into);
      recent.put(pgno, at, into);
    }
    if (pgno !== 1) {
      if (this.#read.size <= readMax) this.#read.add(pgno);
      return;
    }
    if (this.#firstPage !== null) this.#hasNewSchema ||= !equalBytes(schemaCookie(this.#firstPage), schemaCookie(into));
    if (this.#firstPage?.length === into.length) this.#firstPage.set(into);
    else this.#firstPage = into.slice();
  }

  /**
   * Moves a transaction that has not written yet to a newer snapshot. Returns false if a page that it has read has
   * changed, because SQLite still has the old version in its cache.
   */
  advance(to: LogIndex): boolean {
    const { pinned } = this.#snapshot;
    if (!this.#isSameAt(to)) return false;
    if (pinned !== null) this.#snapshot.release();
    this.target(to);
    if (pinned === null) return true;
    this.#snapshot.pin();
    this.#since = to;
    return true;
  }

  /** Predicts whether the engine would accept the open transaction after the entry `at`. */
  mayCommitAt(at: LogIndex, connection: SqlConnection): boolean {
    if (this.#isSameAt(at)) return true;
    return (
      this.#firstPage !== null && this.hasOnlyNewSizesAt(at) && !changesFirstPage(connection, "main", this.#firstPage)
    );
  }

  #isSameAt(to: LogIndex): boolean {
    const { pinned } = this.#snapshot;
    if (pinned === null) return true;
    const { index } = this.#versions;
    if (this.#read.size > readMax && index.lastChangeAt(pinned) !== index.lastChangeAt(to)) return false;
    return index.isSame([1, ...this.#read], pinned, to);
  }

  /** Whether everything read so far is unchanged in a newer snapshot, except for the size and freelist fields of page 1. */
  hasOnlyNewSizesAt(to: LogIndex): boolean {
    const { pinned } = this.#snapshot;
    if (pinned === null || this.#firstPage === null || this.#read.size > readMax) return false;
    if (!this.#versions.index.isSame([...this.#read], pinned, to)) return false;
    const newer = new SnapshotPages(this.#versions);
    newer.target(to);
    newer.pin();
    const firstPage = new Uint8Array(newer.pageSize);
    if (newer.pageCount > 0) newer.readPage(1, firstPage);
    return hasOnlyNewSizes(this.#firstPage, firstPage);
  }

  /** Clears the read set. SQLite must have no open transaction. */
  forgetReads(): void {
    this.#read.clear();
  }

  /** Returns the changes that SQLite has committed since the last call. Null: there are none. */
  takeChanges(): TransactionChanges | null {
    if (!this.takeCommit()) return null;
    const { pgnos, pages, file } = this.pending.layout();
    if (this.#isFirstPageSame()) pgnos[pgnos.indexOf(1)] = 0;
    const { pageCount } = this;
    if (pageCount === this.pagesBefore && pgnos.every((pgno) => pgno === 0)) return null;
    const read = this.#read.size > readMax ? "all" : Uint32Array.from(this.#read);
    return { type: "default", since: this.#since, read, pageCount, pgnos, pages, file, rows: this.#rows.handOver() };
  }

  /** Continues after `close`, on the snapshot `at`. Returns false if the schema may differ from the one that SQLite has parsed. */
  reopen(at: LogIndex): boolean {
    const { index } = this.#versions;
    if (this.#firstPage === null || this.#hasNewSchema || this.isReplacedAt(at)) return false;
    const isSame = index.isSame([1], logIndex(Math.min(this.#since, at)), logIndex(Math.max(this.#since, at)));
    this.target(at);
    this.pin();
    if (!isSame && this.pageCount > 0) this.readBefore(1, new Uint8Array(this.pageSize));
    this.release();
    this.forgetReads();
    return !this.#hasNewSchema && this.pageCount > 0;
  }

  close(): void {
    // A session ends with an untaken commit only if its request has failed as a whole.
    this.takeCommit();
    this.pending.close();
    this.#rows.close();
  }

  /** SQLite writes page 1 in every transaction, even if its content stays the same. */
  #isFirstPageSame(): boolean {
    if (this.#firstPage === null || !this.pending.has(1)) return false;
    return equalBytes(this.pending.view(1, new Uint8Array(this.pageSize)), this.#firstPage);
  }
}

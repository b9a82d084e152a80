import { assert } from "../../base/mod.ts";
import type { CacheGrowth } from "./cache-growth.ts";
import { ResultCode } from "./codes.ts";
import type { Heap } from "./heap.ts";
import type { ScanCaches } from "./scan-cache.ts";
import type { PageStore, SnapshotStore, TransactionStore, WritablePageStore } from "./stores.ts";

/**
 * One open file of SQLite's VFS. Reads and writes copy to and from WASM memory and return a SQLite result code. A
 * method may throw: SQLite receives an I/O error, and the statement's caller receives the exception.
 */
export interface VfsFile {
  /** Fills `length` bytes at pointer `into`. Bytes past the end of the file are zero, and the code is "short read". */
  read(into: number, length: number, offset: number): number;
  write(from: number, length: number, offset: number): number;
  truncate(sizeBytes: number): number;
  sizeBytes(): number;
  /** `level` is one of `SQLITE_LOCK_*`; 1 is SHARED. */
  lock?(level: number): void;
  /** `level` is the remaining lock: 0 (none) or 1 (SHARED). */
  unlock?(level: number): void;
  /** Called at the end of each COMMIT. */
  onCommit?(): void;
  close?(): void;
}

/** Offsets of page 1's fields that the VFS replaces (sqlite.org/fileformat2.html §1.3). */
const pageSizeAt = 16;
const writeVersionAt = 18;
const readVersionAt = 19;
const changeCounterAt = 24;
const versionValidForAt = 92;
/**
 * Length of the part that SQLite compares before each read, to check that its page cache is valid. It starts at the
 * change counter.
 */
const versionBytes = 16;
const counterBytes = 4;
/** Fill byte for a version that no real file can have, because it claims more free pages than exist. */
const noVersion = 0xfe;
const lockShared = 1;

/** A database file over a page store. */
export abstract class PageFile implements VfsFile {
  /** See `SnapshotStore`. */
  abstract readonly view: number;
  onPageRead: (() => void) | undefined;
  /** Null unless it limits this file's page cache. */
  #growth: CacheGrowth | null = null;
  protected readonly heap: Heap;
  readonly #store: PageStore;
  /** The same store, or null if the file can't be written. */
  readonly written: WritablePageStore | null;
  /** Buffer for pages that can't be used in WASM memory. */
  #page: Uint8Array<ArrayBuffer> = new Uint8Array(0);
  /** The change counter as the store has it. Null: page 1 was never read. */
  protected counter: Uint8Array | null = null;

  constructor(heap: Heap, store: PageStore, written: WritablePageStore | null) {
    this.heap = heap;
    this.#store = store;
    this.written = written;
  }

  /** Lets `growth` size the page cache of the connection that `open` opens on this file. */
  withGrowingCache<T>(growth: CacheGrowth, open: () => T): T {
    this.#growth = growth;
    return growth.limiting(this.#store.pageSize, open);
  }

  /** Whether a miss says anything about the right size of the cache. A named database's is cleared too often for that. */
  protected get countsMisses(): boolean {
    return this.#store.isNested !== true;
  }

  /** Replaces the fields of page 1 that SQLite must not see as they are stored. */
  protected adjustFirstPage?(firstPage: Uint8Array): void;

  read(into: number, length: number, offset: number): number {
    const { pageSize, pageCount } = this.#store;
    const pgno = Math.floor(offset / pageSize) + 1;
    const isWholePage = length === pageSize && (pgno - 1) * pageSize === offset && pgno <= pageCount;
    if (isWholePage && this.countsMisses) this.#growth?.missed(pgno, pageSize);
    if (isWholePage && this.#readDirectly(pgno, into, length)) return ResultCode.ok;
    const readable = Math.max(0, Math.min(length, pageCount * pageSize - offset));
    const page = this.#buffer();
    for (let done = 0; done < readable;) {
      const at = (offset + done) % pageSize;
      const part = Math.min(readable - done, pageSize - at);
      this.#readPage((offset + done - at) / pageSize + 1, page);
      this.heap.bytes.set(part === pageSize ? page : page.subarray(at, at + part), into + done);
      done += part;
    }
    if (readable === length) return ResultCode.ok;
    this.heap.bytes.fill(0, into + readable, into + length);
    return ResultCode.ioErrorShortRead;
  }

  sizeBytes(): number {
    return this.#store.pageCount * this.#store.pageSize;
  }

  /**
   * Passes a written page to the store. Keeps the stored change counter unchanged: connections don't need it here, and
   * otherwise every transaction would change page 1.
   */
  write(from: number, length: number, offset: number): number {
    const store = this.written;
    if (store === null) return ResultCode.ioErrorWrite;
    const { pageSize } = store;
    assert(length === pageSize && offset % pageSize === 0, "SQLite writes whole pages");
    let page = this.heap.view(from, length);
    if (offset === 0 && this.counter !== null) {
      this.#buffer().set(page);
      page = this.#page;
      page.set(this.counter, changeCounterAt);
      page.set(this.counter, versionValidForAt);
    }
    return store.writePage(offset / pageSize + 1, page) ? ResultCode.ok : ResultCode.full;
  }

  truncate(sizeBytes: number): number {
    const store = this.written;
    if (store === null) return ResultCode.ioErrorTruncate;
    assert(sizeBytes % store.pageSize === 0, `SQLite truncates to whole pages, not to ${sizeBytes}`);
    store.truncate(sizeBytes / store.pageSize);
    return ResultCode.ok;
  }

  #buffer(): Uint8Array {
    if (this.#page.length !== this.#store.pageSize) this.#page = new Uint8Array(this.#store.pageSize);
    return this.#page;
  }

  /** Copies a page from the store to the pointer `into`. Returns false if it has to go through this file's buffer. */
  #readDirectly(pgno: number, into: number, pageSize: number): boolean {
    // Some fields of page 1 are replaced, which `#readPage` does.
    const page = pgno === 1 ? null : (this.#store.viewPage?.(pgno) ?? null);
    if (page !== null) {
      this.heap.bytes.set(page, into);
      this.onPageRead?.();
      return true;
    }
    if (this.#store.isNested === true) return false;
    this.#readPage(pgno, this.heap.view(into, pageSize));
    return true;
  }

  #readPage(pgno: number, into: Uint8Array): void {
    this.#store.readPage(pgno, into);
    if (this.#store.isNested !== true) this.onPageRead?.();
    if (pgno !== 1) return;
    this.counter ??= new Uint8Array(counterBytes);
    this.counter.set(into.subarray(changeCounterAt, changeCounterAt + counterBytes));
    // The file may come from a database in WAL mode. There is no WAL here, and SQLite would refuse to open the file.
    into[writeVersionAt] = 1;
    into[readVersionAt] = 1;
    this.adjustFirstPage?.(into);
  }
}

/**
 * The writer's database file, which passes written pages to the store. SQLite holds its lock permanently, and releases
 * it only when pages were changed behind its back (`SqlConnection.refresh`).
 */
export class WriterFile extends PageFile {
  view = 0;
  #isOutdated = false;

  constructor(heap: Heap, store: WritablePageStore) {
    super(heap, store, store);
  }

  override read(into: number, length: number, offset: number): number {
    const isVersion = offset === changeCounterAt && length === versionBytes;
    if (!this.#isOutdated || !isVersion) return super.read(into, length, offset);
    this.#isOutdated = false;
    this.heap.bytes.fill(noVersion, into, into + length);
    return ResultCode.ok;
  }

  unlock(level: number): void {
    if (level >= lockShared) return;
    this.#isOutdated = true;
    this.view++;
  }
}

/**
 * The database file of a reader or a session. Taking the SHARED lock pins the snapshot, and the snapshot's stamp
 * replaces the change counter by which SQLite validates its page cache.
 */
export class ReaderFile extends PageFile {
  readonly #store: SnapshotStore;
  declare readonly written: TransactionStore | null;
  #pinned = false;
  /** The part of page 1 that SQLite compares, as last read. */
  readonly #version = new Uint8Array(versionBytes);
  readonly #versionFields = new DataView(this.#version.buffer);

  /** A session also passes its store as `written`. */
  constructor(heap: Heap, store: SnapshotStore, written: TransactionStore | null = null) {
    super(heap, store, written);
    this.#store = store;
  }

  get view(): number {
    return this.#store.view;
  }

  onCommit(): void {
    this.written?.onCommit?.();
  }

  override read(into: number, length: number, offset: number): number {
    if (!this.#pinned) return this.#readHeader(into, length);
    const isVersion = offset === changeCounterAt && length === versionBytes;
    const isKnown = isVersion && this.counter !== null && this.#store.pageCount > 0;
    return isKnown ? this.#readVersion(into) : super.read(into, length, offset);
  }

  /**
   * Serves SQLite's page cache validation without reading page 1. If the stamp is equal, so are the other bytes, and
   * otherwise SQLite ignores them. This saves 6 % of a point read's SQL time, even if page 1 is in memory.
   */
  #readVersion(into: number): number {
    this.#versionFields.setUint32(0, this.#store.stamp);
    this.heap.bytes.set(this.#version, into);
    return ResultCode.ok;
  }

  /**
   * Returns a header that holds only the page size. SQLite reads the header on opening, before it takes a lock, and
   * needs nothing else.
   */
  #readHeader(into: number, length: number): number {
    const { pageSize } = this.#store;
    const header = this.heap.bytes.subarray(into, into + length).fill(0);
    header[pageSizeAt] = pageSize >> 8;
    header[pageSizeAt + 1] = pageSize >> 16;
    return ResultCode.ok;
  }

  override sizeBytes(): number {
    return this.#pinned ? super.sizeBytes() : 0;
  }

  lock(level: number): void {
    if (level < lockShared || this.#pinned) return;
    this.#store.pin();
    this.#pinned = true;
  }

  unlock(level: number): void {
    if (level >= lockShared || !this.#pinned) return;
    this.#pinned = false;
    this.#store.release();
  }

  close(): void {
    this.unlock(0);
  }

  protected override adjustFirstPage(firstPage: Uint8Array): void {
    const { stamp } = this.#store;
    // SQLite trusts the page count in the header only if both numbers are equal. Keep them equal or different, as
    // stored.
    const fields = new DataView(firstPage.buffer, firstPage.byteOffset);
    const agree = fields.getUint32(changeCounterAt) === fields.getUint32(versionValidForAt);
    fields.setUint32(changeCounterAt, stamp);
    fields.setUint32(versionValidForAt, agree ? stamp : ~stamp);
    this.#version.set(firstPage.subarray(changeCounterAt, changeCounterAt + versionBytes));
  }
}

/** A transaction that reads this many pages counts as a scan. */
const scanReads = 2048;

/** A reader's file whose connection has one of the `ScanCaches`. */
export class ScanFile extends ReaderFile {
  readonly #store: SnapshotStore;
  readonly #scans: ScanCaches;
  /** The stamp of the snapshot whose pages are cached. */
  #stamp = -1;
  /** Reads in the current transaction. */
  #reads = 0;

  constructor(heap: Heap, store: SnapshotStore, scans: ScanCaches) {
    super(heap, store);
    this.#store = store;
    this.#scans = scans;
  }

  protected override get countsMisses(): boolean {
    return this.#store.isNested !== true || this.#reads > scanReads;
  }

  override read(into: number, length: number, offset: number): number {
    const store = this.#store;
    this.#reads = offset === changeCounterAt ? 0 : this.#reads + 1;
    if (this.#reads === scanReads && store.isBackup !== true) this.#scans.enlarge(store);
    if (offset !== changeCounterAt || store.stamp === this.#stamp) return super.read(into, length, offset);
    // The impossible version guarantees that SQLite's next call clears this file's cache.
    this.heap.bytes.fill(noVersion, into, into + length);
    this.#scans.clearing = { store, pgnos: store.changedSince?.(this.#stamp) ?? null };
    this.#stamp = store.stamp;
    return ResultCode.ok;
  }

  override close(): void {
    this.#scans.remove(this.#store);
    super.close();
  }
}

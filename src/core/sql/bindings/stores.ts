/**
 * Storage for a database's pages. The VFS converts SQLite's byte offsets to page numbers, so a store only sees whole
 * pages, of 512 to 65536 bytes. A store without pages is an empty database, whose page size the store determines.
 */
export interface PageStore {
  /** True if the store itself runs SQL in the same instance. That may grow WASM memory, so it must not read into a view of it. */
  readonly isNested?: boolean;
  readonly pageSize: number;
  readonly pageCount: number;
  /**
   * Copies page `pgno` (1-based, at most `pageCount`) to `into`. `into` has exactly `pageSize` bytes and is often a
   * view of WASM memory.
   */
  readPage(pgno: number, into: Uint8Array): void;
  /**
   * Returns the page in the store's own buffer, which saves a scan from allocating a view of WASM memory for each page. The bytes are
   * read-only, and valid until the store's next call. Null means that the caller must use `readPage`.
   */
  viewPage?(pgno: number): Uint8Array | null;
}

/** The writer's store: receives the pages that a transaction changes. */
export interface WritablePageStore extends PageStore {
  /**
   * Copies `bytes` (a view of WASM memory of `pageSize` bytes). May add any number of pages to the database. Returns false
   * if the disk is full.
   */
  writePage(pgno: number, bytes: Uint8Array): boolean;
  truncate(pageCount: number): void;
}

/** A reader's store, with one pinned snapshot at a time. */
export interface SnapshotStore extends PageStore {
  /** Pins a snapshot until `release`. Called when SQLite takes the SHARED lock. */
  pin(): void;
  release(): void;
  /**
   * A 32-bit number that is different for each snapshot. It replaces the file's change counter, so SQLite drops its
   * page cache exactly when the snapshot has changed.
   */
  readonly stamp: number;
  /** Changes whenever the next read may find a schema that another connection has written. Unlike `stamp`, it needs no pin. */
  readonly view: number;
  /** Returns all pages that may differ between the snapshot with this stamp and the pinned one, or null if unknown. */
  changedSince?(stamp: number): Iterable<number> | null;
  /** True while a backup reads the pages, which would gain nothing from a scan cache. */
  readonly isBackup?: boolean;
}

/** Pages of an open transaction: those that it has written, over a pinned snapshot. */
export interface TransactionStore extends SnapshotStore, WritablePageStore {
  /** Called when SQLite has committed what it has written. */
  onCommit?(): void;
}

/** A named database, for the accounting of temporary space and of statements. */
export interface Tenant {
  readonly name: string;
  /** Size limit for the temporary tables of all its connections to one instance. */
  readonly tableBytesMax?: number | undefined;
}

/** A temporary file on disk. Closing deletes it. */
export interface ScratchDisk {
  /** Returns the number of bytes read. */
  readAt(into: Uint8Array, position: number): number;
  /** Returns false if the disk is full. */
  writeAt(from: Uint8Array, position: number): boolean;
  truncate(sizeBytes: number): void;
  close(): void;
}

import type {
  PageStore,
  SnapshotStore,
  TransactionStore,
  WritablePageStore,
} from "../../../../src/core/sql/sqlite/mod.ts";

/** A database in memory: the writer's pages, and the last published state for readers. */
export class MemoryStore implements WritablePageStore {
  readonly pageSize: number;
  /** Pages indexed by page number minus one. A page is never changed in place, so a shallow copy is a snapshot. */
  #pages: Uint8Array[] = [];
  #published: readonly Uint8Array[] = [];
  #version = 0;

  constructor(pageSize = 4096, image?: Uint8Array) {
    this.pageSize = pageSize;
    if (image === undefined) return;
    for (let at = 0; at < image.length; at += pageSize) this.#pages.push(image.slice(at, at + pageSize));
    this.publish();
  }

  get pageCount(): number {
    return this.#pages.length;
  }

  readPage(pgno: number, into: Uint8Array): void {
    into.set(pageOf(this.#pages, pgno, this.pageSize));
  }

  writePage(pgno: number, bytes: Uint8Array): boolean {
    if (bytes.length !== this.pageSize) throw new Error(`a page of ${bytes.length} bytes was written`);
    while (this.#pages.length < pgno) this.#pages.push(new Uint8Array(this.pageSize));
    this.#pages[pgno - 1] = bytes.slice();
    return true;
  }

  truncate(pageCount: number): void {
    if (pageCount < this.#pages.length) this.#pages.length = pageCount;
    while (this.#pages.length < pageCount) this.#pages.push(new Uint8Array(this.pageSize));
  }

  /** Publishes the current pages to readers that pin from now on. */
  publish(): void {
    this.#published = this.#pages.slice();
    this.#version += 1;
  }

  get published(): { readonly pages: readonly Uint8Array[]; readonly version: number } {
    return { pages: this.#published, version: this.#version };
  }

  /** Returns the database as one file. */
  image(): Uint8Array<ArrayBuffer> {
    const image = new Uint8Array(this.#pages.length * this.pageSize);
    for (const [at, page] of this.#pages.entries()) image.set(page, at * this.pageSize);
    return image;
  }
}

/** A reader's view of a `MemoryStore`. Each pin shows the last published state. */
export class MemorySnapshots implements SnapshotStore {
  readonly #source: MemoryStore;
  #pages: readonly Uint8Array[] | null = null;
  #stamp = 0;
  /** Number of pins that are not released; never above one. */
  pins = 0;
  /** Number of pages read since the start, for tests of the page cache. */
  pagesRead = 0;

  constructor(source: MemoryStore) {
    this.#source = source;
  }

  get pageSize(): number {
    return this.#source.pageSize;
  }

  get pageCount(): number {
    return this.#pinned().length;
  }

  get stamp(): number {
    this.#pinned();
    return this.#stamp;
  }

  get view(): number {
    return this.#pages === null ? this.#source.published.version : this.#stamp;
  }

  pin(): void {
    if (this.#pages !== null) throw new Error("pinned twice");
    const { pages, version } = this.#source.published;
    this.#pages = pages;
    this.#stamp = version;
    this.pins += 1;
  }

  release(): void {
    this.#pinned();
    this.#pages = null;
    this.pins -= 1;
  }

  readPage(pgno: number, into: Uint8Array): void {
    this.pagesRead += 1;
    into.set(pageOf(this.#pinned(), pgno, this.pageSize));
  }

  #pinned(): readonly Uint8Array[] {
    if (this.#pages === null) throw new Error("read without a pin");
    return this.#pages;
  }
}

/** Pages of an open transaction over a `MemoryStore`. */
export class MemoryTransaction extends MemorySnapshots implements TransactionStore {
  readonly #target: MemoryStore;
  #written = new Map<number, Uint8Array>();
  #count = 0;
  hasCommit = false;

  constructor(source: MemoryStore) {
    super(source);
    this.#target = source;
  }

  override get pageCount(): number {
    return this.#count;
  }

  override get stamp(): number {
    return super.stamp * 16;
  }

  override pin(): void {
    super.pin();
    if (this.hasCommit) return;
    this.#written = new Map();
    this.#count = super.pageCount;
  }

  override readPage(pgno: number, into: Uint8Array): void {
    const page = this.#written.get(pgno);
    if (page === undefined) super.readPage(pgno, into);
    else into.set(page);
  }

  writePage(pgno: number, bytes: Uint8Array): boolean {
    this.#written.set(pgno, bytes.slice());
    this.#count = Math.max(this.#count, pgno);
    return true;
  }

  truncate(pageCount: number): void {
    this.#count = pageCount;
  }

  onCommit(): void {
    this.hasCommit = this.#written.size > 0;
  }

  /** Returns null if nothing was written. */
  takeChanges(): Uint8Array<ArrayBuffer> | null {
    this.hasCommit = false;
    return this.#written.size === 0 ? null : new Uint8Array(1);
  }

  /** Publishes what the transaction has committed. */
  publish(): void {
    for (const [pgno, page] of this.#written) this.#target.writePage(pgno, page);
    this.#target.truncate(this.#count);
    this.#target.publish();
  }
}

function pageOf(pages: readonly Uint8Array[], pgno: number, pageSize: number): Uint8Array {
  const page = pages[pgno - 1];
  if (page === undefined) throw new Error(`page ${pgno} of ${pages.length} was read`);
  return page.length === pageSize ? page : page.slice(0, pageSize);
}

/** A store whose methods throw the given error once it is set. */
export class FailingStore implements PageStore, WritablePageStore {
  readonly #inner: WritablePageStore;
  failure: Error | null = null;

  constructor(inner: WritablePageStore) {
    this.#inner = inner;
  }

  get pageSize(): number {
    return this.#inner.pageSize;
  }

  get pageCount(): number {
    return this.#inner.pageCount;
  }

  readPage(pgno: number, into: Uint8Array): void {
    if (this.failure !== null) throw this.failure;
    this.#inner.readPage(pgno, into);
  }

  writePage(pgno: number, bytes: Uint8Array): boolean {
    if (this.failure !== null) throw this.failure;
    return this.#inner.writePage(pgno, bytes);
  }

  truncate(pageCount: number): void {
    if (this.failure !== null) throw this.failure;
    this.#inner.truncate(pageCount);
  }
}

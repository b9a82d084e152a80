/** A file of pages that have checksums. */
export interface VerifiedFile {
  /** Returns how many bytes were read. */
  readAt(into: Uint8Array, position: number): number;
  /** Throws if the page does not match its checksum. */
  verify(pgno: number, page: Uint8Array): void;
}

const windowPages = 16;

/**
 * Reads verified pages of a base file, a window of them at once during a scan, without allocating anything per page.
 *
 * The window may include pages that have a newer version in the log, and that a checkpoint is overwriting. Nobody asks for those until
 * the thread drops their versions from its index, and that discards the window. For the same reason, a page is verified when it is
 * used, not when it is read.
 */
export class ReadAhead {
  readonly #versions: { readonly drops: number };
  readonly #consecutivePagesMin: number;
  #file: VerifiedFile | null = null;
  #drops = 0;
  #singlePage = new Uint8Array(0);
  #window = new Uint8Array(0);
  /** One view for each page of the window. The first `#count` are valid, and hold the pages from `#firstPgno` on. */
  #views: readonly Uint8Array[] = [];
  #firstPgno = 0;
  #count = 0;
  #lastPgno = 0;
  #consecutivePages = 0;

  /**
   * `versions.drops` must change whenever versions are removed from the thread's page index. Read-ahead starts once
   * `consecutivePagesMin` pages have been asked for in order.
   */
  constructor(versions: { readonly drops: number }, consecutivePagesMin: number) {
    this.#consecutivePagesMin = consecutivePagesMin;
    this.#versions = versions;
  }

  /** Whether the page that was asked for last is in the window. */
  get isScanning(): boolean {
    return this.#lastPgno >= this.#firstPgno && this.#lastPgno < this.#firstPgno + this.#count;
  }

  /** Discards the window. Call it when a transaction starts. */
  clear(): void {
    this.#count = 0;
    this.#consecutivePages = 0;
  }

  /** Returns a page for which the log has no version. It is valid until the next call. Throws FileError. */
  view(file: VerifiedFile, pageSize: number, pgno: number): Uint8Array {
    if (this.#singlePage.length !== pageSize) this.#singlePage = new Uint8Array(pageSize);
    return this.#page(file, pgno, this.#singlePage);
  }

  /** Like `view`. Outside of a scan, the system call writes straight to `into`, which saves a copy. */
  read(file: VerifiedFile, pgno: number, into: Uint8Array): void {
    const page = this.#page(file, pgno, into);
    if (page !== into) into.set(page);
  }

  /** Returns a page of the window, or else reads it into `buffer`. */
  #page(file: VerifiedFile, pgno: number, buffer: Uint8Array): Uint8Array {
    const pageSize = buffer.length;
    if (file !== this.#file) this.clear();
    if (this.#drops !== this.#versions.drops) this.clear();
    this.#file = file;
    this.#drops = this.#versions.drops;
    this.#consecutivePages = pgno === this.#lastPgno + 1 ? this.#consecutivePages + 1 : 1;
    this.#lastPgno = pgno;
    if (!this.isScanning && this.#isSequential(pgno)) this.#fill(file, pageSize, pgno);
    const buffered = this.isScanning ? this.#views[pgno - this.#firstPgno] : undefined;
    const page = buffered ?? readSingle(file, pgno, buffer);
    file.verify(pgno, page);
    return page;
  }

  /** A scan also continues behind the window after a detour, such as to an interior page of its B-tree. */
  #isSequential(pgno: number): boolean {
    const followsWindow = this.#count > 0 && pgno === this.#firstPgno + this.#count;
    return followsWindow || this.#consecutivePages >= this.#consecutivePagesMin;
  }

  #fill(file: VerifiedFile, pageSize: number, pgno: number): void {
    if (this.#window.length !== windowPages * pageSize) this.#allocate(pageSize);
    // A read that throws may have overwritten a part of the window.
    this.#count = 0;
    const readBytes = file.readAt(this.#window, (pgno - 1) * pageSize);
    this.#firstPgno = pgno;
    this.#count = Math.floor(readBytes / pageSize);
  }

  #allocate(pageSize: number): void {
    const bytes = new Uint8Array(windowPages * pageSize);
    this.#window = bytes;
    this.#views = Array.from({ length: windowPages }, (_, nth) => bytes.subarray(nth * pageSize, (nth + 1) * pageSize));
  }
}

function readSingle(file: VerifiedFile, pgno: number, into: Uint8Array): Uint8Array {
  const readBytes = file.readAt(into, (pgno - 1) * into.length);
  // What a shortened file lacks then fails its checksum, like any other damage.
  return readBytes < into.length ? into.fill(0, readBytes) : into;
}

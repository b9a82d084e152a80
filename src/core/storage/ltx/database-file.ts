import { done, failed, type Hasher, type Outcome, present } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import type { LtxHeader } from "./header.ts";
import { type LtxPage, LtxReader } from "./ltx-reader.ts";
import { lockPage } from "./page-order.ts";

/** Adjacent pages are combined into writes of up to this size. */
const writeBytes = 256 * 1024;

/** A database file that is being restored from the files of a backup replica. Throws FileError. */
export class DatabaseFile {
  readonly #file: FileHandle;
  readonly #hasher: Hasher;
  #header: LtxHeader | null = null;
  #reader: LtxReader;
  /** The number of new pages in the current file so far. */
  #growth = 0;
  /** Adjacent pages that have not been written yet. */
  readonly #pages = new Uint8Array(writeBytes);
  #pagesAt = 0;
  #length = 0;

  /** `file` must be empty. */
  constructor(file: FileHandle, hasher: Hasher) {
    this.#file = file;
    this.#hasher = hasher;
    this.#reader = new LtxReader(hasher);
  }

  /** The header of the last file applied, or null if there was none. */
  get header(): LtxHeader | null {
    return this.#header;
  }

  /** Applies the next bytes of the current file. An error completes the sentence "the file …", and leaves the database unusable. */
  feed(chunk: Uint8Array): Outcome<null> {
    const reader = this.#reader;
    reader.feed(chunk);
    for (;;) {
      const page = reader.next();
      if (!page.ok) return page;
      if (page.value === null) return done(null);
      if (page.value.pgno > this.#pageCountBefore(reader.header)) this.#growth++;
      this.#write(page.value);
    }
  }

  /** Returns the header of the current file, after which the next one begins. Errors are as for `feed`. */
  endFile(): Outcome<LtxHeader> {
    const reader = this.#reader;
    const growth = this.#growth;
    this.#reader = new LtxReader(this.#hasher);
    this.#growth = 0;
    const end = reader.end();
    return end.ok ? this.#finish(present(reader.header, "a whole file has a header"), growth) : end;
  }

  /** Returns the number of existing pages, which the next file may omit. If the page size changes, all pages are new. */
  #pageCountBefore(next: LtxHeader | null): number {
    return this.#header !== null && this.#header.pageSize === next?.pageSize ? this.#header.pageCount : 0;
  }

  #finish(header: LtxHeader, growth: number): Outcome<LtxHeader> {
    const { pageSize, pageCount } = header;
    const before = this.#pageCountBefore(header);
    const lock = lockPage(pageSize);
    const needed = Math.max(0, pageCount - before) - (lock > before && lock <= pageCount ? 1 : 0);
    if (growth < needed) return failed(`lacks ${needed - growth} of the pages by which the database has grown`);
    this.#flush();
    this.#file.truncate(pageCount * pageSize);
    this.#header = header;
    return done(header);
  }

  #write({ pgno, bytes }: LtxPage): void {
    const position = (pgno - 1) * bytes.length;
    if (position !== this.#pagesAt + this.#length || this.#length + bytes.length > writeBytes) {
      this.#flush();
      this.#pagesAt = position;
    }
    this.#pages.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  #flush(): void {
    if (this.#length > 0) this.#file.writeAt(this.#pages.subarray(0, this.#length), this.#pagesAt);
    this.#length = 0;
  }
}

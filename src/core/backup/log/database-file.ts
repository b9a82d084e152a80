import { done, failed, type Hasher, type Outcome } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import { type LtxHeader, type LtxPage, LtxReader, lockPage } from "../../storage/ltx/mod.ts";

/** Adjacent pages are combined into writes of up to this size. */
const writeBytes = 256 * 1024;

/** A database file that is being restored from the files of a backup replica. Throws FileError. */
export class DatabaseFile {
  readonly #file: FileHandle;
  readonly #hasher: Hasher;
  #header: LtxHeader | null = null;
  /** Adjacent pages that have not been written yet. */
  readonly #pages = new Uint8Array(writeBytes);
  #pagesAt = 0;
  #length = 0;

  /** `file` must be empty. */
  constructor(file: FileHandle, hasher: Hasher) {
    this.#file = file;
    this.#hasher = hasher;
  }

  /** The header of the last file applied, or null if there was none. */
  get header(): LtxHeader | null {
    return this.#header;
  }

  /** Applies the next file, whose bytes are `chunks`. An error completes the sentence "the file …", and leaves the database unusable. */
  async apply(chunks: AsyncIterable<Uint8Array>): Promise<Outcome<null>> {
    const reader = new LtxReader(this.#hasher);
    let growth = 0;
    for await (const chunk of chunks) {
      reader.feed(chunk);
      for (;;) {
        const page = reader.next();
        if (!page.ok) return page;
        if (page.value === null) break;
        if (page.value.pgno > this.#pageCountBefore(reader.header)) growth++;
        this.#write(page.value);
      }
    }
    const end = reader.end();
    if (!end.ok || reader.header === null) return end;
    return this.#finish(reader.header, growth);
  }

  /** Returns the number of existing pages, which the next file may omit. If the page size changes, all pages are new. */
  #pageCountBefore(next: LtxHeader | null): number {
    return this.#header !== null && this.#header.pageSize === next?.pageSize ? this.#header.pageCount : 0;
  }

  #finish(header: LtxHeader, growth: number): Outcome<null> {
    const { pageSize, pageCount } = header;
    const before = this.#pageCountBefore(header);
    const lock = lockPage(pageSize);
    const needed = Math.max(0, pageCount - before) - (lock > before && lock <= pageCount ? 1 : 0);
    if (growth < needed) return failed(`lacks ${needed - growth} of the pages by which the database has grown`);
    this.#flush();
    this.#file.truncate(pageCount * pageSize);
    this.#header = header;
    return done(null);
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

import { type DatabaseIdentity, equalBytes } from "../../base/mod.ts";
import type { TransactionStore } from "../../sql/sqlite/mod.ts";
import { stampStep } from "../files/mod.ts";
import { type DatabaseRows, pgnoMax, type StoredDatabase } from "./database-rows.ts";
import { pageCountIn } from "./packed-page.ts";
import { clearSlack, trunkEnd, trunksOf } from "./unused-bytes.ts";

/**
 * A transaction reads this many pages by SQL, and further ones directly. Short requests gain from the default database's page cache, which
 * outlasts writes and switches between tenants. A long one would only fill that cache with a second copy of its pages.
 */
const sqlReadsMax = 512;

/** Returns the pages of the database that `DatabaseRows.find` finds, or null if there is none. */
export function pagesOf(rows: DatabaseRows, name: string, identity?: DatabaseIdentity): DatabasePages | null {
  const database = rows.find(name, identity);
  return database === null ? null : new DatabasePages(rows, database);
}

/** The page store of a named database, backed by rows of the default database, whose transaction must be open during use. */
export class DatabasePages implements TransactionStore {
  readonly isNested = true;
  pageCount: number;
  stamp = 0;
  /** Never changes, because `NamedConnection` compares the schema's bytes at each `show`. */
  readonly view = 0;
  /** Numbers of the pages that were changed since the last `show`. */
  readonly written = new Set<number>();
  #rows: DatabaseRows;
  #database: StoredDatabase;
  #firstPage: Uint8Array;
  /** Number of pages beyond which a write fails. */
  #pagesMax = 0;
  /** True if SQLite's page cache must not outlive the transaction. */
  #isOutdated = false;
  /** The number of pages that the current transaction has read. */
  #reads = 0;

  constructor(rows: DatabaseRows, database: StoredDatabase) {
    this.#rows = rows;
    this.#database = database;
    this.#firstPage = rows.firstPage(database);
    this.pageCount = pageCountIn(this.#firstPage);
  }

  get pageSize(): number {
    return this.#firstPage.length;
  }

  /** Page 1, valid until the next write or `show`. */
  get firstPage(): Uint8Array {
    return this.#firstPage;
  }

  get limits(): StoredDatabase["limits"] {
    return this.#database.limits;
  }

  get hasForeignKeys(): boolean {
    return this.#database.hasForeignKeys;
  }

  get identity(): DatabaseIdentity {
    return this.#database.identity;
  }

  get isBackup(): boolean {
    return this.#rows.isBackup;
  }

  /** The page count that a transaction may reach. A database over its quota can still be changed and shrunk. */
  get pagesMax(): number {
    const allowed = Math.floor((this.limits.bytesMax ?? Number.POSITIVE_INFINITY) / this.pageSize);
    return Math.min(pgnoMax, Math.max(this.pageCount, allowed));
  }

  /** Switches to another database, or reloads the same one after changes by others. SQLite must have no open transaction. */
  show(database: StoredDatabase, rows = this.#rows): void {
    this.#rows = rows;
    this.#database = database;
    this.written.clear();
    this.#reads = 0;
    this.#firstPage = this.#rows.firstPage(database, this.#firstPage);
    this.pageCount = pageCountIn(this.#firstPage);
    this.#isOutdated = true;
  }

  pin(): void {
    this.#reads = 0;
    if (this.#isOutdated) this.stamp = (this.stamp + stampStep) >>> 0;
    this.#isOutdated = false;
    this.pageCount = pageCountIn(this.#firstPage);
    this.#pagesMax = this.pagesMax;
  }

  release(): void {}

  readPage(pgno: number, into: Uint8Array): void {
    if (pgno === 1) into.set(this.#firstPage);
    else if (++this.#reads <= sqlReadsMax || !this.#rows.readDirectly(this.#database, pgno, into))
      this.#rows.read(this.#database, pgno, into);
  }

  /** Fills `into` with pages, beginning with `pgno`. */
  readPages(pgno: number, into: Uint8Array): void {
    const { pageSize } = this;
    for (let at = 0; at < into.length; at += pageSize)
      this.readPage(pgno + at / pageSize, into.subarray(at, at + pageSize));
  }

  /** Also zeroes the unused bytes in `bytes`. */
  writePage(pgno: number, bytes: Uint8Array): boolean {
    if (pgno > this.#pagesMax) return this.refusePage();
    this.#isOutdated = true;
    // SQLite writes page 1 in each transaction.
    if (pgno === 1 && equalBytes(bytes, this.#firstPage)) return true;
    clearSlack(pgno, bytes, this.pageCount);
    if (pgno === 1) this.#firstPage.set(bytes);
    this.written.add(pgno);
    this.#rows.write(this.#database, pgno, bytes);
    const { id, layers } = this.#database;
    const { layeredWrites } = this.#rows;
    if (layers.length > 2) layeredWrites.set(id, (layeredWrites.get(id) ?? 0) + 1);
    this.pageCount = Math.max(this.pageCount, pgno);
    return true;
  }

  /** Reports a write beyond `pagesMax`, and returns the result for `writePage`. */
  refusePage(): false {
    const { name, limits } = this.#database;
    if (name !== undefined) this.#rows.quotaReached?.(name, limits.bytesMax ?? pgnoMax * this.pageSize);
    return false;
  }

  /** Zeroes the old content of pages that the last transaction turned into freelist trunks. The transaction must have ended. */
  clearTrunks(): void {
    // A change of the freelist changes page 1.
    if (!this.written.has(1)) return;
    for (const [pgno, trunk] of trunksOf(this)) {
      if (!this.written.has(pgno)) return;
      const end = trunkEnd(trunk);
      if (trunk.subarray(end).some((byte) => byte !== 0)) this.#rows.write(this.#database, pgno, trunk.fill(0, end));
    }
  }

  truncate(pageCount: number): void {
    this.#isOutdated = true;
    this.#rows.truncate(this.#database, pageCount);
    this.pageCount = pageCount;
  }
}

import { equalBytes, type Hasher } from "../../base/mod.ts";
import type { TransactionStore } from "../../sql/sqlite/mod.ts";
import type { DatabasePages } from "../databases/mod.ts";
import { OverlaidPages, type PendingPages, stampStep } from "../files/mod.ts";
import { PageHashes, pageHash } from "../pages/mod.ts";
import type { DatabaseChanges } from "../work/mod.ts";

/**
 * A session's view of one named database. Detects conflicts by hashing each page that it reads. The default database's
 * pages can't be used for that, because tenants share them, and copies and sweeps move rows between them.
 */
export class NamedSessionPages extends OverlaidPages implements TransactionStore {
  readonly isNested = true;
  readonly name: string;
  stamp = 0;
  /** True while SQLite has a transaction in this database. */
  isPinned = false;
  readonly #hasher: Hasher;
  #below: DatabasePages;
  #read: number[] = [];
  readonly #hashes = new PageHashes();

  constructor(name: string, below: DatabasePages, pending: PendingPages, hasher: Hasher) {
    super(pending);
    this.name = name;
    this.#hasher = hasher;
    this.#below = below;
    this.restart(below);
  }

  /** Page 1 before the transaction. */
  get firstPage(): Uint8Array {
    return this.#below.firstPage;
  }

  get view(): number {
    return this.stamp;
  }

  get listBytes(): number {
    return 24 * this.#read.length + this.writtenListBytes;
  }

  get limits(): DatabasePages["limits"] {
    return this.#below.limits;
  }

  get hasForeignKeys(): boolean {
    return this.#below.hasForeignKeys;
  }

  get pagesMax(): number {
    return this.#below.pagesMax;
  }

  get identity(): DatabasePages["identity"] {
    return this.#below.identity;
  }

  /** Clears the read and write sets. SQLite must have no transaction in this database, and must reload the schema. */
  restart(below: DatabasePages): void {
    this.moveTo(below);
    this.begin(below);
    this.#read = [];
    this.#hashes.clear();
    this.stamp = (this.stamp + stampStep) >>> 0;
  }

  /** Whether every page read so far is identical in another snapshot. */
  isSameIn(other: DatabasePages, isSameFirstPage = equalBytes): boolean {
    if (!isSameFirstPage(other.firstPage, this.firstPage)) return false;
    const page = new Uint8Array(other.pageSize);
    return this.#read.every((pgno) => {
      if (pgno > other.pageCount) return false;
      other.readPage(pgno, page);
      return pageHash(this.#hasher, pgno, page) === this.#hashes.get(pgno);
    });
  }

  /** Continues on another snapshot, for which `isSameIn` must be true. */
  moveTo(below: DatabasePages): void {
    this.#below = below;
  }

  pin(): void {
    this.isPinned = true;
  }

  release(): void {
    this.isPinned = false;
  }

  override readBefore(pgno: number, into: Uint8Array): void {
    this.#below.readPage(pgno, into);
    if (pgno === 1 || this.#hashes.get(pgno) !== 0n) return;
    this.#read.push(pgno);
    this.#hashes.set(pgno, pageHash(this.#hasher, pgno, into));
  }

  override writePage(pgno: number, bytes: Uint8Array): boolean {
    return pgno <= this.pagesMax ? super.writePage(pgno, bytes) : this.#below.refusePage();
  }

  /** Returns the read and write sets since `restart`. */
  changes(): DatabaseChanges {
    const { name, identity, pageCount, pending, firstPage } = this;
    const { pgnos, pages, file } = pending.layout();
    // SQLite writes page 1 in every transaction, so leave it out if it is unchanged.
    if (pending.has(1) && equalBytes(pending.view(1, new Uint8Array(this.pageSize)), firstPage))
      pgnos[pgnos.indexOf(1)] = 0;
    const read = Uint32Array.from(this.#read);
    const hashes = BigUint64Array.from(this.#read, (pgno) => this.#hashes.get(pgno));
    return { name, identity, firstPage: firstPage.slice(), read, hashes, pageCount, pgnos, pages, file };
  }

  close(): void {
    // A session ends with an untaken commit only if its request has failed as a whole.
    this.takeCommit();
    this.pending.close();
  }
}

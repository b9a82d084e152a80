import type { Hasher } from "../../../src/core/base/mod.ts";
import type { CommittedEntry, DatabaseVersion, Snapshot } from "../../../src/core/service/mod.ts";
import { pageHash } from "../../../src/core/storage/pages/mod.ts";

/** A copy of a database, kept up to date from the changed pages alone. Holds the pages' hashes instead of their bytes. */
export class DatabaseCopy {
  readonly #hasher: Hasher;
  /** By page number less one. */
  #hashes: bigint[] = [];
  readonly #changed = new Set<number>();
  #isReplaced = false;
  /** After the last entry noted; null: there was none. */
  #due: DatabaseVersion | null = null;

  constructor(hasher: Hasher) {
    this.#hasher = hasher;
  }

  get isCurrent(): boolean {
    return this.#changed.size === 0 && !this.#isReplaced;
  }

  /** Of the database after the last entry noted. */
  get checksumDue(): bigint {
    return this.#due?.checksum ?? 0n;
  }

  /** Of the pages in the copy. */
  get checksum(): bigint {
    return this.#hashes.reduce((sum, hash) => sum ^ hash, 0n);
  }

  note(entry: CommittedEntry): void {
    this.#due = entry;
    if (entry.pages === "all") this.#isReplaced = true;
    else for (const pgno of entry.pages) this.#changed.add(pgno);
  }

  /** Copies every page. False: the snapshot was released meanwhile. */
  async replace(snapshot: Snapshot): Promise<boolean> {
    const { pageCount } = snapshot;
    const pgnos = Uint32Array.from({ length: pageCount }, (_, nth) => nth + 1);
    if (pageCount > 0 && !(await this.#read(snapshot, pgnos))) return false;
    this.#finish(snapshot);
    return true;
  }

  /** Copies the pages that have changed; the snapshot is the database after the last entry noted. False: it was released, or is no longer the newest. */
  async refresh(snapshot: Snapshot): Promise<boolean> {
    if (this.#isReplaced) return this.replace(snapshot);
    const due = this.#due;
    const pgnos = [...this.#changed].filter((pgno) => pgno <= snapshot.pageCount).sort((left, right) => left - right);
    if (!(await this.#read(snapshot, Uint32Array.from(pgnos)))) return false;
    if (this.#due !== due) return false;
    this.#finish(snapshot);
    return true;
  }

  #finish(snapshot: Snapshot): void {
    this.#hashes.length = snapshot.pageCount;
    this.#due = snapshot;
    this.#changed.clear();
    this.#isReplaced = false;
  }

  async #read(snapshot: Snapshot, pgnos: Uint32Array): Promise<boolean> {
    const { pageSize } = snapshot;
    const pages = await snapshot.read(pgnos);
    if (pages === null) return false;
    for (const [nth, pgno] of pgnos.entries())
      this.#hashes[pgno - 1] = pageHash(this.#hasher, pgno, pages.subarray(nth * pageSize, (nth + 1) * pageSize));
    return true;
  }
}

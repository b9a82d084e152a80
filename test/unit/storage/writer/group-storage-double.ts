import { done, failed, logIndex, type Outcome, type Term } from "../../../../src/core/base/mod.ts";
import type { WritablePageStore } from "../../../../src/core/sql/sqlite/mod.ts";
import { PendingRows } from "../../../../src/core/storage/files/mod.ts";
import type { EntryFrames } from "../../../../src/core/storage/pages/mod.ts";
import type { GroupStorage } from "../../../../src/core/storage/writer/group-runner.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

/** Entries in memory: pending pages over the appended ones. Can simulate a full disk and failures, and record rows. */
export class GroupStorageDouble implements GroupStorage, WritablePageStore {
  readonly pageSize: number;
  readonly writerStore: GroupStorageDouble = this;
  lastIndex = logIndex(1);
  /** Error with which the next append fails, because the disk is full. */
  refusal: string | null = null;
  /** Number of pages beyond which an append fails, as on a disk that is nearly full. */
  pageCountMax = Number.POSITIVE_INFINITY;
  /** Exception of every following write. */
  failure: Error | null = null;
  entries = 0;
  discards = 0;
  /** Responses that each entry stores. */
  readonly answers: Uint8Array[] = [];
  readonly pendingRows = new PendingRows(new FaultyFiles(), "rows", 512);
  /** Row changes of each entry. */
  readonly sections: Uint8Array[] = [];
  #appended: Uint8Array[] = [];
  #pages: Uint8Array[] = [];
  isTouched = false;
  readonly pending = { spillEarly: (): void => undefined };

  constructor(pageSize = 4096) {
    this.pageSize = pageSize;
  }

  get pageCount(): number {
    return this.#pages.length;
  }

  readPage(pgno: number, into: Uint8Array): void {
    const page = this.#pages[pgno - 1];
    if (page === undefined) throw new Error(`page ${pgno} of ${this.#pages.length} was read`);
    into.set(page);
  }

  writePage(pgno: number, bytes: Uint8Array): boolean {
    if (this.failure !== null) throw this.failure;
    this.truncate(Math.max(pgno, this.#pages.length));
    this.#pages[pgno - 1] = bytes.slice();
    this.isTouched = true;
    return true;
  }

  truncate(pageCount: number): void {
    this.isTouched = true;
    if (pageCount < this.#pages.length) this.#pages.length = pageCount;
    while (this.#pages.length < pageCount) this.#pages.push(new Uint8Array(this.pageSize));
  }

  takeTransaction(): "changed" {
    return "changed";
  }

  appendPending(term: Term, answers: Uint8Array): Outcome<EntryFrames | null> {
    if (this.refusal !== null) return failed(this.refusal);
    if (this.pageCount > this.pageCountMax) return failed("the database can't grow");
    const { fault, bytes } = this.pendingRows;
    if (fault !== null) return failed(fault);
    const section = new Uint8Array(bytes);
    this.pendingRows.read(0, section);
    this.pendingRows.clear();
    if (!this.isTouched) return done(null);
    this.sections.push(section);
    const pgnos = this.#pages.flatMap((page, at) => (page === this.#appended[at] ? [] : [at + 1]));
    this.#appended = this.#pages.slice();
    this.isTouched = false;
    this.entries++;
    this.answers.push(answers);
    this.lastIndex = logIndex(this.lastIndex + 1);
    return done({
      index: this.lastIndex,
      term,
      pageSize: this.pageSize,
      pageCount: this.#pages.length,
      checksum: 0n,
      leaderTimeMs: 0,
      pgnos: Uint32Array.from(pgnos),
      segments: new Uint32Array(pgnos.length),
      positions: new Float64Array(pgnos.length),
      image: null,
    });
  }

  discardPending(): void {
    this.discards++;
    this.pendingRows.clear();
    this.#pages = this.#appended.slice();
    this.isTouched = false;
  }
}

import { assert, equalBytes, type LogIndex, type Prng, present } from "../../../../src/core/base/mod.ts";
import type { TransactionChanges } from "../../../../src/core/storage/files/mod.ts";
import type { PageVersions } from "../../../../src/core/storage/files/page-versions.ts";
import { PendingPages } from "../../../../src/core/storage/files/pending-pages.ts";
import { PendingRows } from "../../../../src/core/storage/files/pending-rows.ts";
import type { Storage } from "../../../../src/core/storage/files/storage.ts";
import { TransactionPages } from "../../../../src/core/storage/files/transaction-pages.ts";
import type { FaultyFiles } from "../../../support/faulty-files.ts";
import { dir, randomPage, type Version } from "./storage-fixture.ts";

const memoryBytes = 2048;
const pagesReadMax = 3;

/** An open transaction on a snapshot, which has read and written some pages and waits for its COMMIT. */
export class ScheduledTransaction {
  readonly since: LogIndex;
  /** False once its thread has ended. Then checkpoints may pass its snapshot. */
  isPinned = true;
  readonly #before: Version;
  readonly #changes: TransactionChanges;
  readonly #read = new Set<number>();
  readonly #written = new Map<number, Uint8Array>();

  /** `before` is the database at index `since`. It has at least two pages. */
  constructor(rng: Prng, files: FaultyFiles, versions: PageVersions, since: LogIndex, before: Version) {
    const { pageSize } = before;
    this.since = since;
    this.#before = before;
    const path = `${dir}/transaction-1.tmp`;
    const rows = new PendingRows(files, `${path}-rows`, memoryBytes);
    rows.capture(true);
    const pages = new TransactionPages(versions, since, new PendingPages(files, path, pageSize, memoryBytes), rows);
    pages.pin();
    const page = new Uint8Array(pageSize);
    // SQLite writes page 1 in each transaction, but often changes nothing there.
    pages.readPage(1, page);
    pages.writePage(1, page);
    for (let left = pagesReadMax; left > 0; left--) {
      const pgno = 2 + rng.below(before.pages.length - 1);
      this.#read.add(pgno);
      pages.readPage(pgno, page);
      if (left > 1) continue;
      this.#written.set(pgno, randomPage(rng, pageSize));
    }
    for (const [pgno, written] of this.#written) pages.writePage(pgno, written);
    pages.onCommit();
    this.#changes = present(pages.takeChanges(), "a page has changed");
    pages.release();
  }

  /** Makes the changes pending. Returns the pages after it, or null if it was refused. `newest` is the latest version. */
  commit(storage: Storage, newest: Version): readonly Uint8Array[] | null {
    const refusal = storage.takeTransaction(this.#changes);
    if (refusal !== null) {
      assert(newest !== this.#before || !this.isPinned, "a transaction commits if nothing has changed");
      return null;
    }
    const pages = newest.pages.slice();
    for (const pgno of this.#read) {
      const [then, now] = [this.#before.pages[pgno - 1], pages[pgno - 1]];
      assert(then !== undefined && now !== undefined && equalBytes(then, now), `page ${pgno} is as it was read`);
    }
    for (const [pgno, page] of this.#written) pages[pgno - 1] = page;
    return pages;
  }
}

import { expect, test } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import { PendingPages } from "../../../../src/core/storage/files/pending-pages.ts";
import { PendingRows } from "../../../../src/core/storage/files/pending-rows.ts";
import { TransactionPages } from "../../../../src/core/storage/files/transaction-pages.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { dir, firstTerm, hasher, mustDo, mustOpen, openStorage, putImage } from "./storage-fixture.ts";

const pageSize = 4096;

test("a transaction that extends the database with blank pages needs no disk space for them", () => {
  const files = new FaultyFiles();
  const { versions } = mustOpen(openStorage(files, 65_536));
  const pending = new PendingPages(files, "pages", pageSize, pageSize);
  const pages = new TransactionPages(versions, versions.index.newest, pending, new PendingRows(files, "rows", 0));
  pages.pin();
  for (const pgno of [1, 2]) pages.writePage(pgno, new Uint8Array(pageSize));
  pages.truncate(4);
  files.roomBytes = 0;
  pages.onCommit();
  const { pageCount, pgnos } = present(pages.takeChanges(), "a page has changed");
  expect({ pageCount, pgnos }).toEqual({ pageCount: 4, pgnos: Uint32Array.of(1, 2) });
  pages.close();
});

test("a transaction whose snapshot is no longer pinned fails to commit once a checkpoint has passed that snapshot", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 65_536));
  storage.saveHardState(firstTerm, null);
  const write = (pgno: number, byte: number): void => {
    storage.writerStore.writePage(pgno, new Uint8Array(pageSize).fill(byte));
    storage.appendPending(firstTerm);
    storage.flush();
  };
  const checkpoint = (): void => {
    const order = present(storage.planCheckpoint(storage.lastIndex), "there is something to copy");
    runCheckpoint(files, dir, hasher, order);
  };
  write(1, 1);
  write(2, 1);
  checkpoint();
  storage.checkpointed(storage.lastIndex);
  const { versions } = storage;
  const pending = new PendingPages(files, "pages", pageSize, pageSize);
  const pages = new TransactionPages(versions, versions.index.newest, pending, new PendingRows(files, "rows", 0));
  pages.pin();
  pages.readPage(2, new Uint8Array(pageSize));
  pages.writePage(2, new Uint8Array(pageSize).fill(2));
  pages.onCommit();
  const changes = present(pages.takeChanges(), "a page has changed");
  pages.close();
  // Another transaction changes the schema. The thread that had the snapshot has ended.
  write(1, 3);
  checkpoint();
  expect(storage.takeTransaction(changes)).toBe("changed");
  storage.close();
});

test("a transaction can commit to a newly loaded database with a smaller page size before the first checkpoint", () => {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 65_536));
  storage.saveHardState(firstTerm, null);
  const [first, second] = [new Uint8Array(512).fill(1), new Uint8Array(512).fill(2)];
  mustDo(storage.appendImage(firstTerm, putImage(files, "image-1.sqlite", 512, [first, second])));
  const { versions } = storage;
  const pending = new PendingPages(files, "pages", 512, pageSize);
  const pages = new TransactionPages(versions, versions.index.newest, pending, new PendingRows(files, "rows", 0));
  pages.pin();
  pages.writePage(2, new Uint8Array(512).fill(3));
  pages.onCommit();
  const changes = present(pages.takeChanges(), "a page has changed");
  pages.close();
  // Another transaction adds a page, so page 1 has another size of the database.
  storage.writerStore.writePage(
    1,
    first.map((byte, at) => (at === 31 ? 3 : byte)),
  );
  storage.writerStore.writePage(3, second);
  mustDo(storage.appendPending(firstTerm));
  expect(storage.takeTransaction(changes)).toBe(null);
  storage.close();
});

test("a session's committed pages survive further pins, and can't be left behind untaken", () => {
  const files = new FaultyFiles();
  const { versions } = mustOpen(openStorage(files, 65_536));
  const { newest } = versions.index;
  const pages = new TransactionPages(
    versions,
    newest,
    new PendingPages(files, "pages", pageSize, pageSize),
    new PendingRows(files, "rows", 0),
  );
  pages.pin();
  pages.writePage(1, new Uint8Array(pageSize));
  pages.onCommit();
  pages.release();
  pages.pin();
  expect(() => pages.target(newest)).toThrow("committed pages are taken before they are discarded");
  expect(pages.takeChanges()?.pgnos).toEqual(Uint32Array.of(1));
  expect(pages.target(newest)).toBeNull();
  pages.close();
});

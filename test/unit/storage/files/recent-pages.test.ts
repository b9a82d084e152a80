import { expect, onTestFinished, test, vi } from "vitest";
import { type LogIndex, present } from "../../../../src/core/base/mod.ts";
import { runCheckpoint } from "../../../../src/core/storage/files/checkpoint.ts";
import { PendingPages, PendingRows, SnapshotPages, TransactionPages } from "../../../../src/core/storage/files/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { dir, firstTerm, hasher, mustDo, mustOpen, openStorage, putImage } from "./storage-fixture.ts";

/** Returns a database whose pages are each filled with one byte. Every `read` is that of another session. */
function start() {
  const files = new FaultyFiles();
  const storage = mustOpen(openStorage(files, 1 << 20, 1, [], Number.POSITIVE_INFINITY, 16 * 512 * 1024));
  const misses = vi.spyOn(SnapshotPages.prototype, "readPage");
  onTestFinished(() => {
    misses.mockRestore();
    storage.close();
  });
  storage.saveHardState(firstTerm, null);
  return {
    storage,
    misses,
    write(pgno: number, byte: number): LogIndex {
      storage.writerStore.writePage(pgno, new Uint8Array(4096).fill(byte));
      mustDo(storage.appendPending(firstTerm));
      storage.flush();
      return storage.lastIndex;
    },
    load(name: string, pageSize: number, bytes: readonly number[]): LogIndex {
      const pages = bytes.map((byte) => new Uint8Array(pageSize).fill(byte));
      mustDo(storage.appendImage(firstTerm, putImage(files, name, pageSize, pages)));
      return storage.lastIndex;
    },
    checkpoint(): void {
      runCheckpoint(files, dir, hasher, present(storage.planCheckpoint(storage.lastIndex), "there are changes"));
      storage.checkpointed(storage.lastIndex);
    },
    read(pgno: number, at = storage.lastIndex): number {
      const pending = new PendingPages(files, `${dir}/session`, 4096, 1 << 20);
      const pages = new TransactionPages(storage.versions, at, pending, new PendingRows(files, `${dir}/rows`, 1));
      pages.pin();
      const page = new Uint8Array(pages.pageSize);
      pages.readPage(pgno, page);
      const byte = page.at(-1) ?? -1;
      // SQLite changes its copy.
      page.fill(0);
      return byte;
    },
  };
}

test("the page cache reads an unchanged page from disk only once for all sessions", () => {
  const { storage, write, read, misses } = start();
  write(1, 7);
  storage.versions.recent.clear();
  expect(read(1)).toBe(7);
  write(2, 8);
  expect([read(1), read(1)]).toEqual([7, 7]);
  expect(misses).toHaveBeenCalledTimes(1);
});

test("the page cache returns each snapshot's own version of a page", () => {
  const { write, read } = start();
  const [older, newer] = [write(1, 1), write(1, 2)];
  expect([read(1, older), read(1, newer), read(1, older)]).toEqual([1, 2, 1]);
});

test("a checkpoint invalidates cached pages of db.sqlite", () => {
  const { write, read, checkpoint } = start();
  for (const byte of [1, 2]) {
    write(1, byte);
    checkpoint();
    expect(read(1)).toBe(byte);
  }
});

test("the page cache does not confuse the pages of a loaded database file with those of the file it replaced", () => {
  const { load, read } = start();
  const loads = [4096, 4096, 512, 8192].map((pageSize, nth) => load(`image-${nth + 1}.sqlite`, pageSize, [nth + 1]));
  expect([...loads, ...loads].map((at) => read(1, at))).toEqual([1, 2, 3, 4, 1, 2, 3, 4]);
});

test("the page cache is bounded, so that rereading a large database misses for most of its pages", () => {
  const { load, read, misses } = start();
  const bytes = Array.from({ length: 255 }, (_, at) => at + 1);
  load("image-1.sqlite", 4096, bytes);
  for (const _ of [1, 2]) expect(bytes.map((pgno) => read(pgno))).toEqual(bytes);
  expect(misses.mock.calls.length).toBeGreaterThan(1.5 * bytes.length);
});

test("the page cache does not return a truncated entry's page for a new page at the same log position", () => {
  const { storage, write, read } = start();
  write(1, 1);
  const truncated = write(1, 2);
  storage.truncateFrom(truncated);
  vi.spyOn(storage.writerStore, "committed").mockImplementation(() => undefined);
  expect(read(1, write(1, 3))).toBe(3);
});

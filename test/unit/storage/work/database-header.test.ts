import { describe, expect, test } from "vitest";
import {
  emptyFirstPage,
  markBackup,
  readDatabaseHeader,
  setJournalVersion,
  setRollbackJournal,
} from "../../../../src/core/storage/work/database-header.ts";

const changed = (change: (page: Uint8Array) => void): Uint8Array => {
  const page = emptyFirstPage(4096);
  change(page);
  return page;
};

describe("the SQLite database header", () => {
  test.each([512, 1024, 4096, 32_768, 65_536])(
    "the header of an empty database with %i-byte pages is valid",
    (pageSize) => {
      expect(readDatabaseHeader(emptyFirstPage(pageSize))).toEqual({
        ok: true,
        value: { pageSize, pageCount: 1, mayLackChanges: false },
      });
    },
  );

  test("a WAL-mode database file is flagged as possibly incomplete, unless it is marked as a backup", () => {
    const wal = changed((page) => setJournalVersion(page, 2));
    expect(readDatabaseHeader(wal)).toMatchObject({ value: { pageCount: 1, mayLackChanges: true } });
    markBackup(wal);
    expect(readDatabaseHeader(wal)).toMatchObject({ value: { pageCount: 1, mayLackChanges: false } });
    setRollbackJournal(wal);
    expect(wal).toEqual(emptyFirstPage(4096));
  });

  test("the page count in a database header is ignored if the change counter shows that it is stale", () => {
    expect(readDatabaseHeader(changed((page) => page.set([0, 0, 0, 9], 24)))).toEqual({
      ok: true,
      value: { pageSize: 4096, pageCount: null, mayLackChanges: false },
    });
  });

  test.each<[string, Uint8Array, string]>([
    ["is truncated", emptyFirstPage(4096).subarray(0, 99), "is shorter than a database header"],
    ["lacks SQLite's magic string", changed((page) => page.set([0x50], 0)), "does not begin as a SQLite database does"],
    ["has a page size of 3000", changed((page) => page.set([0x0b, 0xb8], 16)), "gives an impossible page size, 3000"],
    ["has a page size of 256", changed((page) => page.set([1, 0], 16)), "gives an impossible page size, 256"],
    [
      "reserves too many bytes per page",
      changed((page) => page.set([2, 0, 1, 1, 40], 16)),
      "reserves too much of every page",
    ],
    [
      "has an unknown file format version",
      changed((page) => page.set([3], 18)),
      "has file format versions 3 and 1, which no known SQLite writes",
    ],
    ["looks encrypted", changed((page) => page.set([9], 22)), "has a damaged header, or is encrypted"],
    [
      "has an unknown schema format",
      changed((page) => page.set([0, 0, 0, 5], 44)),
      "has a schema format that no known SQLite writes",
    ],
    [
      "declares UTF-16 text",
      changed((page) => page.set([0, 0, 0, 2], 56)),
      "holds its text as UTF-16. Convert it: sqlite3 FILE .dump | sqlite3 NEW-FILE",
    ],
  ])("a database header is rejected if it %s", (_name, page, error) => {
    expect(readDatabaseHeader(page)).toEqual({ ok: false, error });
  });
});

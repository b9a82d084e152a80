import { expect, onTestFinished, test } from "vitest";
import { type ConnectionOptions, nestedCacheBytes, type SqlConnection } from "../../../../src/core/sql/sqlite/mod.ts";
import { Rng } from "../../../support/rng.ts";
import { ownSqlite } from "../../storage/writer/group-fixture.ts";
import { MemorySnapshots, MemoryStore } from "../sqlite/memory-store.ts";
import { database, rows, startSqlite } from "../sqlite/sqlite-fixture.ts";

const mebibyte = 1024 * 1024;

/** Opens a reader in a new instance, on a table of `sizeMib` with one row on each page. */
async function readerOf(sizeMib: number, pageSize: number, options: Partial<ConnectionOptions> = {}) {
  const sqlite = await ownSqlite();
  const store = new MemoryStore(pageSize);
  const rowCount = (sizeMib * mebibyte) / pageSize;
  const writer = sqlite.openWriter(store, { foreignKeys: false, cacheBytes: mebibyte });
  const fill = `CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rowCount})
    SELECT zeroblob(${pageSize * 0.75}) AS v FROM n`;
  expect(writer.run(fill).ok).toBe(true);
  writer.close();
  store.publish();
  const snapshots = new MemorySnapshots(store);
  const reader = sqlite.openReader(snapshots, { foreignKeys: false, ...options });
  onTestFinished(() => reader.close());
  const rng = new Rng(1, "rows");
  return {
    store,
    cacheMib: (): number => Math.round(reader.memoryUse().cacheBytes() / mebibyte),
    /** Reads random rows from the table's first `withinMib`, and returns the number of misses. */
    read(count: number, withinMib: number): number {
      const before = snapshots.pagesRead;
      const ids = Array.from({ length: count }, () => 1 + rng.below((withinMib * mebibyte) / pageSize));
      const sql = `SELECT count(v) FROM json_each('[${ids}]') CROSS JOIN t ON t.rowid = value`;
      expect(reader.firstColumn(sql)).toEqual([String(count)]);
      return snapshots.pagesRead - before;
    },
  };
}

test("a page cache stays small under random reads of a large table, and grows as soon as a working set fits", async () => {
  const { read, cacheMib } = await readerOf(200, 4096);
  read(100_000, 200);
  expect(cacheMib()).toBe(4);
  // Each page has to be read once in any case.
  const pageCount = (14 * mebibyte) / 4096;
  expect(read(60_000, 14)).toBeLessThan(pageCount + 3_000);
  expect(read(10_000, 14)).toBe(0);
});

test.each([1024, 65_536])("a page cache grows to its connection's size at most (page size %i)", async (pageSize) => {
  const { read, cacheMib } = await readerOf(12, pageSize, { cacheBytes: 8 * mebibyte });
  read(40_000, 12);
  expect(cacheMib()).toBe(8);
});

test("a page cache doesn't grow for pages that are read again because it was cleared", async () => {
  const { store, read, cacheMib } = await readerOf(12, 4096);
  for (let write = 0; write < 20; write++) {
    store.publish();
    read(2_000, 1);
  }
  read(1_400, 12);
  expect(cacheMib()).toBe(4);
});

test("a named database's cache grows in long reads, and takes the large cache's memory from the default database", async () => {
  const sqlite = await startSqlite({ scanCacheBytes: 24 * mebibyte });
  const { store } = database(
    sqlite,
    "CREATE TABLE t AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) SELECT zeroblob(3000) AS v FROM n",
  );
  const options = { foreignKeys: false, hasScanCache: true };
  const outer = sqlite.openReader(new MemorySnapshots(store), options);
  const nestedPages = Object.assign(new MemorySnapshots(store), { isNested: true });
  const named = sqlite.openReader(nestedPages, { ...options, cacheBytes: nestedCacheBytes });
  const cachesMibAfter = (connection: SqlConnection, rowCount: number): readonly number[] => {
    for (let scan = 0; scan < 4; scan++) rows(connection, `SELECT count(v) FROM t WHERE rowid < ${rowCount}`);
    return [outer, named].map((one) => Math.round(one.memoryUse().cacheBytes() / mebibyte));
  };
  expect(cachesMibAfter(named, 1500)).toEqual([0, 2]);
  expect(cachesMibAfter(outer, 5000)).toEqual([20, 2]);
  expect(cachesMibAfter(named, 5000)).toEqual([16, 20]);
});

import { expect, test, vi } from "vitest";
import type { SqlConnection, Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { SqliteRecycler, SqlMemory, ThreadMemory, writerSizeChecks } from "../../../../src/core/storage/work/mod.ts";
import { MemoryStore } from "../../sql/sqlite/memory-store.ts";
import { rows, startSqlite } from "../../sql/sqlite/sqlite-fixture.ts";

const mib = 1024 * 1024;

/** Makes an instance large, and returns the connection, which is still open. */
function grow(sqlite: Sqlite): SqlConnection {
  const connection = sqlite.openWriter(new MemoryStore(), { foreignKeys: false });
  rows(connection, "SELECT length(hex(zeroblob(30000000)))");
  return connection;
}

test("while a connection keeps a replaced SQLite instance alive, the new instance is replaced in turn only if it is unused", async () => {
  const memory = new ThreadMemory(new SqlMemory(256 * mib).share(), 4 * mib);
  const load = vi.fn((): Promise<Sqlite> => startSqlite({ memory }));
  const first = await load();
  const recycler = new SqliteRecycler(first, load);
  grow(first);
  grow(await new Promise<Sqlite>((renewed) => recycler.check(renewed))).close();
  await new Promise((resolve) => setTimeout(resolve));
  const loadsAfterCheck = (isUnused: boolean): number => {
    recycler.check(vi.fn(), () => isUnused);
    return load.mock.calls.length;
  };
  expect([loadsAfterCheck(false), loadsAfterCheck(true)]).toEqual([2, 3]);
});

test("dropping caches replaces an instance only once it has grown, even if it is not large", async () => {
  const memory = new ThreadMemory(new SqlMemory(256 * mib).share(), 192 * mib);
  const load = vi.fn((): Promise<Sqlite> => startSqlite({ memory }));
  const sqlite = await load();
  const recycler = new SqliteRecycler(sqlite, load);
  const connection = sqlite.openWriter(new MemoryStore(), { foreignKeys: false });
  const isReplacedAfter = (valueBytes: number): boolean => {
    rows(connection, `SELECT length(randomblob(${valueBytes}))`);
    recycler.replace(vi.fn());
    return recycler.replacing !== null;
  };
  expect([isReplacedAfter(4 * mib), isReplacedAfter(16 * mib), sqlite.isLarge]).toEqual([false, true, false]);
  await recycler.replacing;
});

test("the writer's instance is replaced after a large sort, but only a few times in an hour of such sorts", async () => {
  let nowMs = 0;
  const sizeCheck = writerSizeChecks({ monotonicMs: () => nowMs });
  const memory = new ThreadMemory(new SqlMemory(256 * mib).share(), 192 * mib, undefined, sizeCheck());
  const sqlite = await startSqlite({ memory });
  const connection = sqlite.openWriter(new MemoryStore(), { foreignKeys: false });
  const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30000)";
  rows(connection, `CREATE TABLE t AS ${numbers} SELECT hex(randomblob(400)) AS v FROM n`);
  expect(sqlite.isLarge).toBe(false);
  rows(connection, "CREATE INDEX tv ON t(v)");
  expect(sqlite.isLarge).toBe(true);

  const replacedSeconds: number[] = [];
  for (let isOversized = sizeCheck(); nowMs < 3_600_000; nowMs += 1000) {
    if (!isOversized(80 * mib)) continue;
    replacedSeconds.push(nowMs / 1000);
    isOversized = sizeCheck();
  }
  expect(replacedSeconds).toEqual([10, 50, 210, 850, 3410]);
  nowMs += 86_400_000;
  const isOversized = sizeCheck();
  nowMs += 10_000;
  expect(isOversized(80 * mib)).toBe(true);
});

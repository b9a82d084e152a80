import { expect, test, vi } from "vitest";
import type { SqlConnection, Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { SqliteRecycler, SqlMemory, ThreadMemory } from "../../../../src/core/storage/work/mod.ts";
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

import { expect, test } from "vitest";
import { type ScratchDisk, type Sqlite, StatementAborted } from "../../../../src/core/sql/sqlite/mod.ts";
import { Watchdog } from "../../../../src/core/sql/sqlite/watchdog.ts";
import { stuckQueries } from "../../../support/stuck-statements.ts";
import { database, refusal, rows, run, startSqlite } from "./sqlite-fixture.ts";

const interrupted = { code: 9, message: "interrupted" };
const fill = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 3000)";

/** Returns an interrupt callback that fires after this number of checks. */
const after = (checks: number) => () => checks-- <= 0;

const sharedSqlite = (): Promise<Sqlite> => startSqlite({ graceMs: 0, survivesAborts: true });

test.each(Object.entries(stuckQueries))(
  "the watchdog aborts a query stuck in %s, and another connection's transaction continues",
  async (_, sql) => {
    const { reader } = database(await sharedSqlite(), "CREATE TABLE t(a); INSERT INTO t VALUES(1)");
    const [stuck, neighbour] = [reader().connection, reader().connection];
    rows(neighbour, "BEGIN; SELECT a FROM t");
    stuck.setInterrupt(after(300));
    expect(refusal(stuck, sql)).toEqual(interrupted);
    expect(stuck.isAborted).toBe(true);
    expect(rows(neighbour, "SELECT a FROM t")).toEqual([[1]]);
    expect(neighbour.inTransaction).toBe(true);
  },
);

test("a connection aborted by the watchdog fails all further statements, and can be reset and closed", async () => {
  const { connection } = database(await sharedSqlite(), "CREATE TABLE t(a)").reader();
  rows(connection, "BEGIN; SELECT 1");
  connection.setInterrupt(after(0));
  refusal(connection, stuckQueries.instr);
  connection.setInterrupt(null);
  expect([connection.isAborted, connection.inTransaction]).toEqual([true, false]);
  expect(refusal(connection, "SELECT 1")).toEqual(interrupted);
  expect(connection.run("BEGIN")).toEqual({ ok: false, error: interrupted });
  connection.resetState();
  connection.close();
});

test("a watchdog abort at any point leaves the open transaction of another connection intact", async () => {
  const sqlite = await sharedSqlite();
  const texts = `CREATE TABLE t AS ${fill} SELECT i, printf('%.*c', 20000 + i, 'x') AS a FROM c LIMIT 200`;
  const { reader } = database(sqlite, texts);
  const { writer } = database(sqlite, "CREATE TABLE kept(round, a UNIQUE); BEGIN");
  // Each row allocates and frees memory, and takes so long that the progress handler comes too late.
  const work =
    "SELECT DISTINCT json_array(hex(a), replace(a, 'x', 'yz'), hex(randomblob(i))), upper(a) FROM t ORDER BY 2 DESC";
  let aborts = 0;
  for (let round = 0; round < 60; round++) {
    const { connection } = reader();
    connection.setInterrupt(after(round));
    run(connection, work);
    aborts += Number(connection.isAborted);
    connection.close();
    rows(writer, `${fill} INSERT INTO kept SELECT ?1, ?1 || printf(' %.*c', i, 'k') FROM c LIMIT 50`, round);
  }
  expect(aborts).toBeGreaterThan(20);
  expect(rows(writer, "COMMIT; PRAGMA integrity_check")).toEqual([["ok"]]);
  expect(rows(writer, "SELECT count(DISTINCT a) FROM kept")).toEqual([[3000]]);
  // With this option all connections would share their page caches.
  expect(sqlite.compileOptions).not.toContain("ENABLE_MEMORY_MANAGEMENT");
});

test("the watchdog closes the temporary files of an aborted connection", async () => {
  let open = 0;
  const disk: ScratchDisk = { readAt: () => 0, writeAt: () => true, truncate: () => {}, close: () => open-- };
  const openScratchDisk = () => (++open > 0 ? disk : null);
  const ports = {
    graceMs: 0,
    survivesAborts: true,
    scratchMemoryBytesMax: 0,
    readerCacheBytes: 65_536,
    openScratchDisk,
  };
  const { connection } = database(await startSqlite(ports), "CREATE TABLE t(a)").reader();
  let opened = 0;
  let checks = 0;
  connection.setInterrupt(() => {
    opened = Math.max(opened, open);
    return checks++ > 500;
  });
  const value = `CASE WHEN i < 3000 THEN zeroblob(4000) || i ELSE (${stuckQueries.instr}) END`;
  refusal(connection, `${fill} SELECT ${value} FROM c ORDER BY 1`);
  expect([connection.isAborted, opened, open]).toEqual([true, 1, 0]);
});

test("by default, a watchdog abort disables the whole SQLite instance, so that it writes nothing more", async () => {
  const { writer } = database(await startSqlite({ graceMs: 0 }), "CREATE TABLE t(a)");
  writer.setInterrupt(after(0));
  expect(() => run(writer, `INSERT INTO t ${stuckQueries.instr}`)).toThrow(StatementAborted);
  expect(() => writer.run("INSERT INTO t VALUES(1)")).toThrow(StatementAborted);
});

test("an exception from the interrupt callback inside a function propagates, and leaves the instance usable", async () => {
  const { writer } = database(await startSqlite(), "CREATE TABLE t(a)");
  writer.setInterrupt(() => {
    throw new Error("no clock");
  });
  expect(() => run(writer, "SELECT length(randomblob(1000000))")).toThrow("no clock");
  writer.setInterrupt(null);
  expect(rows(writer, "SELECT 1")).toEqual([[1]]);
});

test("the watchdog aborts after a grace period, which is longer while SQLite rolls back", () => {
  let nowMs = 0;
  const watchdog = new Watchdog({ nowMs: () => 0, monotonicMs: () => nowMs });
  const check = (atMs: number, isOverdue = true): boolean => {
    nowMs = atMs;
    return watchdog.mustAbort(isOverdue);
  };
  expect([check(0), check(50), check(99), check(100)]).toEqual([false, false, false, true]);
  expect([check(200, false), check(300), check(399), check(400)]).toEqual([false, false, false, true]);
  watchdog.interrupted();
  expect([check(5299), check(5300)]).toEqual([false, true]);
});

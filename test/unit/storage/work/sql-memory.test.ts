import { expect, test } from "vitest";
import { garbage, memorySizes } from "../../../../src/core/base/mod.ts";
import { RunContext } from "../../../../src/core/sql/executor/run-context.ts";
import { outOfMemory, type Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { PendingRows } from "../../../../src/core/storage/files/mod.ts";
import { MeasuredMemory, SqlMemory } from "../../../../src/core/storage/work/mod.ts";
import { ThreadMemory } from "../../../../src/core/storage/work/sql-memory.ts";
import { SqliteRecycler } from "../../../../src/core/storage/work/sqlite-recycler.ts";
import { RowCapture } from "../../../../src/core/storage/writer/row-capture.ts";
import { Writer } from "../../../../src/core/storage/writer/writer.ts";
import { watchCollections } from "../../../support/collected.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { MemoryStore } from "../../sql/sqlite/memory-store.ts";
import { refusal, rows, run, startSqlite } from "../../sql/sqlite/sqlite-fixture.ts";
import { writerParts } from "../writer/group-fixture.ts";

const mib = 1 << 20;
const clock = { nowMs: () => 0, monotonicMs: () => 0 };
/** Needs 120 MB for its value, and as much again while computing it. */
const greedy = "SELECT length(hex(zeroblob(60000000)))";

/** Starts a writer with one thread's share of the memory budget. */
async function startThread(all: SqlMemory) {
  const share = all.share();
  const memory = new ThreadMemory(share, 40 * mib);
  const load = (): Promise<Sqlite> => startSqlite({ memory });
  const sqlite = await load();
  const bounds = { sqlBytesMax: 1e9, resultBytesMax: 1e9 };
  const capture = new RowCapture(new PendingRows(writerParts.files, "rows", 512));
  const writer = new Writer(sqlite, new MemoryStore(), capture, { ...writerParts, bounds, clock });
  return { share, writer, roomy: new SqliteRecycler(sqlite, load) };
}

test("threads share one SQL memory budget, and a statement that exceeds it fails until the memory is released", async () => {
  const all = new SqlMemory(256 * mib);
  const collect = watchCollections();
  const one = await startThread(all);
  const other = await startThread(all);
  const { connection } = one.writer;
  rows(connection, "CREATE TABLE t(a); INSERT INTO t VALUES(1), (2)");
  expect(all.takenBytes).toBe(0);
  one.roomy.check(() => expect.fail("it is small"));

  expect(rows(connection, greedy)).toEqual([[120_000_000]]);
  expect(all.takenBytes).toBeGreaterThan(128 * mib);
  expect(all.isScarce).toBe(true);
  expect(refusal(other.writer.connection, greedy)).toEqual({ code: 7, message: outOfMemory });
  expect(rows(other.writer.connection, "SELECT length(hex(zeroblob(1000)))")).toEqual([[2000]]);

  // WASM memory never shrinks, so the instance is replaced, which clients don't notice.
  const counters = connection.counters();
  await new Promise<void>((renewed) =>
    one.roomy.check((fresh) => {
      one.writer.renew(fresh);
      renewed();
    }),
  );
  expect(one.writer.connection.counters()).toEqual(counters);
  expect(rows(one.writer.connection, "SELECT a FROM t")).toEqual([[1], [2]]);
  await expect.poll(() => one.share.own[0]).toBe(0n);
  expect(collect.mock.calls).toEqual([["all"]]);
  expect(rows(other.writer.connection, greedy)).toEqual([[120_000_000]]);

  // A thread that ends releases its whole share.
  all.end(other.share);
  expect(all.takenBytes).toBe(0);
});

test("a database that exhausts the SQL memory budget leaves headroom for other databases' statements and results", async () => {
  const all = new SqlMemory(64 * mib);
  const share = all.share();
  const sqlite = await startSqlite({ memory: new ThreadMemory(share, 20 * mib) });
  const open = (name: string) => sqlite.openWriter(new MemoryStore(), { foreignKeys: false, tenant: () => ({ name }) });
  const [ada, bob] = [open("ada"), open("bob")];
  const blob = (bytes: number): string => `SELECT length(randomblob(${bytes}))`;
  // Unread results are counted even past the limit.
  const unread = all.heldFor("ada");
  unread.hold(90 * mib);
  expect(refusal(ada, blob(5 * mib))).toEqual({ code: 7, message: outOfMemory });
  expect(rows(bob, blob(5 * mib))).toEqual([[5 * mib]]);
  expect(refusal(bob, blob(20 * mib))).toEqual({ code: 7, message: outOfMemory });

  const outputs = [ada, open("cyd")].map((connection) => new RunContext(connection, clock).output);
  expect(outputs.map((output) => output.tryReserve(3 * mib))).toEqual([false, true]);

  for (const output of outputs) output.clear();
  unread.release(90 * mib);
  sqlite.abandon();
  await expect.poll(() => share.taken.every((bytes) => bytes === 0n)).toBe(true);
});

test("a statement within its memory budget still fails if the process would exceed the system's memory limit", async () => {
  const all = new SqlMemory(512 * mib, memorySizes(512 * mib), 512 * mib);
  const files = new FaultyFiles();
  const use = (mebibytes: number): void =>
    files.put("/proc/self/status", Buffer.from(`RssAnon: ${mebibytes * 1024} kB`));
  const start = async () => {
    const share = all.share();
    const memory = new ThreadMemory(share, 40 * mib, new MeasuredMemory({ clock, files }, share));
    const sqlite = await startSqlite({ memory });
    return { sqlite, connection: sqlite.openWriter(new MemoryStore(), { foreignKeys: false }) };
  };
  const large = "SELECT length(randomblob(50000000))";
  use(500);
  const [one, other] = [await start(), await start()];
  expect(refusal(one.connection, large)).toEqual({ code: 7, message: outOfMemory });
  // Small allocations are left to the budgets, so that a neighbour can still open a connection.
  const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)";
  rows(one.connection, `CREATE TABLE t AS ${numbers} SELECT zeroblob(3900) FROM n`);

  // The system does not show the first statement's memory yet.
  use(360);
  expect(rows(one.connection, large)).toEqual([[50_000_000]]);
  expect(refusal(other.connection, large)).toEqual({ code: 7, message: outOfMemory });
  one.sqlite.abandon();
  await expect.poll(() => all.takenBytes).toBe(0);
  expect(rows(other.connection, large)).toEqual([[50_000_000]]);
});

test("a parameter too large for the available memory fails its statement instead of being bound as NULL", async () => {
  const { connection } = (await startThread(new SqlMemory(mib))).writer;
  rows(connection, "CREATE TABLE t(a)");
  for (const value of ["x".repeat(30 * mib), new Uint8Array(30 * mib)])
    expect(run(connection, "INSERT INTO t VALUES(?)", value)).toEqual({ code: 7, message: outOfMemory });
  rows(connection, "INSERT INTO t VALUES(?)", "short");
  expect(rows(connection, "SELECT a FROM t")).toEqual([["short"]]);
});

test("on a small node, a SQLite instance that has outgrown the needs of ordinary statements is replaced", async () => {
  const all = new SqlMemory(4 * mib, memorySizes(128 * mib));
  const { writer, roomy } = await startThread(all);
  rows(writer.connection, "SELECT hex(zeroblob(1000))");
  roomy.check(() => expect.fail("it is small"));
  rows(writer.connection, "SELECT length(hex(zeroblob(5000000)))");
  expect(all.takenBytes).toBe(0);
  const fresh = await new Promise<Sqlite>((renewed) => roomy.check(renewed));
  expect(fresh.isLarge).toBe(false);
});

test("a replaced SQLite instance is freed by the garbage collection that its replacement triggers", async () => {
  const { collect } = garbage;
  const all = new SqlMemory(256 * mib);
  let isFree = false;
  const share = all.share();
  const memory = new ThreadMemory(share, 40 * mib);
  watchCollections().mockImplementation((which) => {
    collect(which);
    isFree = old.deref() === undefined;
  });
  const load = (): Promise<Sqlite> => startSqlite({ memory });
  const start = async (): Promise<readonly [WeakRef<Sqlite>, SqliteRecycler]> => {
    const sqlite = await load();
    const connection = sqlite.openWriter(new MemoryStore(), { foreignKeys: false });
    rows(connection, greedy);
    connection.close();
    return [new WeakRef(sqlite), new SqliteRecycler(sqlite, load)];
  };
  const [old, recycler] = await start();
  // A WeakRef keeps its target alive until the end of the task that created it.
  await new Promise((resolve) => setTimeout(resolve));
  recycler.check(() => undefined);
  await expect.poll(() => share.own[0]).toBe(0n);
  expect(isFree).toBe(true);
});

test("a SQLite instance that crashes while it is being recycled is replaced only once", async () => {
  const memory = new ThreadMemory(new SqlMemory(256 * mib).share(), 40 * mib);
  const [sqlite, late, next] = [await startSqlite({ memory }), await startSqlite(), await startSqlite()];
  rows(sqlite.openWriter(new MemoryStore(), { foreignKeys: false }), greedy);
  const loads: ((loaded: Sqlite) => void)[] = [];
  const recycler = new SqliteRecycler(sqlite, () => new Promise((loaded) => loads.push(loaded)));
  let isTaken = false;
  recycler.check(() => {
    isTaken = true;
  });
  const replaced = recycler.replaceCrashed();
  loads[0]?.(late);
  await Promise.resolve();
  loads[1]?.(next);
  expect(await replaced).toBe(next);
  expect(isTaken).toBe(false);
});

test("small nodes get small caches, and cache sizes stop growing at 2 GiB of memory", () => {
  const { writerCacheBytes, readerCacheBytes, transactionBytes, temporaryBytes } = memorySizes(128 * mib);
  expect([writerCacheBytes, readerCacheBytes, transactionBytes, temporaryBytes]).toEqual([
    4 * mib,
    2 * mib,
    4 * mib,
    mib,
  ]);
  // Only two limits keep growing, and neither is a cache.
  expect(memorySizes(2048 * mib)).toEqual({
    ...memorySizes(Number.POSITIVE_INFINITY),
    transactionPagesMax: 3_992_654,
    sessionShare: 0.25,
  });
});

test("on a small node, SQLite's caches for temporary tables stay within the node's memory limits", async () => {
  const { writerCacheBytes, softHeapBytes } = memorySizes(128 * mib);
  let wasmBytes = 0;
  const memory = {
    unsharedBytes: 0,
    keptBytes: 0,
    isSmall: true,
    reserve: (bytes: number) => {
      wasmBytes += bytes;
      return true;
    },
    release: () => {},
  };
  const sqlite = await startSqlite({ memory, writerCacheBytes, softHeapBytes });
  const connection = sqlite.openWriter(new MemoryStore(), { foreignKeys: false });
  const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000)";
  rows(connection, `CREATE TABLE t(a); ${numbers} INSERT INTO t SELECT randomblob(1000) FROM n`);
  for (const sql of ["UPDATE t SET a = a RETURNING a", "SELECT DISTINCT a FROM t"]) rows(connection, sql);
  expect(wasmBytes).toBeLessThan(30 * mib);
});

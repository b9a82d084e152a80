import { expect, test, vi } from "vitest";
import { loadSqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { withSqliteChecks } from "../../../../src/core/sql/wasm/mod.ts";
import { MemoryTransaction } from "./memory-store.ts";
import { database, fixedPorts, rows, startSqlite, wasmBytes } from "./sqlite-fixture.ts";

test("loadSqlite accepts a compiled WASM module or its bytes, and the instances are independent", async () => {
  const module = await WebAssembly.compile(withSqliteChecks(wasmBytes));
  const one = await loadSqlite(module, fixedPorts());
  const other = await loadSqlite(wasmBytes, fixedPorts());
  expect(one.version).toBe(other.version);
  expect(one.version).toMatch(/^3\.\d+\.\d+$/);
  expect(one.compileOptions).toContain("ENABLE_FTS5");
  const first = database(one, "CREATE TABLE t(a)");
  const second = database(other, "CREATE TABLE t(b)");
  expect(rows(first.writer, "SELECT name FROM pragma_table_info('t')")).toEqual([["a"]]);
  expect(rows(second.writer, "SELECT name FROM pragma_table_info('t')")).toEqual([["b"]]);
});

test("loadSqlite rejects a file name, null and invalid WASM bytes", async () => {
  await expect(loadSqlite("sqlite3.wasm", fixedPorts())).rejects.toThrow("module or its bytes");
  await expect(loadSqlite(null, fixedPorts())).rejects.toThrow("module or its bytes");
  await expect(loadSqlite(new Uint8Array([1, 2, 3]), fixedPorts())).rejects.toThrow();
});

test("loading and using SQLite prints nothing to the console", async () => {
  const spies = (["log", "warn", "error", "debug", "info"] as const).map((name) => vi.spyOn(console, name));
  const { writer } = database(await startSqlite(), "CREATE TABLE t(a); INSERT INTO t VALUES(1)");
  writer.close();
  for (const spy of spies) {
    expect(spy).not.toHaveBeenCalled();
    spy.mockRestore();
  }
});

test("SQLite takes its time and random numbers from the injected clock and entropy source", async () => {
  const one = database(await startSqlite()).writer;
  const other = database(await startSqlite()).writer;
  expect(rows(one, "SELECT strftime('%Y-%m-%d %H:%M:%f', 'now'), CURRENT_TIMESTAMP")).toEqual([
    ["2024-02-03 04:05:06.789", "2024-02-03 04:05:06"],
  ]);
  expect(rows(one, "SELECT random(), hex(randomblob(8))")).toEqual(rows(other, "SELECT random(), hex(randomblob(8))"));
  expect(rows(one, "SELECT random()")).not.toEqual(rows(one, "SELECT random()"));
});

test("SQLite's localtime modifier follows the time zone of the process, including daylight saving time", async () => {
  const { writer } = database(await startSqlite());
  const zone = process.env.TZ;
  try {
    for (const TZ of ["America/St_Johns", "Australia/Lord_Howe", "Asia/Kathmandu", "Europe/Dublin"]) {
      process.env.TZ = TZ;
      for (const seconds of [1_700_000_000, 1_720_000_000, 100_000_000]) {
        const { format } = new Intl.DateTimeFormat("sv-SE", { dateStyle: "short", timeStyle: "medium", timeZone: TZ });
        const local = format(seconds * 1000);
        expect(rows(writer, `SELECT datetime(${seconds}, 'unixepoch', 'localtime')`)).toEqual([[local]]);
        expect(rows(writer, `SELECT unixepoch('${local}', 'utc')`)).toEqual([[seconds]]);
      }
    }
  } finally {
    if (zone === undefined) delete process.env.TZ;
    else process.env.TZ = zone;
  }
});

test("double-quoted text is a string literal if no column has that name, as in rqlite", async () => {
  const { writer } = database(await startSqlite(), `CREATE TABLE t(a DEFAULT "x", CHECK(a <> "bad"))`);
  expect(rows(writer, `INSERT INTO t VALUES("fiona"); SELECT "a", a, "b" FROM t`)).toEqual([["fiona", "fiona", "b"]]);
});

test("opening 100 reader connections takes less than 500 ms of CPU time", async () => {
  const { reader } = database(await startSqlite(), "CREATE TABLE t(a)");
  for (let at = 0; at < 20; at += 1) reader().connection.close();
  // Processor time: other programs on the machine don't count.
  const before = process.cpuUsage();
  const readers = Array.from({ length: 100 }, () => reader().connection);
  const { user, system } = process.cpuUsage(before);
  expect((user + system) / 1000).toBeLessThan(500);
  for (const connection of readers) expect(rows(connection, "SELECT count(*) FROM t")).toEqual([[0]]);
  for (const connection of readers) connection.close();
});

test("the connection of a small transaction takes less than 48 KiB", async () => {
  const sqlite = await startSqlite();
  const { store, writer } = database(sqlite, "CREATE TABLE t(a)");
  const before = writer.memoryUse().instanceBytes;
  const session = sqlite.openSession(new MemoryTransaction(store), { foreignKeys: false, hasLookaside: false });
  rows(session, "BEGIN; INSERT INTO t VALUES(1)");
  expect(writer.memoryUse().instanceBytes - before).toBeLessThan(48 * 1024);
});

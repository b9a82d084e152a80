import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { compileExtension, ExtensionHost } from "../../../src/core/loader/mod.ts";
import { SqlDump } from "../../../src/core/sql/dump/mod.ts";
import { StatementRunner } from "../../../src/core/sql/executor/mod.ts";
import { kinds } from "../../../src/core/sql/kinds/mod.ts";
import { parseBody } from "../../../src/core/sql/request/mod.ts";
import { plainOptions } from "../../../src/core/sql/results/mod.ts";
import { type Sqlite, SqliteCrash } from "../../../src/core/sql/sqlite/mod.ts";
import { MemorySnapshots } from "../sql/sqlite/memory-store.ts";
import { database, fixedPorts, prepare, refusal, rows, startSqlite, stepAll } from "../sql/sqlite/sqlite-fixture.ts";

const bytesOf = (name: string): Uint8Array => new Uint8Array(readFileSync(`test/fixtures/extensions/${name}`));

async function start(...names: readonly string[]): Promise<Sqlite> {
  const files = await Promise.all(names.map(async (name) => ({ name, module: await compileExtension(bytesOf(name)) })));
  return startSqlite({ loadExtensions: (services) => new ExtensionHost(services, files) });
}

describe.each(["rot13.wasm", "rot13-direct.wasm"])("the extension %s", async (name) => {
  const sqlite = await start(name);

  test("a WebAssembly extension's functions and virtual tables work on writer and reader connections", () => {
    const { writer, reader } = database(
      sqlite,
      "CREATE TABLE t(a, b AS (rot13(a))); INSERT INTO t(a) VALUES ('Hello')",
    );
    const { connection } = reader();
    for (const one of [writer, connection]) {
      expect(rows(one, "SELECT b, rot13(NULL) FROM t")).toEqual([["Uryyb", null]]);
      expect(rows(one, "SELECT rot13_describe('it''s'), rot13_describe(2.5)")).toEqual([
        ["text 'it''s' 4 0 0.000", "real '2.5' 3 2 2.500"],
      ]);
      expect(rows(one, "SELECT value FROM countdown(3)")).toEqual([[3], [2], [1]]);
      expect(refusal(one, "SELECT value FROM countdown").message).toBe("countdown() wants where to start");
    }
    connection.close();
    writer.close();
  });

  test("an extension's functions are not authorized on the connections that run short statements on the main thread", () => {
    const { store, writer } = database(sqlite, "CREATE TABLE t(a, b AS (rot13(a))); INSERT INTO t(a) VALUES ('Hello')");
    const short = sqlite.openReader(new MemorySnapshots(store), { foreignKeys: false, isShort: true });
    expect(stepAll(prepare(short, "SELECT a FROM t"))).toEqual([["Hello"]]);
    expect(stepAll(prepare(short, "SELECT b FROM t"))).toMatchObject({ code: 23 });
    short.close();
    writer.close();
  });
});

test("an extension file that can't be loaded is rejected with the reason", async () => {
  const reasonOf = (bytes: Uint8Array) => compileExtension(bytes).catch((error: Error) => error.message);
  expect(await reasonOf(bytesOf("grows.wasm"))).toBe(
    "it brings a malloc of its own. Link it with allocator.c (docs/extensions.md)",
  );
  expect(await reasonOf(new TextEncoder().encode("\x7fELF"))).toContain("native code can't be loaded");
  expect(await reasonOf(Uint8Array.of(0, 0x61, 0x73, 0x6d, 1, 0, 0, 0))).toContain("not position-independent");
});

describe("a virtual table with shadow tables", async () => {
  const sqlite = await start("keep.wasm");
  const schema = "CREATE VIRTUAL TABLE k USING keep; INSERT INTO k VALUES ('one'), ('two'); CREATE TABLE k_notes(a)";

  test("an extension's virtual table reads and writes its shadow tables, and honours a rollback", () => {
    const { writer } = database(sqlite, schema);
    expect(rows(writer, "SELECT rowid, value FROM k")).toEqual([
      [1, "one"],
      [2, "two"],
    ]);
    for (const sql of ["BEGIN", "INSERT INTO k VALUES ('three')", "ROLLBACK"]) rows(writer, sql);
    expect(rows(writer, "SELECT value FROM k")).toEqual([["one"], ["two"]]);
    expect(refusal(writer, "DELETE FROM k").message).toBe("rows can only be added, with a text of up to 100 bytes");
    writer.close();
  });

  test("clients can't modify the shadow tables of an extension's virtual table", () => {
    const { writer, store } = database(sqlite, schema);
    expect(refusal(writer, "DELETE FROM k_values").message).toBe("table k_values may not be modified");
    writer.close();
    const short = sqlite.openWriter(store, { foreignKeys: false, isShort: true });
    expect(refusal(short, "DELETE FROM k_values").code).toBe(23);
    expect(refusal(short, "INSERT INTO k VALUES ('x')").message).toBe("no such module: keep");
    short.close();
  });

  test("a dump with an extension's virtual table can be loaded with or without the extension", async () => {
    const { writer } = database(sqlite, schema);
    const dump = new SqlDump(writer, { tables: [] });
    const step = dump.next(1e6);
    dump.close();
    writer.close();
    const sql = step.type === "chunk" ? new TextDecoder().decode(step.bytes) : step.reason;
    for (const [target, found] of [
      [sqlite, [["one"], ["two"]]],
      [await startSqlite(), "no such module: keep"],
    ] as const) {
      const copy = database(target, "");
      const runner = new StatementRunner(copy.writer, fixedPorts().clock);
      const body = parseBody("text", new TextEncoder().encode(sql));
      if (!body.ok) throw new Error(body.error);
      const loaded = runner.runWrite(kinds.load.text, body.value, plainOptions, "alone", { stopReason: () => null });
      expect(loaded.type).toBe("done");
      expect(rows(copy.writer, "SELECT count(*) FROM k_values")).toEqual([[2]]);
      const query = "SELECT value FROM k";
      expect(typeof found === "string" ? refusal(copy.writer, query).message : rows(copy.writer, query)).toEqual(found);
      copy.writer.close();
    }
  });
});

describe("an extension that never returns", async () => {
  const sqlite = await start("crashes.wasm");
  test.each(["SELECT loop()", "SELECT recurse()", "SELECT count(*) FROM crashing(5)", "SELECT value FROM crashing(6)"])(
    "an extension that runs forever in `%s` can be interrupted, and the connection stays usable",
    (sql) => {
      const { writer } = database(sqlite, "");
      let checks = 0;
      writer.setInterrupt(() => ++checks > 3);
      expect(refusal(writer, sql).code).toBe(9);
      writer.setInterrupt(null);
      expect(rows(writer, "SELECT value FROM crashing(0)")).toEqual([[0], [1]]);
      writer.close();
    },
  );
});

test("an extension crash inside SQLite ends the SQLite instance, and its open transaction is never committed", async () => {
  for (const sql of ["SELECT crash_sqlite()", "SELECT 'crash' = 'crash' COLLATE crashing"]) {
    const { writer, store } = database(await start("crashes.wasm"), "CREATE TABLE t(a)");
    rows(writer, "BEGIN");
    rows(writer, "INSERT INTO t VALUES (1)");
    expect(() => rows(writer, sql)).toThrow(SqliteCrash);
    expect(() => rows(writer, "COMMIT")).toThrow(/^an extension crashed: /);
    writer.close();
    const next = (await start("crashes.wasm")).openWriter(store, { foreignKeys: false });
    expect(rows(next, "SELECT * FROM t")).toEqual([]);
  }
});

describe("a crash in an extension", async () => {
  const { writer } = database(await start("crashes.wasm"), "CREATE TABLE t(a)");
  test.each([
    "SELECT crash()",
    "SELECT value FROM crashing(1)",
    "SELECT value FROM crashing(2)",
    "SELECT value FROM crashing(3)",
    "SELECT count(*) FROM crashing(3)",
    "SELECT value FROM crashing(4)",
    "INSERT INTO t SELECT value FROM crashing(2)",
  ])("an extension that crashes in `%s` fails only that statement", (sql) => {
    expect(refusal(writer, sql).message).toMatch(/^an extension crashed: /);
    expect(rows(writer, "SELECT value FROM crashing(0)")).toEqual([[0], [1]]);
    expect(rows(writer, "SELECT count(*) FROM t")).toEqual([[0]]);
  });
});

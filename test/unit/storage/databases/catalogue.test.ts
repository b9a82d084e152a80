import { beforeEach, expect, test } from "vitest";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { decodeErrors, joinBatch, listedDatabase, listQuery } from "../../../../src/core/sql/request/mod.ts";
import { vacuumRefusal } from "../../../../src/core/storage/databases/mod.ts";
import { ownSqlite, sqlite } from "../writer/group-fixture.ts";
import { ask, DatabasesEngine, fill } from "./databases-fixture.ts";

const instance = await sqlite();
let engine: DatabasesEngine;
beforeEach(() => {
  engine = new DatabasesEngine(instance);
  return () => engine.close();
});

const letters = (database: string): unknown =>
  engine.values(database, "SELECT substr(v, 1, 1), count(*) FROM t GROUP BY 1");
const copy = (from: string, name: string): string => engine.command({ type: "create", name, from });
const drop = (name: string): string => engine.command({ type: "drop", name });

function filled(name: string, rows: number): void {
  engine.create(name);
  engine.in(name, "CREATE TABLE t(v)", fill(rows));
}

test("requests for a missing named database get 404 and duplicate names get 409, and neither writes a log entry", () => {
  expect(engine.in("a", "CREATE TABLE t(v)")).toBe("404 no such database: a");
  expect([drop("a"), copy("a", "b")]).toEqual(["404 no such database: a", "404 no such database: a"]);
  expect(engine.command({ type: "sweep" })).toBe(`{"needsSweep":false}`);
  expect(engine.storage.entries).toBe(0);
  engine.create("a", "b");
  expect(copy("b", "a")).toBe("409 database a exists");
  expect(engine.command({ type: "change", name: "b", newName: "a" })).toBe("409 database a exists");
  expect(engine.storage.entries).toBe(1);
});

test("named databases are stored in sqlite_databases and sqlite_pages in the format that every release reads", () => {
  engine.command({ type: "create", name: "a", limits: { bytesMax: 1_000_000 } });
  engine.in("a", "CREATE TABLE t(v)", "INSERT INTO t VALUES('hi')");
  const settings = expect.stringMatching(/^\{"bytesMax":1000000,"identity":\d+\}$/);
  expect(engine.values(undefined, "SELECT * FROM sqlite_databases")).toEqual([[1, "a", null, settings]]);
  expect(engine.values(undefined, "SELECT id, hex(data) FROM sqlite_pages WHERE id > (1 << 28) + 1")).toEqual([
    [2 ** 28 + 2, "000A0FCA0D000000010FCA000FCA040102116869"],
  ]);
});

test("a database of an early release gets a lasting identity with its first token for a guest", () => {
  engine.create("a");
  engine.connection.run("UPDATE sqlite_databases SET settings = NULL");
  const settingsAfter = (name: string, perms: string): unknown => {
    const token = { name, hash: name.repeat(64), db: "a", perms, expires: null, subject: null, seal: "0".repeat(64) };
    expect(engine.command({ type: "add-token", token })).toContain("hasNewToken");
    return engine.values(undefined, "SELECT settings FROM sqlite_databases");
  };
  expect(settingsAfter("1", "query")).toEqual([[null]]);
  const identified = settingsAfter("2", "replicate");
  expect(identified).toEqual([[expect.stringMatching(/^\{"identity":-\d+\}$/)]]);
  expect(settingsAfter("3", "replicate")).toEqual(identified);
});

test("a full page of a named database occupies only one page of the default database", () => {
  engine.create("a");
  engine.in("a", "CREATE TABLE t(v)", "INSERT INTO t VALUES(randomblob(4000000))");
  expect(engine.storage.pageCount).toBeLessThan(engine.count("sqlite_pages") * 1.02);
});

test("named databases work with IDs above 33,554,432", () => {
  engine.create("first");
  engine.connection.run(`INSERT INTO sqlite_databases(id) VALUES(${2 ** 34})`);
  filled("a", 20);
  copy("a", "b");
  engine.in("b", "UPDATE t SET v = 'y' WHERE rowid < 6");
  drop("a");
  engine.sweepAll();
  expect(letters("b")).toEqual([
    ["x", 15],
    ["y", 5],
  ]);
  expect(engine.count(`sqlite_pages WHERE id > ${2n ** 62n}`)).toBeGreaterThan(5);
});

test("copies of a template database share its pages copy-on-write instead of duplicating them", () => {
  filled("template", 400);
  const before = engine.count("sqlite_pages");
  for (let at = 0; at < 100; at++) copy("template", `copy${at}`);
  expect(engine.count("sqlite_pages")).toBe(before + 101);
  expect(engine.count("sqlite_databases WHERE base = 1")).toBe(101);
  engine.in("copy7", "DELETE FROM t");
  expect([letters("copy7"), letters("copy8")]).toEqual([[], [["x", 400]]]);
});

test("a third-generation copy of a database keeps its content when its ancestors are dropped, and their other pages are freed", () => {
  filled("a", 3000);
  for (const [from, name] of ["ab", "bc", "cd"] as const) {
    copy(from ?? "", name ?? "");
    engine.in(name ?? "", fill(1500, name));
  }
  const expected = letters("d");
  for (const name of ["b", "c", "a"]) {
    drop(name);
    // Any sweep may be the last before the power fails.
    do {
      engine.writer.close();
      expect(letters("d")).toEqual(expected);
    } while (engine.command({ type: "sweep" }).includes(`"needsSweep":true`));
  }
  expect(engine.values("d", "PRAGMA integrity_check")).toEqual([["ok"]]);
  expect(engine.values("d", "PRAGMA page_count")).toEqual([[engine.count("sqlite_pages")]]);
  expect(engine.count("sqlite_databases")).toBe(1);
});

test("a large dropped database is freed over several cleanup passes, but its name can be reused at once", () => {
  filled("a", 5000);
  expect(drop("a")).toContain(`"needsSweep":true`);
  filled("a", 3);
  expect(engine.sweepAll()).toBeGreaterThan(3);
  expect([letters("a"), engine.count("sqlite_pages")]).toEqual([[["x", 3]], 2]);
});

test("creating, filling and dropping a named database in a loop doesn't keep growing the file, even without cleanup passes", () => {
  const sizes = Array.from({ length: 8 }, () => {
    filled("a", 4000);
    drop("a");
    return engine.storage.pageCount;
  });
  expect(sizes.at(-1)).toBeLessThan(2.1 * (sizes[0] ?? 0));
});

test("a named database that is copied after every change eventually stops depending on a chain of copy-on-write layers", () => {
  filled("a", 1200);
  for (let day = 0; day < 32; day++) {
    engine.in("a", fill(1, "y"));
    copy("a", `day${day}`);
  }
  engine.sweepAll();
  expect(engine.count("sqlite_databases WHERE name = 'a' AND base IS NULL")).toBe(1);
  expect(letters("a")).toEqual([
    ["x", 1200],
    ["y", 32],
  ]);
  expect(letters("day9")).toEqual([
    ["x", 1200],
    ["y", 10],
  ]);
});

test("a dropped database's pages are freed on a full disk, even if merging another database's layers lacks space", () => {
  filled("old", 2000);
  filled("a", 400);
  for (let day = 0; day < 32; day++) {
    engine.in("a", fill(1));
    copy("a", `day${day}`);
  }
  engine.storage.pageCountMax = engine.storage.pageCount;
  expect(engine.command({ type: "sweep" })).toContain("can't grow");
  expect(drop("old")).toContain(`"needsSweep":true`);
  const frees = [1, 2, 3].map(() => engine.command({ type: "sweep", onlyFrees: true }));
  expect([frees.at(-1), engine.count("sqlite_pages WHERE id < 2 << 28")]).toEqual([`{"needsSweep":false}`, 0]);
  engine.sweepAll();
  expect([engine.count("sqlite_sweeps WHERE id > 0"), letters("a")]).toEqual([0, [["x", 432]]]);
});

test("shrinking and regrowing a copy of a named database does not affect the original", () => {
  filled("a", 200);
  copy("a", "b");
  engine.in("b", "DELETE FROM t", "VACUUM");
  expect(engine.values("b", "PRAGMA page_count")).toEqual([[2]]);
  engine.in("b", fill(300, "y"));
  expect([letters("a"), letters("b")]).toEqual([[["x", 200]], [["y", 300]]]);
});

test("two named databases with the same schema version and first page each use their own schema", () => {
  engine.create("a", "b");
  for (const name of ["a", "b"]) engine.in(name, `CREATE TABLE t(n, /* ${"long".repeat(3000)} */ v DEFAULT '${name}')`);
  engine.run(ask("a", "INSERT INTO t(n) VALUES(1)"), ask("b", "INSERT INTO t(n) VALUES(1)"));
  expect([letters("a"), letters("b")]).toEqual([[["a", 1]], [["b", 1]]]);
});

test("FTS5 settings of one named database don't leak into a table of the same name in another", () => {
  engine.create("a", "b");
  for (const [name, weight] of [
    ["a", 1],
    ["b", 0],
  ] as const) {
    const rank = `INSERT INTO f(f, rank) VALUES('rank', 'bm25(${weight})')`;
    engine.in(name, "CREATE VIRTUAL TABLE f USING fts5(v)", "INSERT INTO f VALUES('word')", rank);
  }
  const ranks = ["a", "b"].map((name) => engine.values(name, "SELECT rank < 0 FROM f('word')"));
  expect(ranks).toEqual([[[1]], [[0]]]);
});

test("a query is planned with the statistics of its own database", () => {
  engine.create("a", "b");
  for (const [name, values] of [
    ["a", "rowid, 0"],
    ["b", "0, rowid"],
  ] as const) {
    engine.in(name, "CREATE TABLE t(v, x, y)", "CREATE INDEX x ON t(x)", "CREATE INDEX y ON t(y)", fill(50));
    engine.in(name, `UPDATE t SET (x, y) = (${values})`, "ANALYZE");
  }
  const plans = ["a", "b"].map((name) => engine.in(name, "EXPLAIN QUERY PLAN SELECT v FROM t WHERE x = 1 AND y = 1"));
  expect(plans).toEqual([expect.stringContaining("INDEX x"), expect.stringContaining("INDEX y")]);
});

test("copying a named database does not trigger ON UPDATE CASCADE on a foreign key to sqlite_databases", () => {
  engine.close();
  engine = new DatabasesEngine(instance, true);
  filled("a", 2);
  const table = "CREATE TABLE customers(db REFERENCES sqlite_databases(name) ON UPDATE CASCADE)";
  engine.run({ sql: [table, "INSERT INTO customers VALUES('a')"] });
  copy("a", "b");
  expect(engine.values(undefined, "SELECT db FROM customers")).toEqual([["a"]]);
});

test("last_insert_rowid(), changes() and total_changes() don't leak between databases", () => {
  filled("a", 5);
  engine.create("b");
  engine.run({ sql: ["CREATE TABLE t(v)", "INSERT INTO t(rowid) VALUES(77)"] }, ask("a", fill(9)));
  const counters = "SELECT nullif(last_insert_rowid(), 0), changes(), total_changes()";
  expect([engine.values(undefined, counters), engine.values("b", counters)]).toEqual([[[77, 1, 1]], [[null, 0, 0]]]);
});

test("SQL in the default database can't modify the tables that store named databases, and VACUUM preserves them", () => {
  filled("a", 5);
  engine.run({ sql: ["CREATE TABLE t(v)", "CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM sqlite_pages; END"] });
  for (const sql of ["UPDATE SQLITE_DATABASES SET name = 'b'", "INSERT INTO t VALUES(1)", "DROP TABLE sqlite_pages"])
    expect(engine.values(undefined, sql)).toMatch(/may not be (modified|dropped)/);
  expect(engine.values(undefined, "VACUUM")).toEqual([]);
  expect(letters("a")).toEqual([["x", 5]]);
});

test("VACUUM is refused if the used pages exceed 1 GiB, whatever the size of the file", () => {
  filled("a", 5);
  const size = { pageCount: 2 ** 18 + 10, pageSize: 4096 };
  expect(vacuumRefusal(engine.connection, size)).toContain("refused beyond 1 GiB");
  engine.run({ sql: ["CREATE TABLE t(v)", fill(100), "DROP TABLE t"] });
  expect(vacuumRefusal(engine.connection, size)).toBeNull();
});

test.for([
  "UPDATE sqlite_pages SET data = x'ffff0000' WHERE id = (1 << 28) + 2",
  "UPDATE sqlite_pages SET data = zeroblob(9000) WHERE id = (1 << 28) + 1",
  "DELETE FROM sqlite_pages WHERE id = (1 << 28) + 1",
])("a corrupt named database fails only its own requests, and can be dropped: %s", async (damage) => {
  await mayCrash(1);
  filled("a", 2);
  filled("b", 2);
  engine.connection.run(damage);
  engine.command({ type: "sweep" });
  const [before, damaged, after] = engine.run(ask("b", fill(1)), ask("a", fill(1)), ask("b", fill(1)));
  expect(damaged).toContain("a named database can't be used");
  expect(`${before}${after}`).not.toContain("error");
  expect(letters("b")).toEqual([["x", 4]]);
  expect(drop("a")).toContain(`"needsSweep":false`);
});

/** Creates an engine that can survive this many crashes of SQLite. */
async function mayCrash(times: number): Promise<void> {
  engine.close();
  engine = new DatabasesEngine(await ownSqlite());
  while (engine.spares.length < times) engine.spares.push(await ownSqlite());
}

const damageFirstPage = (name: string): void => {
  const id = `(SELECT id << 28 FROM sqlite_databases WHERE name = '${name}') + 1`;
  engine.connection.run(`UPDATE sqlite_pages SET data = x'00' WHERE id = ${id}`);
  // A catalog command puts that change into a log entry.
  engine.command({ type: "change", name });
};

test("a corrupt page 1 in a named database doesn't stop the cleanup from freeing dropped databases", async () => {
  await mayCrash(0);
  filled("a", 2);
  copy("a", "b");
  for (let day = 0; day < 32; day++) {
    engine.in("a", fill(1));
    copy("a", `day${day}`);
  }
  for (const name of ["a", "day0"]) damageFirstPage(name);
  engine.sweepAll();
  for (const name of [...Array.from({ length: 31 }, (_, day) => `day${day + 1}`), "a", "b", "day0"]) drop(name);
  engine.sweepAll();
  expect(engine.count("sqlite_pages")).toBe(0);
});

test("queued writes to a corrupt named database fail and are not retried", async () => {
  await mayCrash(2);
  filled("a", 2);
  damageFirstPage("a");
  const body = joinBatch([1, 2].map((rows) => new TextEncoder().encode(JSON.stringify([fill(rows)]))));
  const [result] = engine.runRequests([{ ...engine.request(ask("a")), kind: kinds.execute.batch, body }]);
  const faults = result?.type === "json" && result.failure === null ? decodeErrors(result.body) : null;
  expect([...(faults ?? [])]).toEqual([[expect.stringContaining("page 1 is damaged"), [0, 1]]]);
});

test("a named database with a corrupt catalog row can still be listed, queried and dropped", () => {
  filled("a", 2);
  engine.connection.run("UPDATE sqlite_databases SET base = id, settings = '['");
  const listed = engine.values(undefined, listQuery({ name: "a" })) as unknown[][];
  expect(listed.map(listedDatabase)).toEqual([{ name: "a", bytes: 8192, limits: {}, userVersion: 0 }]);
  expect(letters("a")).toEqual([["x", 2]]);
  expect([drop("a"), engine.count("sqlite_pages")]).toEqual([expect.stringContaining(`"vacated":"a"`), 0]);
});

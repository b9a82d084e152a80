import { beforeEach, expect, test } from "vitest";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { decodeErrors, joinBatch, notBegun } from "../../../../src/core/sql/request/mod.ts";
import { sqlite } from "../writer/group-fixture.ts";
import { ask, DatabasesEngine, fill } from "./databases-fixture.ts";

const instance = await sqlite();
const names = ["a", "b", "c"];
let engine: DatabasesEngine;
beforeEach(() => {
  engine = new DatabasesEngine(instance);
  engine.create(...names);
  for (const name of names) engine.in(name, "CREATE TABLE t(v UNIQUE)");
  return () => engine.close();
});

const counts = (): unknown[] => names.flatMap((name) => engine.values(name, "SELECT count(*) FROM t")).flat();
const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const attachBoth = ["ATTACH 'b' AS b", "ATTACH c AS c"];
const everywhere = ["main", "b", "c"].map((name) => `INSERT INTO ${name}.t VALUES(1)`);

test("a group commit of writes to several named databases produces one log entry", () => {
  const before = engine.storage.entries;
  engine.run(...[...names, ...names].map((name, at) => ask(name, `INSERT INTO t VALUES(${at})`)));
  expect([engine.storage.entries - before, counts()]).toEqual([1, [2, 2, 2]]);
});

test("a transaction across attached databases commits atomically, and they are detached afterwards", () => {
  expect(engine.in("a", ...attachBoth, "BEGIN", ...everywhere, "COMMIT")).not.toContain("error");
  expect(counts()).toEqual([1, 1, 1]);
  expect(engine.values("a", "SELECT * FROM b.t")).toBe("no such table: b.t");
});

test("a transaction across attached databases rolls back in all of them if a statement or the COMMIT fails", () => {
  const inTransaction = (...sql: string[]): string =>
    engine.run({ sql: [...attachBoth, ...everywhere, ...sql], options: { database: "a", transaction: true } }).join();
  expect(inTransaction("INSERT INTO c.t VALUES(1)")).toContain("UNIQUE constraint failed");
  engine.command({ type: "change", name: "c", limits: { bytesMax: 20_000 } });
  expect(inTransaction("INSERT INTO c.t VALUES(zeroblob(50000))")).toContain("database or disk is full");
  expect(counts()).toEqual([0, 0, 0]);
});

test.for([
  ["ATTACH 'nobody' AS x", "no such database: nobody"],
  ["ATTACH 'a' AS x", "database a is the main one"],
  ["ATTACH 'b' AS x; ATTACH 'b' AS y", "database b is already attached"],
  ["ATTACH ':memory:' AS x", "needs the name of a database"],
  ["ATTACH '' AS x", "needs the name of a database"],
  ["ATTACH 'b' || '' AS x", "needs the name of a database"],
  ["VACUUM INTO 'b'", "VACUUM INTO is not supported"],
  ["CREATE TEMP TABLE x(v)", "temporary objects are not supported"],
] as const)("a named database rejects %s", ([sql, reason]) => {
  expect(engine.run({ sql: [sql], options: { database: "a" } }).join()).toContain(reason);
});

test("a user confined to one database can't ATTACH another, even after an unconfined user ran the same statement", () => {
  expect(engine.in("a", "ATTACH 'b' AS b", "DETACH b", "ATTACH 'b' AS b")).not.toContain("error");
  const [answer] = engine.run({ sql: ["ATTACH 'b' AS b"], options: { database: "a", isConfined: true } });
  expect(answer).toContain("this user may reach one database only");
});

test("a write that exceeds a named database's size limit fails without affecting the rest of its group commit", () => {
  engine.command({ type: "change", name: "b", limits: { bytesMax: 100_000 } });
  const answers = engine.run(ask("a", fill(1)), ask("b", fill(2)), ask("b", fill(200, "y")), ask("c", fill(200)));
  expect(answers.map((answer) => answer.includes("database or disk is full"))).toEqual([false, false, true, false]);
  engine.command({ type: "change", name: "c", limits: { bytesMax: 1 } });
  engine.in("c", "DELETE FROM t WHERE rowid > 10", "VACUUM");
  expect(counts()).toEqual([1, 2, 10]);
  engine.command({ type: "change", name: "b", limits: { bytesMax: null } });
  expect(engine.in("b", fill(200, "y"))).not.toContain("error");
});

test("a request that exceeds its named database's timeout fails without affecting the rest of its group commit", () => {
  engine.command(...names.map((name) => ({ type: "change", name, limits: { timeoutMs: 0.2 } }) as const));
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) INSERT INTO t SELECT i FROM n";
  const answers = engine.run(ask("a", fill(1)), ask("b", endless), ask("c", fill(1)));
  expect(answers[1]).toMatch(/timeout|deadline exceeded/);
  expect(counts()).toEqual([1, 0, 1]);
});

test("a named database's timeout applies to each queued write, and the rest of a slow batch is deferred to the next", () => {
  engine.command({ type: "change", name: "a", limits: { timeoutMs: 0.05 } });
  const writes = Array.from({ length: 100 }, (_, at) => encode(`["INSERT INTO t VALUES(${at})"]`));
  const request = { ...engine.request({ sql: [], options: { database: "a" } }), body: joinBatch(writes) };
  const [result] = engine.runRequests([{ ...request, kind: kinds.execute.batch }]);
  const faults = result?.type === "json" ? decodeErrors(result.body) : null;
  expect([...(faults?.keys() ?? [])]).toEqual([notBegun]);
  expect(counts()).toEqual([faults?.get(notBegun)?.[0], 0, 0]);
});

test("a SQL error can't imitate the marker for a queued write that never started, which would make it run twice", () => {
  engine.in(
    "a",
    `CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT RAISE(FAIL, CAST(x'${encode(notBegun).toHex()}' AS TEXT)); END`,
  );
  const request = engine.request({ sql: [], options: { database: "a" } });
  const [result] = engine.runRequests([
    { ...request, kind: kinds.execute.batch, body: joinBatch([encode('["INSERT INTO t VALUES(1)"]')]) },
  ]);
  const faults = result?.type === "json" ? decodeErrors(result.body) : null;
  expect([faults?.size, faults?.has(notBegun), counts()]).toEqual([1, false, [1, 0, 0]]);
});

test("a write that the log rejects for lack of space doesn't fail writes to other databases in its group commit", () => {
  engine.storage.pageCountMax = engine.storage.pageCount;
  const insert = "INSERT INTO t VALUES(1)";
  const answers = engine.run(ask("a", insert), ask("b", fill(100)), ask("c", insert));
  expect([answers.map((answer) => answer.includes("can't grow")), counts()]).toEqual([
    [false, true, false],
    [1, 0, 1],
  ]);
});

test("a full disk rolls back a group commit's data and schema changes in every named database", () => {
  engine.storage.refusal = "the disk is full";
  engine.run(ask("a", fill(1)), ask("b", "CREATE TABLE u(v)", fill(1)));
  engine.storage.refusal = null;
  expect([counts(), engine.values("b", "SELECT * FROM u")]).toEqual([[0, 0, 0], "no such table: u"]);
});

test("no PRAGMA set in one named database changes the PRAGMA values seen in another", () => {
  // The version of the data counts the connection's transactions.
  const pragmas = engine.connection.firstColumn("PRAGMA pragma_list").filter((name) => name !== "data_version");
  const read = (pragma: string): string => engine.in("b", `PRAGMA ${pragma}`);
  const leaks = pragmas
    .flatMap((name) => [name, `temp.${name}`])
    .filter((pragma) => {
      const others = [pragma, "cache_size"];
      const before = JSON.stringify(others.map(read));
      return [1, 4242].some((value) => {
        engine.in("a", `PRAGMA ${pragma}=${value}`);
        return JSON.stringify(others.map(read)) !== before;
      });
    });
  expect(leaks).toEqual([]);
});

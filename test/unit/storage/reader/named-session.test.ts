import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { RowDecoder } from "../../../../src/core/storage/rows/mod.ts";
import { fill } from "../databases/databases-fixture.ts";
import { SmallNode } from "../workers/small-node.ts";
import { resultText } from "../writer/group-fixture.ts";
import { SessionClient } from "./session-client.ts";

const node = await SmallNode.startInMemory(16 * 1024 * 1024);
const reader = await node.reader();
afterAll(() => node.stop());

const table = "CREATE TABLE t(id INTEGER PRIMARY KEY, v, n DEFAULT 100)";
const session = (database: string, isConfined = false) => new SessionClient(node, reader, { database, isConfined });
const failed = /"message"/;

/** Returns the rows of the last statement, or its error. */
async function run(database: string, ...sql: string[]): Promise<unknown> {
  const [result] = await node.execute({ endpoint: "request", sql, options: { database } });
  const last = JSON.parse(result === undefined ? "" : resultText(result)).results.at(-1);
  return last.error ?? last.values ?? [];
}

async function create(name: string, rows = 20): Promise<void> {
  await node.command({ type: "create", name });
  await run(name, table, fill(rows));
}

test("a transaction in a named database is unaffected by concurrent writes elsewhere, copies, drops and renames", async () => {
  const statement = fc.oneof(
    fc.integer({ min: 1, max: 60 }).map((rows) => fill(rows)),
    fc.nat(80).map((id) => `DELETE FROM t WHERE id % 80 > ${id}`),
    fc.nat(80).map((id) => `UPDATE t SET n = n + 1 WHERE id < ${id}`),
    fc.constantFrom(
      "CREATE INDEX IF NOT EXISTS i ON t(n)",
      "DROP INDEX IF EXISTS i",
      "SELECT count(*) FROM t",
      "INSERT INTO words SELECT 'word' || id FROM t",
      "SAVEPOINT s",
      "ROLLBACK TO s",
      "INSERT INTO t(id) VALUES(900), (1)",
    ),
  );
  const around = [
    () => run("neighbour", fill(20), "DELETE FROM t WHERE id % 2"),
    () => node.execute({ sql: ["CREATE TABLE IF NOT EXISTS t(v)", fill(20)] }),
    () => node.command({ type: "drop", name: "copy" }, { type: "create", name: "copy", from: "own" }),
    () => node.command({ type: "drop", name: "copy" }, { type: "sweep" }),
    () => node.command({ type: "change", name: "own", newName: "x" }, { type: "change", name: "x", newName: "own" }),
  ];
  const content =
    "SELECT (SELECT group_concat(id || ':' || n) FROM t), (SELECT count(*) FROM words('word*')), (SELECT * FROM pragma_integrity_check)";
  for (const name of ["own", "twin", "neighbour"]) await create(name);
  for (const name of ["own", "twin"]) await run(name, "CREATE VIRTUAL TABLE words USING fts5(w)");
  const steps = fc.array(fc.tuple(statement, fc.constantFrom(...around)), { minLength: 1, maxLength: 6 });
  await fc.assert(
    fc.property(fc.constantFrom("", "IMMEDIATE", "CONCURRENT"), steps, async (mode, drawn) => {
      const client = session("own");
      await client.send(`BEGIN ${mode}`);
      const succeeded: string[] = [];
      for (const [sql, happen] of drawn) {
        client.meanwhile = happen;
        const reply = await client.send(sql);
        expect(reply).not.toContain("locked");
        if (!failed.test(reply)) succeeded.push(sql);
        await happen();
      }
      expect(await client.send("COMMIT")).not.toMatch(failed);
      await client.end();
      await node.checkpoint([reader]);
      await run("twin", "BEGIN", ...succeeded, "COMMIT");
      expect(await run("own", content)).toEqual(await run("twin", content));
    }),
    { numRuns: Number(process.env.QUOLITE_PROPERTY_RUNS ?? "12") },
  );
  expect(await run("own", "PRAGMA integrity_check")).toEqual([["ok"]]);
});

test("COMMIT fails and writes nothing if a page that the transaction read has changed, even in an attached database", async () => {
  await create("seller");
  await create("ledger");
  for (const changed of ["seller", "ledger"]) {
    const client = session("seller");
    await client.send(
      "BEGIN CONCURRENT",
      "ATTACH 'ledger' AS l",
      "SELECT sum(n) FROM main.t",
      "SELECT sum(n) FROM l.t",
    );
    await client.send("UPDATE main.t SET n = 0 WHERE id = 1", "UPDATE l.t SET n = 0 WHERE id = 1");
    await run(changed, "UPDATE t SET n = n + 1 WHERE id = 20");
    expect(await client.send("COMMIT")).toContain("what this transaction has read was changed");
    await client.end();
    for (const name of ["seller", "ledger"]) expect(await run(name, "SELECT n FROM t WHERE id = 1")).toEqual([[100]]);
  }
});

test("concurrent transactions on different pages of a named database both commit, even if it has grown meanwhile", async () => {
  await create("spread");
  await run("spread", "CREATE TABLE log(v)");
  const [one, other] = [session("spread"), session("spread")];
  await one.send("BEGIN CONCURRENT", "UPDATE t SET n = 101 WHERE id = 1");
  await other.send("BEGIN CONCURRENT", "UPDATE t SET n = 102 WHERE id = 10");
  await run("spread", "INSERT INTO log VALUES(zeroblob(20000))");
  expect((await one.send("COMMIT")) + (await other.send("COMMIT"))).not.toMatch(failed);
  await one.end();
  await other.end();
  expect(await run("spread", "SELECT sum(n), (SELECT * FROM pragma_integrity_check) FROM t")).toEqual([[2003, "ok"]]);
});

test("a large transaction across named databases commits and leaves no spill files behind", async () => {
  await create("large");
  await create("larger");
  const client = session("large");
  await client.send(
    "BEGIN",
    "ATTACH 'larger' AS l",
    "INSERT INTO t(v) VALUES(randomblob(9000000))",
    "INSERT INTO l.t(v) SELECT v FROM main.t",
  );
  expect(await client.send("COMMIT")).not.toMatch(failed);
  await client.end();
  expect(node.files.list(node.dir).filter((name) => name.startsWith("transaction"))).toEqual([]);
  const state = "SELECT count(*), (SELECT * FROM pragma_quick_check) FROM t";
  expect([await run("large", state), await run("larger", state)]).toEqual([[[21, "ok"]], [[41, "ok"]]]);
});

test("a session with temporary tables fails once another database takes over its database's name", async () => {
  await node.command({ type: "create", name: "before" }, { type: "create", name: "after" });
  await run("before", "CREATE TABLE t(old)", "INSERT INTO t VALUES(1)");
  await run("after", "CREATE TABLE t(new)", "INSERT INTO t VALUES(2)");
  const client = session("before");
  expect(await client.send("CREATE TEMP TABLE kept(a)", "SELECT * FROM t")).toContain('"name":"old"');
  await node.command({ type: "drop", name: "before" }, { type: "change", name: "after", newName: "before" });
  expect(await client.send("SELECT * FROM t")).toContain("database before was dropped or replaced");
  await client.end();
});

test("a user confined to one database can't ATTACH another inside a transaction", async () => {
  await create("bound");
  await create("secret");
  const client = session("bound", true);
  expect(await client.send("BEGIN", "ATTACH 'secret' AS s")).toContain("this user may reach one database only");
  await client.end();
});

test("change capture records each row change's database, even if it is enabled in the middle of the transaction", async () => {
  await create("here", 1);
  await create("there", 1);
  const client = session("here");
  await client.send("BEGIN IMMEDIATE", "UPDATE t SET n = 1", "ATTACH 'there' AS more");
  await node.capture(true);
  await client.send("SAVEPOINT s", "DELETE FROM more.t", "ROLLBACK TO s", "CREATE TABLE more.u AS SELECT 1 AS a");
  expect(await client.send("DELETE FROM t", "COMMIT")).not.toMatch(failed);
  await client.end();
  const recorded = node.rows[0]?.changes;
  const changes = new RowDecoder(recorded instanceof Uint8Array ? recorded : new Uint8Array(0));
  const found: string[] = [];
  for (let change = changes.next(); change !== null; change = changes.next())
    found.push(`${changes.database} ${change.type}`);
  expect(found).toEqual(["here update", "there sql", "there insert", "here delete"]);
  await node.capture(false);
});

test("a transaction fails to commit if its database was dropped and recreated with identical content", async () => {
  await node.command({ type: "create", name: "pattern" });
  await run("pattern", "CREATE TABLE t(v)");
  await node.command({ type: "create", name: "reused", from: "pattern" });
  const client = session("reused");
  await client.send("BEGIN IMMEDIATE", "INSERT INTO t VALUES('of the former customer')");
  await node.command({ type: "drop", name: "reused" }, { type: "create", name: "reused", from: "pattern" });
  expect(await client.send("COMMIT")).toContain("SQLITE_BUSY");
  expect(await run("reused", "SELECT count(*) FROM t")).toEqual([[0]]);
  await client.end();
});

test("the temporary tables of all of a database's sessions together count against its bytes_max", async () => {
  await node.command({ type: "create", name: "limited", limits: { bytesMax: 30_000_000 } });
  const blobs = (megabytes: number): string =>
    `CREATE TEMP TABLE z AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${megabytes}) SELECT zeroblob(1000000) FROM n`;
  const [first, second] = [session("limited"), session("limited")];
  expect(await first.send(blobs(31))).toMatch("database or disk is full");
  await first.end();
  const third = session("limited");
  expect(await third.send(blobs(29))).not.toMatch(failed);
  expect(await second.send(blobs(29))).toMatch("database or disk is full");
  await Promise.all([second.end(), third.end()]);
});

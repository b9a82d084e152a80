import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import type { LogIndex } from "../../../../src/core/base/mod.ts";
import { makeImage } from "../background/image-fixture.ts";
import { SmallNode } from "../workers/small-node.ts";
import { resultText, sqlite } from "../writer/group-fixture.ts";
import { SessionClient } from "./session-client.ts";

const node = await SmallNode.startInMemory(16 * 1024 * 1024);
const reader = await node.reader();
afterAll(() => node.stop());

class Client extends SessionClient {
  constructor(at = reader) {
    super(node, at);
  }
}

const write = async (...sql: readonly string[]): Promise<string> => {
  const [result] = await node.execute({ sql });
  return result === undefined ? "" : resultText(result);
};
const read = async (sql: string): Promise<string> => {
  const [result] = await node.read(reader, [node.request({ endpoint: "query", sql: [sql] })]);
  return result === undefined ? "" : resultText(result);
};

/** Creates a table whose rows have a page each. */
async function createTable(name: string, rows: number): Promise<void> {
  await write(
    `CREATE TABLE ${name}(id INTEGER PRIMARY KEY, n, filling)`,
    `INSERT INTO ${name} SELECT value, 100, zeroblob(3000) FROM json_each((SELECT json_group_array(value) FROM
       (WITH RECURSIVE r(value) AS (SELECT 1 UNION ALL SELECT value + 1 FROM r WHERE value < ${rows}) SELECT * FROM r)))`,
  );
}

test("an interactive transaction's changes are invisible until COMMIT, and then visible to readers and the writer", async () => {
  await createTable("a", 3);
  const client = new Client();
  await client.send("BEGIN", "UPDATE a SET n = random() WHERE id = 1", "CREATE TABLE made(x)");
  expect(await read("SELECT count(*) FROM sqlite_schema WHERE name = 'made'")).toContain("[[0]]");
  const [, seen = "?"] = /"value":"(-?\d+)"/.exec(await client.send("SELECT n FROM a WHERE id = 1")) ?? [];
  expect(await client.send("COMMIT")).toContain('"step_errors":[null]');
  expect(await read("SELECT CAST(n AS TEXT) FROM a WHERE id = 1")).toContain(seen);
  expect(await write("INSERT INTO made SELECT count(*) FROM a WHERE n = 100")).toContain('"rows_affected":1');
  expect(await read("SELECT x FROM made")).toContain("[[2]]");
  await client.end();
});

test("a session's temporary tables persist across transactions without blocking checkpoints", async () => {
  await write("CREATE TABLE seen(x)", "INSERT INTO seen VALUES (1)");
  const client = new Client();
  await client.send("CREATE TEMP TABLE mine AS SELECT x FROM seen");
  const both = "SELECT count(*) || ' ' || (SELECT count(*) FROM mine) FROM seen";
  for (const [at, next] of ["INSERT INTO seen VALUES (2)", "CREATE TABLE copied(x)"].entries()) {
    expect(client.isResting).toBe(true);
    await write(next, "INSERT INTO seen VALUES (3)");
    await node.checkpoint([reader]);
    expect(await client.send(both)).toContain(`"${[3, 4][at]} ${at + 1}"`);
    expect(await client.send("INSERT INTO seen SELECT 5 FROM mine LIMIT 0", "INSERT INTO mine VALUES (1)")).toContain(
      '"step_errors":[null,null]',
    );
  }
  await client.send("INSERT INTO copied SELECT x FROM mine", "INSERT INTO copied VALUES (8)");
  expect(await read("SELECT count(*) FROM copied")).toContain("[[4]]");
  expect(await client.send("BEGIN CONCURRENT", "INSERT INTO copied VALUES (9)")).toContain('"baton":"next"');
  await write("INSERT INTO seen VALUES (7)");
  expect(await client.send("COMMIT")).toContain('"step_errors":[null]');
  expect(await client.send("DROP TABLE mine")).toContain('"baton":"0.');
  expect(client.isResting).toBe(false);
  await client.end();
});

/** Changes rows in several transactions at a time. Returns whether each could commit. The PRAGMA rules out a replay. */
async function changeTogether(ids: readonly number[], meanwhile: () => Promise<unknown>): Promise<readonly boolean[]> {
  const clients = ids.map(() => new Client());
  for (const [at, client] of clients.entries())
    await client.send(
      "BEGIN CONCURRENT",
      "PRAGMA defer_foreign_keys=1",
      `UPDATE b SET n = n - 1 WHERE id = ${ids[at]}`,
    );
  await meanwhile();
  const committed: boolean[] = [];
  for (const client of clients) {
    const answer = await client.send("COMMIT");
    expect(answer).toMatch(/"step_errors":\[null\]|"extended_code":"SQLITE_BUSY_SNAPSHOT"/);
    committed.push(answer.includes('"step_errors":[null]'));
    expect(client.hasLock).toBe(false);
    await client.end();
  }
  return committed;
}

test("a concurrent transaction that can't be replayed at COMMIT succeeds only if the pages that it read are unchanged", async () => {
  await createTable("b", 20);
  await createTable("c", 5);
  const grow = (): Promise<string> => write("INSERT INTO c(n, filling) VALUES (1, zeroblob(100000))");
  expect(await changeTogether([5, 15, 5], grow)).toEqual([true, true, false]);
  expect(await read("SELECT id, n FROM b WHERE n < 100")).toContain("[[5,99],[15,99]]");
  expect(await read("PRAGMA integrity_check")).toContain('[["ok"]]');
  // They have all read the schema.
  expect(await changeTogether([5, 15], () => write("CREATE TABLE other(x)"))).toEqual([false, false]);
});

test("the changes of a transaction whose COMMIT was rejected are invisible to the session's later statements", async () => {
  const client = new Client();
  await client.send("BEGIN CONCURRENT", "SELECT n FROM b WHERE id = 1", "UPDATE b SET n = 1 WHERE id = 1");
  await write("UPDATE b SET n = 2 WHERE id = 1");
  expect(await client.send("COMMIT", "SELECT n FROM b WHERE id = 1")).toContain('"value":"2"');
  client.end();
});

test("COMMIT fails with SQLITE_BUSY_SNAPSHOT after a database load, and the session then sees the new database", async () => {
  const [before, client] = [await node.backup(reader, {}), new Client()];
  if (typeof before === "string") throw new Error(before);
  await client.send("BEGIN CONCURRENT", "UPDATE b SET n = 1 WHERE id = 1");
  expect(await node.load(makeImage(await sqlite()))).toBeNull();
  const answer = await client.send("COMMIT", "SELECT count(*) FROM t");
  expect(answer).toContain('"extended_code":"SQLITE_BUSY_SNAPSHOT"');
  expect(answer).toContain('"value":"300"');
  client.end();
  expect(await node.load(before)).toBeNull();
});

test("concurrent transactions prevent write skew by failing the second COMMIT with SQLITE_BUSY", async () => {
  await createTable("d", 2);
  const clients = [new Client(), new Client()];
  for (const [at, client] of clients.entries())
    await client.send("BEGIN CONCURRENT", "SELECT sum(n) FROM d", `UPDATE d SET n = n - 150 WHERE id = ${at + 1}`);
  const answers = [await clients[0]?.send("COMMIT"), await clients[1]?.send("COMMIT")];
  expect(answers.map((answer) => answer?.includes("SQLITE_BUSY"))).toEqual([false, true]);
  expect(await read("SELECT sum(n) FROM d")).toContain("[[50]]");
  for (const client of clients) await client.end();
});

test("a deferred transaction can start writing only if other commits have not changed the data that it read", async () => {
  await createTable("e", 20);
  const [lucky, late] = [new Client(), new Client()];
  await lucky.send("BEGIN", "SELECT n FROM e WHERE id = 2");
  await late.send("BEGIN", "SELECT n FROM e WHERE id = 18");
  await write("UPDATE e SET n = 7 WHERE id = 18");
  expect(await lucky.send("UPDATE e SET n = 8 WHERE id = 2", "SELECT n FROM e WHERE id = 18")).toContain('"value":"7"');
  expect(lucky.hasLock).toBe(true);
  expect(await lucky.send("COMMIT")).toContain('"step_errors":[null]');
  expect(await late.send("UPDATE e SET n = 8 WHERE id = 2")).toContain("SQLITE_BUSY");
  // The transaction still sees its old snapshot.
  expect(await late.send("SELECT n FROM e WHERE id = 18")).toContain('"value":"100"');
  expect(await late.send("ROLLBACK", "SELECT n FROM e WHERE id = 18")).toContain('"value":"7"');
  for (const client of [lucky, late]) await client.end();
});

test("a transaction can change more pages than fit into memory, and one with no net change appends no log entry", async () => {
  await createTable("f", 4000);
  const client = new Client();
  await client.send("BEGIN IMMEDIATE", "UPDATE f SET n = 1");
  expect(await client.send("COMMIT")).toContain('"step_errors":[null]');
  expect(await read("SELECT sum(n) FROM f")).toContain("[[4000]]");
  const before = node.committed;
  const idle = new Client();
  await idle.send("BEGIN", "UPDATE f SET n = 2", "INSERT OR ROLLBACK INTO f(id) VALUES (1)");
  await idle.send("BEGIN", "UPDATE f SET n = 2 WHERE id = 1", "UPDATE f SET n = 1 WHERE id = 1");
  await idle.send("COMMIT");
  expect(node.committed).toBe(before);
  expect(await read("SELECT sum(n) FROM f")).toContain("[[4000]]");
  for (const one of [client, idle]) await one.end();
});

test("change capture records the same row changes for an interactive transaction as for a single write request", async () => {
  const changes = [
    "INSERT INTO g(n) VALUES (5), ('text')",
    "SAVEPOINT s",
    "DELETE FROM g WHERE id < 3",
    "ROLLBACK TO s",
    "UPDATE g SET n = 'other' WHERE id = 2",
    "CREATE TEMP TABLE t AS SELECT * FROM g",
    "DELETE FROM t",
    "CREATE TABLE h AS SELECT id FROM g",
  ];
  const recorded = async (): Promise<unknown> => {
    await write("DROP TABLE IF EXISTS g", "DROP TABLE IF EXISTS h");
    await createTable("g", 4);
    const client = new Client();
    client.isCapturing = true;
    await client.send("BEGIN", ...changes);
    expect(await client.send("COMMIT")).toContain('"step_errors":[null]');
    await client.end();
    return node.rows.map((rows) => rows.changes);
  };
  expect(await recorded()).toEqual([]);
  await node.capture(true);
  const seen = await recorded();
  await write("DROP TABLE g", "DROP TABLE h");
  await createTable("g", 4);
  await node.execute({ sql: changes.filter((sql) => !/ t( |$)/.test(sql)), options: { transaction: true } });
  expect(node.rows.map((rows) => rows.changes)).toEqual(seen);
  await node.capture(false);
});

test("a concurrent transaction's row changes are captured even if change capture is enabled just before COMMIT", async () => {
  await write("CREATE TABLE j(x)", "INSERT INTO j VALUES (1), (2)");
  const early = new Client();
  await early.send("BEGIN CONCURRENT", "DELETE FROM j");
  await node.capture(true);
  expect(await early.send("COMMIT")).toContain('"step_errors":[null]');
  const seen = node.rows.map((rows) => rows.changes);
  await early.end();
  await write("INSERT INTO j VALUES (1), (2)");
  await write("DELETE FROM j");
  expect(seen).toEqual(node.rows.map((rows) => rows.changes));
  await node.capture(false);
});

test("a large concurrent transaction fails with SQLITE_BUSY if change capture is enabled just before COMMIT", async () => {
  await write("CREATE TABLE p(x)");
  const insert =
    "INSERT INTO p SELECT zeroblob(1000) FROM json_each('[1,2,3,4,5,6,7,8,9,10]') a, json_each('[1,2,3,4,5,6,7,8,9]') b";
  const client = new Client();
  await client.send("CREATE TEMP TABLE mine(x)");
  expect(await client.send("BEGIN CONCURRENT", insert, "COMMIT")).toContain("[null,null,null]");
  await client.send("BEGIN CONCURRENT", insert);
  await node.capture(true);
  client.isCapturing = true;
  expect(await client.send("COMMIT")).toContain("SQLITE_BUSY");
  expect(await client.send("BEGIN CONCURRENT", insert, "DELETE FROM mine", "COMMIT")).toContain(
    "[null,null,null,null]",
  );
  expect(node.rows[0]?.changes.length).toBeGreaterThan(90 * 1_000);
  expect(await read("SELECT count(*) FROM p")).toContain("[[180]]");
  await client.end();
  await node.capture(false);
});

test("change capture records the later transactions of a session that was opened before it was enabled", async () => {
  const insert = "INSERT INTO k(x) VALUES (1), (2)";
  await write("CREATE TABLE k(x)", insert);
  const client = new Client();
  client.hasLock = true;
  await client.send("BEGIN IMMEDIATE", "DELETE FROM k", insert, "COMMIT");
  client.hasLock = false;
  await node.capture(true);
  const recorded = async (change: string): Promise<unknown> => {
    expect(await client.send("BEGIN CONCURRENT", change, "COMMIT")).toContain('"step_errors":[null,null,null]');
    return node.rows.map((rows) => rows.changes);
  };
  const deleted = await recorded("DELETE FROM k");
  await write(insert);
  await write("DELETE FROM k");
  expect(deleted).toEqual(node.rows.map((rows) => rows.changes));
  await write("ALTER TABLE k ADD COLUMN y DEFAULT 7");
  const inserted = await recorded(insert);
  await write("DELETE FROM k");
  await write(insert);
  expect(inserted).toEqual(node.rows.map((rows) => rows.changes));
  await client.end();
  await node.capture(false);
});

test("change capture records a transaction's rows with a column that another client has just added", async () => {
  await write("CREATE TABLE i(x)");
  await node.capture(true);
  const client = new Client();
  client.isCapturing = true;
  client.meanwhile = () => write("ALTER TABLE i ADD COLUMN y DEFAULT 7");
  const insert = "INSERT INTO i(x) VALUES (1)";
  await client.send("BEGIN CONCURRENT", insert, "ROLLBACK", "BEGIN IMMEDIATE", insert);
  expect(await client.send("COMMIT")).toContain('"step_errors":[null]');
  await client.end();
  const seen = node.rows.map((rows) => rows.changes);
  await write("DELETE FROM i");
  await write(insert);
  expect(seen).toEqual(node.rows.map((rows) => rows.changes));
  await node.capture(false);
});

test("change capture uses the newest schema for a transaction that follows a ROLLBACK in the same request", async () => {
  await write("CREATE TABLE l(x)", "INSERT INTO l VALUES (1)");
  await node.capture(true);
  const client = new Client();
  client.isCapturing = true;
  const insert = "INSERT INTO l(x) VALUES (2)";
  await client.send("BEGIN", "SELECT * FROM l");
  await write("ALTER TABLE l ADD COLUMN y DEFAULT 7");
  expect(await client.send(insert)).toContain("SQLITE_BUSY");
  await client.send("CREATE TEMP TABLE mine(x)");
  expect(await client.send("ROLLBACK", "BEGIN CONCURRENT", insert, "COMMIT")).toContain("[null,null,null,null]");
  await client.end();
  const seen = node.rows.map((rows) => rows.changes);
  await write("DELETE FROM l WHERE x = 2");
  await write(insert);
  expect(seen).toEqual(node.rows.map((rows) => rows.changes));
  await node.capture(false);
});

test("a statement after the end of a transaction sees what other clients committed in the meantime", async () => {
  await write("CREATE TABLE m(x)", "INSERT INTO m VALUES (1)");
  for (const [at, end] of ["ROLLBACK", "COMMIT", "INSERT OR ROLLBACK INTO m(rowid) VALUES (1)"].entries()) {
    const client = new Client();
    await client.send("BEGIN CONCURRENT", "SELECT * FROM m");
    await write("INSERT INTO m VALUES (2)");
    expect(await client.send(end, "SELECT count(*) FROM m")).toContain(`"value":"${at + 2}"`);
    await client.end();
  }
});

test("a checkpoint can run between two transactions of the same request", async () => {
  await write("CREATE TABLE o(x)", "INSERT INTO o VALUES (1)");
  const client = new Client();
  await client.send("BEGIN", "SELECT * FROM o");
  client.betweenTransactions = async () => {
    await write("ALTER TABLE o ADD COLUMN y DEFAULT 7");
    await node.checkpoint([reader]);
  };
  expect(await client.send("ROLLBACK", "BEGIN", "SELECT sum(y) FROM o")).toContain('"value":"7"');
  client.betweenTransactions = () => node.checkpoint([reader]);
  await client.send("INSERT INTO o VALUES (2, 3)");
  expect(await client.send("COMMIT", "SELECT sum(y) FROM o")).toContain('"value":"10"');
  await client.end();
});

test("randomly interleaved writes, transactions and checkpoints neither lose nor duplicate rows", async () => {
  const operation = fc.constantFrom("write", "other write", "begin", "insert", "commit", "rollback", "checkpoint");
  const mode = fc.constantFrom("CONCURRENT", "DEFERRED");
  const steps = fc.array(fc.record({ operation, mode, at: fc.integer({ min: 0, max: 2 }) }), { maxLength: 40 });
  const property = fc.property(fc.boolean(), steps, async (isCapturing, all) => {
    await write("DROP TABLE IF EXISTS mark", "DROP TABLE IF EXISTS list");
    await write("CREATE TABLE mark(number INTEGER, pad)", "CREATE INDEX by_number ON mark(number)");
    await write("CREATE TABLE list(x)", "INSERT INTO list VALUES (1)");
    await node.capture(isCapturing);
    const open = new Map<number, { readonly client: Client; readonly since: LogIndex; readonly numbers: number[] }>();
    const expected: number[] = [];
    let last = 0;
    for (const { operation: next, mode: begun, at } of all) {
      const transaction = open.get(at);
      const insert = (): string => `INSERT INTO mark VALUES (${++last}, zeroblob(${last % 7 === 0 ? 5000 : 20}))`;
      if (next === "write") {
        await write(insert());
        expected.push(last);
      } else if (next === "other write") await write("UPDATE list SET x = x + 1");
      else if (next === "checkpoint") await node.checkpoint([reader], [...open.values()][0]?.since);
      else if (transaction === undefined) {
        if (next !== "begin") continue;
        const client = new Client();
        client.isCapturing = isCapturing;
        await client.send(`BEGIN ${begun}`, "SELECT * FROM list");
        open.set(at, { client, since: node.committed, numbers: [] });
      } else if (next === "insert") {
        const answer = await transaction.client.send(insert());
        if (answer.includes('"step_errors":[null]')) transaction.numbers.push(last);
      } else if (next === "commit" || next === "rollback") {
        const answer = await transaction.client.send(next.toUpperCase());
        if (next === "commit" && answer.includes('"step_errors":[null]')) expected.push(...transaction.numbers);
        transaction.client.end();
        open.delete(at);
      }
      const seen =
        JSON.parse(await read("SELECT number FROM mark NOT INDEXED ORDER BY number")).results[0].values ?? [];
      expect(seen.flat()).toEqual(expected.toSorted((one, other) => one - other));
    }
    for (const { client } of open.values()) client.end();
    expect(await read("PRAGMA integrity_check")).toContain('[["ok"]]');
  });
  await fc.assert(property, { numRuns: 60 });
});

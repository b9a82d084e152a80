/** Tests the routing of requests through a whole node in this process. */
import { expect, onTestFinished, test } from "vitest";
import { close, execute, StreamClient, script } from "../../../support/stream-client.ts";
import { open } from "../../../support/this-runtime.ts";

async function start() {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  await db.exec("CREATE TABLE t(x)");
  const values = async (): Promise<unknown[]> => (await db.query("SELECT x FROM t")).map(({ x }) => x);
  return { db, values, client: new StreamClient(db.fetch) };
}

const failing = "INSERT INTO t VALUES(1); BEGIN; INSERT INTO t VALUES(2); INSERT INTO missing VALUES(1); COMMIT;";
const missing = ["SQLite error: no such table: missing"];

test("an INSERT isn't routed as a transaction because a value contains the words 'create a temp'", async () => {
  const { db, values } = await start();
  const text = "How to create a temp file";
  // More requests than the limit for concurrent transactions.
  const inserts = Array.from({ length: 300 }, (_, at) =>
    new StreamClient(db.fetch).send(
      at % 2 === 0 ? execute("INSERT INTO t VALUES(?)", text) : execute(`INSERT INTO t VALUES('${text}')`),
      close,
    ),
  );
  expect((await Promise.all(inserts)).flat()).toEqual([]);
  expect(await values()).toHaveLength(300);
});

test("a failing script reports SQLite's error, and keeps the writes before its BEGIN", async () => {
  const { db, client, values } = await start();
  await expect(db.exec(failing)).rejects.toMatchObject({ message: "no such table: missing" });
  expect(await client.send(script(failing), close)).toEqual(missing);
  expect(await client.send(script("BEGIN; SELECT abs(-9223372036854775807 - 1); COMMIT"), close)).toEqual([
    "SQLite error: integer overflow",
  ]);
  expect(await values()).toEqual([1, 1]);
});

test("a transaction that a failed libSQL script has begun stays open and can be committed, as in SQLite", async () => {
  const { client, values } = await start();
  expect(await client.send(script(failing))).toEqual(missing);
  expect(await values()).toEqual([1]);
  expect(await client.send(execute("COMMIT"))).toEqual([]);
  expect(await values()).toEqual([1, 2]);
});

test("writes before a BEGIN in the same pipeline survive a later ROLLBACK", async () => {
  const { client, values } = await start();
  const [first, second] = [execute("INSERT INTO t VALUES(1)"), execute("INSERT INTO t VALUES(2)")];
  expect(await client.send(first, execute("/* x */ BEGIN"), second)).toEqual([]);
  expect(await client.send(execute("ROLLBACK"))).toEqual([]);
  expect(await values()).toEqual([1]);
});

test("a libSQL pipeline keeps its transaction or temp table even if the SQL for it is stored or in a long body", async () => {
  const { client, values } = await start();
  const long = execute("INSERT INTO t VALUES(length(?))", "x".repeat(70_000));
  await client.send({ type: "store_sql", sql_id: 1, sql: "BEGIN" });
  await client.send({ type: "execute", stmt: { sql_id: 1 } });
  expect(client.baton).toMatch(/^1\./);
  await client.send(execute("ROLLBACK"), close);
  expect(await client.send(long, execute("BEGIN"), long)).toEqual([]);
  expect(await values()).toEqual([70_000]);
  await client.send(execute("COMMIT"), close);
  expect(await client.send(long, execute("CREATE TABLE temp.u AS SELECT 3"))).toEqual([]);
  expect(await client.send(execute("INSERT INTO t SELECT * FROM u"), close)).toEqual([]);
  expect(await values()).toEqual([70_000, 70_000, 70_000, 3]);
});

test("a pipeline with an idempotency key may run PRAGMA optimize before its BEGIN, but not a write", async () => {
  const { db } = await start();
  const sendWithKey = (...requests: object[]) => {
    const headers = { "idempotency-key": crypto.randomUUID(), "idempotency-seq": `${Date.now()}` };
    return new StreamClient((path, init) => db.fetch(path, { ...init, headers })).send(...requests);
  };
  const [optimize, begin] = [execute("PRAGMA optimize"), execute("BEGIN")];
  expect(await sendWithKey(optimize, begin)).toEqual([]);
  await expect(sendWithKey(optimize, execute("DELETE FROM t"), begin)).rejects.toThrow("IDEMPOTENCY_UNSUPPORTED");
});

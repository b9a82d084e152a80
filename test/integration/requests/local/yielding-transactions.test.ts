/** Tests the transactions behind Drizzle's `behavior: "deferred"`, which hold the write lock unless they only read for long. */
import { describe, expect, onTestFinished, test } from "vitest";
import { nodeId } from "../../../../src/core/base/mod.ts";
import { Pool } from "../../../../src/core/client/adapters/connections.ts";
import { encodeExecution } from "../../../../src/core/client/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { beginSql } from "../../../../src/core/sql/request/mod.ts";
import { open } from "../../../support/this-runtime.ts";
import { caller, Leader, workOf } from "../../../unit/requests/transactions/leader-double.ts";

/** Advances the clock in steps of the interval at which the lock holder checks for waiting writes. */
async function pass(leader: Leader, ms: number): Promise<void> {
  await new Promise(setImmediate);
  for (let left = ms; left > 0; left -= 250) leader.pass(250);
  await new Promise(setImmediate);
}

const waitingWrite = ({ host }: Leader) => host.writeLock.enter(() => undefined);

test("a yielding transaction gives up its speculative write lock to a waiting write after 1 s, and can still read", async () => {
  const leader = new Leader();
  const baton = await leader.send(beginSql.yielding);
  const write = waitingWrite(leader);
  await pass(leader, 750);
  expect(write.isWaiting).toBe(true);
  await pass(leader, 250);
  expect(write.isWaiting).toBe(false);
  await pass(leader, 7_000);
  expect(await leader.send("SELECT 1", baton)).toMatch(/^1\./);
});

test("a yielding transaction keeps its speculative write lock while no other write is waiting", async () => {
  const leader = new Leader();
  await leader.send(beginSql.yielding);
  await pass(leader, 7_000);
  expect(leader.host.writeLock.isTaken).toBe(true);
});

test("once a yielding transaction has written, it keeps its speculative write lock until the normal timeout", async () => {
  const leader = new Leader();
  const first = await leader.send(beginSql.yielding);
  const { answer } = leader;
  leader.answer = (order) => (order.type === "run" && !order.hasLock ? { type: "lock" } : answer(order));
  await leader.send("DELETE FROM t", first);
  const write = waitingWrite(leader);
  await pass(leader, 4_750);
  expect(write.isWaiting).toBe(true);
  await pass(leader, 250);
  expect(leader.host.metrics.transactions.timed_out).toBe(1);
});

test.each([
  ["an immediate transaction after one second", beginSql.immediate, false, 1_000],
  ["another yielding transaction after five idle seconds", beginSql.yielding, false, 5_000],
  ["another yielding transaction after five seconds, even if it keeps reading", beginSql.yielding, true, 5_000],
])(
  "a yielding transaction that has only read hands its speculative write lock to %s",
  async (_, begin, keepsReading, ms) => {
    const leader = new Leader();
    let baton = await leader.send(beginSql.yielding);
    let hasBegun = false;
    void leader.send(begin).then(() => (hasBegun = true));
    await pass(leader, ms - 250);
    if (keepsReading) baton = await leader.send("SELECT 1", baton);
    expect(hasBegun).toBe(false);
    await pass(leader, 250);
    expect(hasBegun).toBe(true);
    expect(await leader.send("SELECT 2", baton)).toMatch(/^1\./);
  },
);

test("a yielding transaction begins without its speculative write lock if it can't acquire the lock in time", async () => {
  const leader = new Leader({ lockMsMax: 60_000 });
  await leader.send(beginSql.immediate);
  const begun = leader.send(beginSql.yielding);
  await pass(leader, 8_000);
  expect(await begun).toMatch(/^1\./);
});

test("a transaction that has yielded the lock while its client's node was lost can wait for it like any other", async () => {
  const leader = new Leader();
  const members = [{ id: nodeId("n1"), address: "n1:4002", voter: true }];
  Object.assign(leader.host.cluster, { configuration: { members } });
  const baton = await leader.send(beginSql.yielding, null, { ...caller, remoteAddress: "n1:4002" });
  leader.transactions.memberStopped(nodeId("n1"));
  const write = waitingWrite(leader);
  await pass(leader, 6_000);
  expect(write.isWaiting).toBe(false);
  const { answer } = leader;
  leader.answer = (order) => (order.type === "run" ? { type: "lock" } : answer(order));
  const reply = leader.send("DELETE FROM t", baton);
  await pass(leader, 500);
  write.leave();
  expect(await reply).not.toContain("TRANSACTION_TIMEOUT");
  expect(leader.host.writeLock.isTaken).toBe(true);
});

test("a read-only user's yielding transaction doesn't take the write lock speculatively", async () => {
  const leader = new Leader();
  await leader.run({ ...workOf(beginSql.yielding), kind: kinds.query.pipeline }, caller);
  expect([leader.host.metrics.transactions.open, leader.host.writeLock.isTaken]).toEqual([1, false]);
});

describe.for([
  ["default", false],
  ["default", true],
  ["named", false],
  ["named", true],
] as const)("yielding transactions in the %s database (temporary table: %s)", ([place, hasTemporary]) => {
  async function start(txLockMax: string) {
    const node = await open({ memory: true, txLockMax });
    const db = place === "named" ? await node.databases.create("named") : node;
    const pool = new Pool(db);
    onTestFinished(() => pool.close().then(() => node.close()));
    await db.exec("CREATE TABLE counter(n); INSERT INTO counter VALUES(0); CREATE TABLE other(n)");
    if (hasTemporary) await pool.use((one) => one.run(encodeExecution("CREATE TEMP TABLE notes(x)", [], false)));
    const begin = async () => {
      const connection = await pool.begin({ mode: "yielding" });
      const run = (sql: string) => connection.run(encodeExecution(sql, [], true));
      const read = async () => Number(Object((await run("SELECT n FROM counter")).rows[0]?.[0]).value);
      return { run, read, finish: (how: "commit" | "rollback") => connection.finish(how) };
    };
    return { db, begin };
  }

  test("read-modify-write transactions that take the write lock speculatively all commit alongside concurrent writes", async () => {
    const { db, begin } = await start("5s");
    const increment = async (): Promise<void> => {
      const { run, read, finish } = await begin();
      const other = db.execute("UPDATE counter SET n = n + 100");
      await run(`UPDATE counter SET n = ${(await read()) + 1}`);
      await finish("commit");
      await other;
    };
    // The first transaction starts SQLite, which on a busy machine could take long enough for it to yield the lock.
    await begin().then(({ read, finish }) => read().then(() => finish("commit")));
    await Promise.all(Array.from({ length: 20 }, increment));
    expect(await db.query("SELECT n FROM counter")).toEqual([{ n: 2020 }]);
  });

  test("a transaction that has yielded its speculative write lock keeps its snapshot, and can't overwrite a newer write", async () => {
    const { db, begin } = await start("1ms");
    const { run, read, finish } = await begin();
    expect(await read()).toBe(0);
    await db.execute("UPDATE counter SET n = 5");
    expect(await read()).toBe(0);
    await expect(run("UPDATE counter SET n = 1")).rejects.toMatchObject({ code: "SQLITE_BUSY" });
    await finish("rollback");
    expect(await db.query("SELECT n FROM counter")).toEqual([{ n: 5 }]);
  });

  test("a transaction that has yielded its speculative write lock to a write of another table can still commit", async () => {
    const { db, begin } = await start("1ms");
    const { run, read, finish } = await begin();
    const before = await read();
    await db.execute("INSERT INTO other VALUES(7)");
    await run(`UPDATE counter SET n = ${before + 1}`);
    await finish("commit");
    expect(await db.query("SELECT counter.n + other.n AS n FROM counter, other")).toEqual([{ n: 8 }]);
  });
});

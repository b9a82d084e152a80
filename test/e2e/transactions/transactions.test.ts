/** Tests open transactions of rqlite's API, whose requests go through any node. */
import { expect, onTestFinished, test } from "vitest";
import {
  type Answer,
  ask,
  eventually,
  handOver,
  numberOf,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { close, execute, StreamClient, script } from "../../support/stream-client.ts";
import { anyRuntime } from "../../support/tier.ts";
import { ChangeFollower } from "../changes/change-follower.ts";

/** A client that sends each request to another node. */
class Transaction {
  readonly #nodes: readonly MemberProcess[];
  readonly token: string;
  #seq = 0;

  private constructor(nodes: readonly MemberProcess[], token: string) {
    this.#nodes = nodes;
    this.token = token;
  }

  static async begin(nodes: readonly MemberProcess[], mode: string): Promise<Transaction> {
    const [first] = nodes;
    if (first === undefined) throw new Error("no node");
    const { status, text } = await ask(first, `/db/transaction?mode=${mode}`, { method: "POST" });
    expect([status, text]).toEqual([200, expect.stringMatching(/^\{"tx":"[0-9a-f.]+"\}$/)]);
    return new Transaction(nodes, JSON.parse(text).tx);
  }

  send(path: string, ...statements: readonly unknown[]): Promise<Answer> {
    this.#seq++;
    return this.again(path, ...statements);
  }

  /** Repeats the last request, through another node. */
  again(path: string, ...statements: readonly unknown[]): Promise<Answer> {
    const node = this.#nodes[Math.floor(Math.random() * this.#nodes.length)];
    if (node === undefined) throw new Error("no node");
    return ask(node, `/db/${path}?tx=${this.token}&seq=${this.#seq}`, postOf(statements));
  }
}

const balance = "SELECT balance FROM account WHERE id = 1";
const paid = "UPDATE account SET balance = balance - 10 WHERE id = 1";

test("a transaction's requests can go to any node, and a repeated COMMIT applies only once", async () => {
  const cluster = await startCluster(threeNodes, [...longRaftTimeouts, "-tx-idle-max=100s"]);
  const leader = await cluster.leader();
  const nodes = [...(await cluster.followers()), leader];
  await write(leader, "CREATE TABLE account(id INTEGER PRIMARY KEY, balance)", "INSERT INTO account VALUES(1, 100)");

  const payment = await Transaction.begin(nodes, "immediate");
  expect((await payment.send("query", balance)).text).toContain('"values":[[100]]');
  const first = await payment.send("execute", paid);
  expect(first.text).toContain('"rows_affected":1');
  expect((await payment.again("execute", paid)).text).toBe(first.text);
  expect((await payment.again("execute", "DELETE FROM account")).status).toBe(409);
  expect(await numberOf(leader, balance)).toBe(100);
  expect(await payment.send("transaction/commit")).toMatchObject({ status: 200, text: "{}" });
  expect(await payment.again("transaction/commit")).toMatchObject({ status: 200, text: "{}" });
  expect(await numberOf(leader, balance)).toBe(90);
  expect(await payment.send("execute", paid)).toMatchObject({
    status: 409,
    text: expect.stringContaining("was committed"),
  });

  const undone = await Transaction.begin(nodes, "deferred");
  await undone.send("request", paid);
  expect((await undone.send("transaction/rollback")).status).toBe(200);

  const late = await Transaction.begin(nodes, "deferred");
  await late.send("query", balance);
  await write(leader, paid);
  expect((await late.send("execute", paid)).text).toContain('"error":"database is locked');

  const together = [await Transaction.begin(nodes, "concurrent"), await Transaction.begin(nodes, "concurrent")];
  for (const one of together) expect((await one.send("request", balance, paid)).text).toContain('"rows_affected":1');
  expect((await together[0]?.send("transaction/commit"))?.status).toBe(200);
  expect(await together[1]?.send("transaction/commit")).toMatchObject({
    status: 409,
    text: expect.stringContaining("what this transaction has read was changed"),
  });
  await write(leader, "UPDATE account SET balance = balance + 10");

  const reader = await Transaction.begin(nodes, "readonly");
  expect((await reader.send("execute", paid)).text).toContain('"error":"attempt to write a readonly database"');

  let baton: string | null = null;
  const onStream = async (sql: string): Promise<string> => {
    const node = nodes[Math.floor(Math.random() * 2)] ?? leader;
    const body = JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] });
    const { text } = await ask(node, "/v2/pipeline", { method: "POST", body });
    baton = JSON.parse(text).baton ?? baton;
    return text;
  };
  await onStream("CREATE TEMP TABLE payment AS SELECT 10 AS amount");
  await onStream("UPDATE account SET balance = balance - (SELECT amount FROM payment)");
  expect(await onStream("SELECT balance + amount FROM account, payment")).toContain('"value":"80"');

  const lost = await Transaction.begin(nodes.slice(0, 2), "immediate");
  await lost.send("execute", paid);
  await leader.kill();
  expect((await lost.send("transaction/commit")).status).toBe(409);
  expect(await numberOf(await cluster.leader(), balance, "?level=linearizable")).toBe(70);
  expect(await onStream("SELECT amount FROM payment")).toContain("STREAM_EXPIRED");
});

test.each([
  ["has crashed", (node: MemberProcess) => node.kill()],
  ["can't be reached", async (node: MemberProcess) => node.pause()],
])("a transaction whose forwarding node %s releases the write lock", async (_, lose) => {
  const limits = ["-tx-idle-max=1h", "-tx-lock-max=1h", "-tx-wait-max=2h"];
  const cluster = await startCluster(threeNodes, [...longRaftTimeouts, ...limits]);
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  if (follower === undefined) throw new Error("no follower");
  await write(leader, "CREATE TABLE foo(id INTEGER PRIMARY KEY)");
  const lost = await Transaction.begin([follower], "immediate");
  await lost.send("execute", "INSERT INTO foo VALUES(1)");
  await lose(follower);
  await write(leader, "INSERT INTO foo VALUES(2)");
  expect(await numberOf(leader, "SELECT sum(id) FROM foo")).toBe(2);
});

test("a transaction that began before change capture was enabled commits, and its changes are streamed", async () => {
  const cluster = await startCluster(["bun"], ["-tx-idle-max=100s"]);
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE foo(id INTEGER PRIMARY KEY)");
  const early = await Transaction.begin([leader], "concurrent");
  await early.send("execute", "INSERT INTO foo VALUES(7)");
  const follower = new ChangeFollower(() => [leader]);
  onTestFinished(() => follower.end());
  await eventually(() => expect(follower.events[0]?.type).toBe("position"));
  expect(await early.send("transaction/commit")).toMatchObject({ status: 200, text: "{}" });
  await eventually(() => expect(follower.inserted).toEqual([7]));
});

test("a libSQL script that fails inside its transaction leaves that transaction open, even through a follower", async () => {
  const cluster = await startCluster([anyRuntime, anyRuntime], longRaftTimeouts);
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  await write(leader, "CREATE TABLE t(x)");
  const client = new StreamClient((path, init) => fetch(`${follower?.url}${path}`, init));
  const failing = "INSERT INTO t VALUES(1); BEGIN; INSERT INTO t VALUES(10); INSERT INTO missing VALUES(1); COMMIT";
  expect(await client.send(script(failing))).toEqual(["SQLite error: no such table: missing"]);
  expect(await numberOf(leader, "SELECT sum(x) FROM t")).toBe(1);
  expect(await client.send(execute("COMMIT"))).toEqual([]);
  expect(await client.send(script("INSERT INTO t VALUES(100); BEGIN; DELETE FROM t"))).toEqual([]);
  await client.send(execute("ROLLBACK"), { type: "store_sql", sql_id: 1, sql: "BEGIN" });
  expect(await numberOf(leader, "SELECT sum(x) FROM t")).toBe(111);
  // No keyword shows that the last statement commits.
  const afterRollback = ["BEGIN", "INSERT OR ROLLBACK INTO t(rowid) VALUES(1)", "INSERT INTO t VALUES(1000)"];
  expect(await client.send(...afterRollback.map((sql) => execute(sql)))).toEqual([expect.stringContaining("UNIQUE")]);
  // Only the writer stores keys, so that statement is refused in a request with a key.
  const headers = { "Idempotency-Key": "after-rollback", "Idempotency-Seq": "1" };
  const keyed = new StreamClient((path, init) => fetch(`${follower?.url}${path}`, { ...init, headers }));
  expect(await keyed.send(...afterRollback.map((sql) => execute(sql)))).toEqual([
    expect.stringContaining("UNIQUE"),
    expect.stringContaining("needs a request of its own"),
  ]);
  expect(await numberOf(leader, "SELECT sum(x) FROM t")).toBe(1111);
  // The follower's own reader finds that this one stays open.
  await client.send({ type: "execute", stmt: { sql_id: 1 } });
  expect(client.baton).toMatch(/^1\./);
});

test("a pipeline that has committed after an OR ROLLBACK is not repeated on the next leader", async () => {
  const cluster = await startCluster([anyRuntime, anyRuntime, anyRuntime]);
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE t(x NOT NULL)");
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n";
  const sqls = [
    "BEGIN",
    "INSERT OR ROLLBACK INTO t VALUES(NULL)",
    "INSERT INTO t VALUES(1)",
    `UPDATE t SET x = (${endless}) WHERE (SELECT count(*) FROM t) = 1`,
  ];
  const client = new StreamClient((path, init) => fetch(`${leader.url}${path}`, init));
  const answer = client.send(...sqls.map((sql) => execute(sql))).catch(String);
  const follower = await cluster.follower();
  await expect.poll(() => numberOf(follower, "SELECT count(*) FROM t")).toBe(1);
  leader.pause();
  const next = await cluster.leader();
  leader.resume();
  expect(`${await answer}`).toMatch(/answer is lost|leader/);
  expect(await numberOf(next, "SELECT count(*) FROM t")).toBe(1);
});

test("PRAGMA foreign_keys=OFF holds for a DROP TABLE through another node, and after a change of the leader", async () => {
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  const leader = await cluster.leader();
  const [first = leader, second = leader] = await cluster.followers();
  const send = async ({ url }: MemberProcess, sql: string): Promise<void> =>
    expect(await new StreamClient((path, init) => fetch(url + path, init)).send(script(sql), close)).toEqual([]);
  const parent = "CREATE TABLE parent(id INTEGER PRIMARY KEY); INSERT INTO parent VALUES(1)";
  await send(
    leader,
    `${parent}; CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE); INSERT INTO child VALUES(1)`,
  );
  await new StreamClient((path, init) => fetch(first.url + path, init)).send(execute("PRAGMA foreign_keys=OFF"), close);
  await send(second, `DROP TABLE parent; ${parent}`);
  await handOver(cluster, second);
  await send(second, `DROP TABLE parent; ${parent}`);
  expect(await numberOf(second, "SELECT count(*) FROM child")).toBe(1);
  for (const sql of ["DROP TABLE IF EXISTS absent", "PRAGMA foreign_keys=ON", "DROP TABLE parent"])
    await send(first, sql);
  expect(await numberOf(second, "SELECT count(*) FROM child")).toBe(0);
});

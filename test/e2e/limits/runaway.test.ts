import { describe, expect, test } from "vitest";
import { metric } from "../../support/cluster-fixture.ts";
import { fallenSilent, post, postOf, startNode } from "../../support/node-fixture.ts";
import { stuckQueries } from "../../support/stuck-statements.ts";
import { runtimesFor } from "../../support/tier.ts";

const endless = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT count(*) FROM r";
const endlessWrite = `INSERT INTO t ${endless}`;

/** Returns the longest duration of a few tries, in ms. */
async function slowest(tries: number, request: () => Promise<unknown>): Promise<number> {
  let longestMs = 0;
  for (let attempt = 0; attempt < tries; attempt++) {
    const startedMs = performance.now();
    await request();
    longestMs = Math.max(longestMs, performance.now() - startedMs);
  }
  return longestMs;
}

describe.each(runtimesFor("bun"))("runaway statements on %s", (runtime) => {
  test("a statement stuck in a function times out, and other databases lose neither writes nor transactions", async () => {
    const { url } = await startNode(runtime, undefined, ["-readers", "1"]);
    const stuck = stuckQueries.instr;
    await fetch(`${url}/databases/slow`, { method: "POST", body: `{"limits": {"timeout_ms": 100}}` });
    await fetch(`${url}/databases/good`, { method: "POST" });
    for (const db of ["slow", "good"]) await post(url, `/db/execute?db=${db}`, ["CREATE TABLE t(a)"]);
    const begin = async (db: string) => JSON.parse(await post(url, `/db/transaction?db=${db}`, [])).tx;
    const [slowTx, goodTx] = [await begin("slow"), await begin("good")];
    await post(url, `/db/execute?db=good&tx=${goodTx}&seq=1`, ["INSERT INTO t VALUES('open')"]);

    const passed = /timeout.*timeout_ms ha[sd] passed|timeout_ms had passed/;
    expect(await post(url, `/db/query?db=slow&tx=${slowTx}&seq=1`, [stuck])).toMatch(passed);
    for (const path of ["query", "request"]) expect(await post(url, `/db/${path}?db=slow`, [stuck])).toMatch(passed);
    expect(await post(url, "/db/query?db_timeout=50ms", [stuck])).toBe(
      `{"results":[{"error":"query timeout","error_v2":{"message":"query timeout"}}]}`,
    );
    expect(await post(url, `/db/transaction/commit?db=good&tx=${goodTx}&seq=2`, [])).not.toContain("error");

    // The stuck writes have long bodies, which move between the threads when they are postponed.
    const write = (db: string, ...sql: string[]) => post(url, `/db/execute?db=${db}`, sql);
    const padded = `INSERT INTO t ${stuck} -- ${"x".repeat(70_000)}`;
    const stuckWrites = Array.from({ length: 3 }, () => write("slow", "INSERT INTO t VALUES('undone')", padded));
    const others = ["slow", "good", "slow", "good"].map((db) => write(db, "INSERT INTO t VALUES('beside')"));
    for (const answer of await Promise.all(stuckWrites)) expect(answer).toMatch(/nothing of this request was written/);
    for (const answer of await Promise.all(others)) expect(answer).toContain(`"rows_affected":1`);
    expect(await post(url, "/db/execute?db=slow&queue&wait", [`INSERT INTO t ${stuck}`])).toMatch(passed);
    const values = (db: string) => post(url, `/db/query?db=${db}`, ["SELECT group_concat(a) FROM t"]);
    expect(await values("slow")).toContain(`[["beside,beside"]]`);
    expect(await values("good")).toContain(`[["open,beside,beside"]]`);
  });

  test("endless queries and writes are interrupted at db_timeout", async () => {
    const { url } = await startNode(runtime);
    await post(url, "/db/execute", ["CREATE TABLE t(a)"]);
    const limited = "?db_timeout=300ms&errors=v1";
    expect(await post(url, `/db/query${limited}`, [endless])).toBe(`{"results":[{"error":"query timeout"}]}`);
    expect(await post(url, `/db/execute${limited}`, [endlessWrite])).toBe(`{"results":[{"error":"execute timeout"}]}`);
    expect(await post(url, "/db/request", ["INSERT INTO t VALUES(1)"])).toContain(`"rows_affected":1`);
  });

  test("endless queries don't block other requests, and are cancelled when their clients disconnect", async () => {
    const server = await startNode(runtime, undefined, ["-readers", "2"]);
    const { url } = server;
    await post(url, "/db/execute", ["CREATE TABLE t(a)"]);
    const leaving = new AbortController();
    const runaways = Array.from({ length: 6 }, () =>
      fetch(`${url}/db/query`, postOf([endless], leaving.signal)).then(
        () => "answered",
        () => "left",
      ),
    );
    await new Promise((resolve) => setTimeout(resolve, 200));
    const write = (): Promise<unknown> => post(url, "/db/execute", ["INSERT INTO t VALUES(1)"]);
    // A request that waited for the endless statement would never end. The limit is for busy machines.
    expect(await slowest(5, write)).toBeLessThan(60_000);
    expect(await slowest(5, () => fetch(`${url}/status`).then((response) => response.text()))).toBeLessThan(60_000);
    expect(await slowest(5, () => fetch(`${url}/readyz`).then((response) => response.text()))).toBeLessThan(60_000);
    expect(await slowest(3, () => post(url, "/db/query", ["SELECT 1"]))).toBeLessThan(60_000);
    leaving.abort();
    expect(await Promise.all(runaways)).toEqual(Array.from({ length: 6 }, () => "left"));
    // No statement may go on after its client has disconnected.
    await fallenSilent(server);
    expect(await post(url, "/db/query", ["SELECT count(*) FROM t"])).toContain(`"values":[[5]]`);
  });

  test("an endless write is cancelled when its client disconnects, and the waiting writes succeed", async () => {
    const server = await startNode(runtime);
    const { url } = server;
    await post(url, "/db/execute", ["CREATE TABLE t(a)"]);
    const leaving = new AbortController();
    const runaway = fetch(`${url}/db/execute`, postOf([endlessWrite], leaving.signal)).then(
      () => "answered",
      () => "left",
    );
    await new Promise((resolve) => setTimeout(resolve, 200));
    const waiting = Array.from({ length: 8 }, (_, n) => post(url, "/db/execute", [`INSERT INTO t VALUES(${n})`]));
    leaving.abort();
    expect(await runaway).toBe("left");
    for (const answer of await Promise.all(waiting)) expect(answer).toContain(`"rows_affected":1`);
    expect(await post(url, "/db/query", ["SELECT count(*) FROM t"])).toContain(`"values":[[8]]`);
    await fallenSilent(server);
  });
});

test("a stalled write shows in the log, /metrics and /readyz until its client disconnects", async () => {
  const [runtime = "node"] = runtimesFor("deno");
  const server = await startNode(runtime);
  const { url } = server;
  const textOf = async (path: string) => {
    const response = await fetch(url + path);
    return `${response.status} ${await response.text()}`;
  };
  await post(url, "/db/execute", ["CREATE TABLE t(a)"]);
  const leaving = new AbortController();
  const stuck = fetch(`${url}/db/execute`, postOf([`INSERT INTO t ${stuckQueries.instr}`], leaving.signal));
  await expect.poll(() => textOf("/readyz")).toMatch(/^503 .*writer stalled: no write has finished for \d+s$/s);
  expect(await metric(server, "quolite_writer_busy_seconds")).toBeGreaterThan(6);
  await expect.poll(() => server.output).toContain("the writer has made no progress for 6s");
  await expect
    .poll(() => server.output)
    .toMatch(/a write lock has been held for 6s: id=\S+ client=\S+ sql="INSERT INTO t /);
  expect(await textOf("/readyz?noleader")).toMatch(/^200 /);
  leaving.abort();
  await expect(stuck).rejects.toThrow();
  expect(await post(url, "/db/request", ["INSERT INTO t VALUES(1)", "SELECT a FROM t"])).toContain(`"values":[[1]]`);
  expect(await textOf("/readyz")).toMatch(/^200 /);
  expect(await metric(server, "quolite_writer_busy_seconds")).toBe(0);
  expect(server.output).toContain("the writer is working again after");
});

test("dumping a named database and checking a loaded file time out if its schema has a stuck expression", async () => {
  const [runtime = "node"] = runtimesFor("node");
  const { url } = await startNode(runtime);
  const limitTo = (timeoutMs: number) =>
    fetch(`${url}/databases/slow`, { method: "PATCH", body: `{"limits": {"timeout_ms": ${timeoutMs}}}` });
  await fetch(`${url}/databases/slow`, { method: "POST" });
  const view = `CREATE VIEW v(a) AS ${stuckQueries.instr}`;
  await post(url, "/db/execute?db=slow", [view, "CREATE VIRTUAL TABLE f USING fts5(a, content=v, content_rowid=a)"]);
  await limitTo(100);
  const dump = await fetch(`${url}/db/backup?db=slow&fmt=sql`);
  expect(`${dump.status} ${await dump.text()}`).toMatch(/^500 .*virtual table "f" took longer than.*timeout_ms/);

  await limitTo(30_000);
  const column = `b AS (${stuckQueries.instr.replace("SELECT ", "").replace("'a'", "a")}) NULL NULL`;
  const schema = ["CREATE TABLE t(a)", "INSERT INTO t VALUES('a')", `ALTER TABLE t ADD ${column}`];
  await post(url, "/db/execute?db=slow", schema);
  await limitTo(100);
  // SQLite's check computes a generated column only if it is NOT NULL.
  const body = Buffer.from(await (await fetch(`${url}/db/backup?db=slow`)).arrayBuffer());
  body.write("NOT  NULL", body.indexOf("NULL NULL"));
  const response = await fetch(`${url}/db/load?db=slow`, { method: "POST", body });
  expect(`${response.status} ${await response.text()}`).toMatch(/^400 .*its check did not finish within 5 s/);
});

test("SIGTERM stops a node cleanly while a statement is stuck in a single function call", async () => {
  const runs = runtimesFor("bun").map(async (runtime) => {
    const server = await startNode(runtime);
    const { url } = server;
    await post(url, "/db/execute", ["CREATE TABLE t(a)"]);
    const write = post(url, "/db/execute", [`INSERT INTO t ${stuckQueries.instr}`]).catch(() => "cut off");
    await new Promise((resolve) => setTimeout(resolve, 500));
    const code = await server.end("SIGTERM");
    await write;
    return { code, isClean: !server.output.includes("as after a power failure") };
  });
  expect(await Promise.all(runs)).toEqual(runs.map(() => ({ code: 0, isClean: true })));
});

/** A follower waits longer than `timeout` for a write that has left the ordinary path, and for no other. */
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/runtime/web/client.ts";
import { ask, execute, later, numberOf, sharedCluster, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const series = (rows: number) => `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < ${rows})`;
const endless = `CREATE TABLE endless AS ${series(1e15)} SELECT count(*) FROM c`;
const shared = sharedCluster(["bun", "bun", "bun"], longRaftTimeouts);

async function followerWith(name: string): Promise<MemberProcess> {
  const follower = await shared.cluster.follower();
  expect((await ask(follower, `/databases/${name}`, { method: "POST" })).status).toBe(201);
  return follower;
}

/** Waits until a long write has begun, and then makes it step aside. */
async function overtake(node: MemberProcess): Promise<void> {
  await later(500);
  await write(node, "CREATE TABLE IF NOT EXISTS probe(n)", "INSERT INTO probe VALUES(1)");
}

const requests = [{ type: "execute", stmt: { sql: endless } }, { type: "close" }];
const ways = {
  request: (node, db) => ask(node, `/db/request?db=${db}`, postOf([endless])),
  load: (node, db) => ask(node, `/db/load?db=${db}`, { method: "POST", body: endless }),
  pipeline: (node, db) => ask(node, `/v2/pipeline?db=${db}`, { method: "POST", body: JSON.stringify({ requests }) }),
  library: async (node, db) => {
    // The client would otherwise go to the leader, once it has found it.
    const viaNode = (url: string, init: RequestInit) => fetch(url.replace(new URL(url).origin, node.url), init);
    const client = await open({ url: node.url, fetch: viaNode });
    onTestFinished(() => client.close());
    return client.database(db).execute(endless).catch(String);
  },
} satisfies Record<string, (node: MemberProcess, db: string) => Promise<unknown>>;

test.for(Object.entries(ways))("with default settings, a forwarded %s steps aside", async ([name, send]) => {
  const follower = await followerWith(name);
  const long = send(follower, name);
  await overtake(follower);
  await ask(await shared.cluster.leader(), `/databases/${name}?timeout=2s`, { method: "DELETE" });
  expect(JSON.stringify(await long)).toContain("no such database");
});

test("a write that has stepped aside gets its answer after its timeout", async () => {
  const follower = await followerWith("late");
  const long = execute(follower, [endless], "?db=late&timeout=6s&db_timeout=7s");
  await overtake(follower);
  expect((await long).text).toContain("execute timeout");
});

test("a forwarded change of limits waits beyond its timeout for a write that has stepped aside", async () => {
  const follower = await followerWith("limited");
  const long = execute(follower, [endless], "?db=limited&db_timeout=2s");
  await overtake(follower);
  const change = { method: "PATCH", body: JSON.stringify({ limits: { timeout_ms: 1000 } }) };
  const changed = await ask(follower, "/databases/limited?timeout=2s", change);
  expect(changed.status, changed.text).toBe(200);
  expect((await long).text).toContain("execute timeout");
});

test.for(["db=loaded&", ""])("a forwarded load waits beyond its timeout too (/db/load?%s)", async (query) => {
  const db = query === "" ? "among-all" : "loaded";
  const follower = await followerWith(db);
  const body = await (await fetch(`${follower.url}/db/backup?${query}`)).bytes();
  const long = execute(follower, [endless], `?db=${db}&db_timeout=3s`);
  await overtake(follower);
  const headers = { "content-type": "application/octet-stream" };
  const loaded = await ask(follower, `/db/load?${query}timeout=2s`, { method: "POST", headers, body });
  expect([loaded.status, loaded.text]).toEqual([200, expect.not.stringContaining("error")]);
  expect((await long).text).toContain("execute timeout");
});

test("the follower gives up after six timeouts, which frees the database", async () => {
  const follower = await followerWith("bounded");
  const beganMs = performance.now();
  const long = execute(follower, [endless], "?db=bounded&timeout=6s");
  await overtake(follower);
  expect((await long).text).toContain("i/o timeout");
  expect(performance.now() - beganMs).toBeGreaterThan(36_000);
  expect((await execute(follower, ["CREATE TABLE t(n)"], "?db=bounded")).text).toBe('{"results":[{}]}');
});

test("a write that stays on the writer keeps its timeout", async () => {
  const follower = await followerWith("alone");
  expect((await execute(follower, [endless], "?db=alone&timeout=6s&db_timeout=20s")).text).toContain("i/o timeout");
});

test.for([
  ["a commit in pieces outlasts its timeout", 12_000, 200],
  ["a small commit keeps its timeout", 1, 503],
] as const)("%s", async ([, rows, status]) => {
  const db = `rows-${rows}`;
  const follower = await followerWith(db);
  await execute(follower, ["CREATE TABLE t(s)"], `?db=${db}`);
  const { tx } = JSON.parse((await ask(follower, `/db/transaction?db=${db}`, postOf([]))).text);
  const fill = `INSERT INTO t ${series(rows)} SELECT hex(randomblob(480)) FROM c`;
  expect((await execute(follower, [fill], `?db=${db}&tx=${tx}&seq=1`)).text).not.toContain("error");
  // A write to the default database never steps aside, so it holds up the commit.
  const blocker = execute(await shared.cluster.leader(), [endless], "?db_timeout=5s");
  await later(500);
  const commit = await ask(follower, `/db/transaction/commit?db=${db}&tx=${tx}&seq=2&timeout=3s`, postOf([]));
  await blocker;
  expect([commit.status, await numberOf(follower, "SELECT count(*) FROM t", `?db=${db}`)], commit.text).toEqual([
    status,
    status === 200 ? rows : 0,
  ]);
});

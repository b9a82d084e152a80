/** A token that is withdrawn or expires takes along everything that was opened with it. */
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import type { MemberProcess } from "../support/cluster-process.ts";
import { eventually, idleCluster, later } from "./cluster-fixture.ts";
import { admin, callWith, createToken, keyedFlags } from "./keyed-calls.ts";
import { patient } from "./raft-timeouts.ts";

const all = { perms: ["all"] };
const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT hex(zeroblob(5000)) FROM n";
/** No timeout may end a transaction in place of the revocation. */
const noTimeouts = ["-tx-idle-max", "5m", "-tx-lock-max", "5m"];
const succeeded = /^\{"results"(?!.*error)/;
const denied = '"reason":"denied","message":"the token is no longer valid"';

async function socketOf(node: MemberProcess, path: string, protocol: string, hello: string): Promise<WebSocket> {
  const socket = new WebSocket(node.url.replace("http", "ws") + path, protocol);
  onTestFinished(() => socket.close());
  await once(socket, "open");
  socket.send(hello);
  await once(socket, "message");
  return socket;
}

const helloOf = (jwt: string): string => JSON.stringify({ type: "hello", jwt });

/** Opens event streams and WebSockets. Returns a function that waits for their ends, and checks them. */
async function subscribe(token: string, node: MemberProcess): Promise<() => Promise<void>> {
  const texts: Promise<string>[] = [];
  for (const path of ["/db/changes", "/db/watch?q=SELECT+1", "/cluster"])
    for (const type of ["text/event-stream", "application/x-ndjson"])
      texts.push((await callWith(token, node, `GET ${path}`, undefined, type)).text().catch(String));
  const hrana = once(await socketOf(node, "/", "hrana3", helloOf(token)), "close");
  const pipeline = once(await socketOf(node, "/v3/pipeline", "quolite-pipeline1", `Bearer ${token}`), "close");
  return async () => {
    for (const [place, text] of texts.entries())
      expect(await text).toContain(
        place % 2 === 0 ? `\nevent: end\ndata: {${denied}}\n\n` : `\n{"type":"end",${denied}}\n`,
      );
    expect([(await hrana)[0].code, (await pipeline)[0].code]).toEqual([1008, 4421]);
    await eventually(async () =>
      expect((await callWith(token, node, "GET /db/query?level=none&q=SELECT+1")).status).toBe(401),
    );
  };
}

/** Takes the write lock. Returns a function that waits for the rollback. */
async function transact(token: string, node: MemberProcess): Promise<() => Promise<void>> {
  const { tx } = JSON.parse(await (await callWith(token, node, "POST /db/transaction?mode=immediate")).text());
  const create = ["CREATE TABLE t(a)"];
  expect(await (await callWith(token, node, `POST /db/execute?tx=${tx}&seq=1`, create)).text()).toMatch(succeeded);
  return async () => {
    const response = await callWith(admin, node, "POST /db/execute", [...create, "DROP TABLE t"]);
    expect(await response.text()).toMatch(succeeded);
  };
}

/** Reads long responses slowly. Returns a function that waits until they break off. */
async function download(token: string, node: MemberProcess, requests: readonly (readonly [string, object?])[]) {
  let isSlow = true;
  const ends: Promise<unknown>[] = [];
  for (const [request, body] of requests) {
    const response = await callWith(token, node, request, body);
    expect(response.status, request).toBe(200);
    const sink = new WritableStream({ write: () => later(isSlow ? 500 : 0) });
    ends.push(Promise.resolve(response.body?.pipeTo(sink)).catch(() => request));
  }
  return async () => {
    isSlow = false;
    expect(await Promise.all(ends)).toEqual(requests.map(([request]) => request));
  };
}

const longReads = [
  ["POST /db/query", [endless]],
  ["POST /v3/cursor", { baton: null, batch: { steps: [{ stmt: { sql: endless } }] } }],
] as const;

async function withdraw(node: MemberProcess, name: string): Promise<void> {
  const response = await callWith(admin, node, `DELETE /tokens/${name}`);
  expect(response.status, await response.text()).toBe(200);
}

test("a withdrawn token loses its streams, WebSockets, downloads and transaction", { tags: "gate" }, async () => {
  const cluster = await idleCluster([], [...patient, ...noTimeouts, ...keyedFlags()]);
  const node = await cluster.add("bun", ["-http-threads", "1"]);
  await cluster.formUp();
  const [token, other] = [await createToken(node, "app", all), await createToken(node, "other", all)];
  const renewed = await socketOf(node, "/", "hrana3", helloOf(token));
  renewed.send(helloOf(other));
  const ends = [await subscribe(token, node), await download(token, node, longReads), await transact(token, node)];
  await withdraw(node, "app");
  for (const ended of ends) await ended();
  expect(renewed.readyState).toBe(WebSocket.OPEN);

  // A user who is not a token keeps their transaction.
  const { tx } = JSON.parse(await (await callWith(admin, node, "POST /db/transaction?mode=readonly")).text());
  expect((await callWith(admin, node, "DELETE /tokens/admin")).status).toBe(404);
  expect(await (await callWith(admin, node, `POST /db/query?tx=${tx}&seq=1`, ["SELECT 1"])).text()).toMatch(succeeded);
});

test("withdrawal and expiry take effect on all nodes, also if the leader is killed", async () => {
  const cluster = await idleCluster(["node", "deno"], [...noTimeouts, ...keyedFlags()]);
  await cluster.add("bun", ["-http-threads", "2"]);
  await cluster.formUp();
  const subscribeAll = (token: string, nodes = cluster.up) => Promise.all(nodes.map((node) => subscribe(token, node)));
  const follower = await cluster.follower();
  const fill = [`CREATE TABLE big AS ${endless} LIMIT 4000`];
  expect(await (await callWith(admin, follower, "POST /db/execute", fill)).text()).not.toContain("error");

  const brief = await createToken(follower, "brief", { ...all, expires: "20s" });
  const ends = [...(await subscribeAll(brief)), await transact(brief, follower)];
  for (const node of cluster.up)
    ends.push(await download(brief, node, [...longReads, ["POST /db/query?fmt=csv", [endless]]]));
  ends.push(await download(brief, follower, [["GET /db/backup"]]));
  for (const ended of ends) await ended();

  const [early, late] = [await createToken(follower, "early", all), await createToken(follower, "late", all)];
  const [leader, survivors] = [await cluster.leader(), await cluster.followers()];
  const [ofEarly, ofLate] = [await subscribeAll(early, survivors), await subscribeAll(late, survivors)];
  await withdraw(leader, "early");
  await leader.kill();
  for (const ended of ofEarly) await ended();
  const next = await cluster.follower();
  ofLate.push(await transact(late, next));
  await withdraw(next, "late");
  for (const ended of ofLate) await ended();
});

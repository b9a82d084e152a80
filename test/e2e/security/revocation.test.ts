/** Revoking a token, or its expiry, closes everything that was opened with it. */
import { once } from "node:events";
import { request as httpRequest } from "node:http";
import { text as textOf } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { eventually, idleCluster, later } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { runtimesFor } from "../../support/tier.ts";
import { admin, callWith, createToken, keyedFlags } from "../exactly-once/keyed-calls.ts";

const all = { perms: ["all"] };
const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT hex(zeroblob(5000)) FROM n";
/** No timeout may end a transaction in place of the revocation. */
const noTimeouts = ["-tx-idle-max", "5m", "-tx-lock-max", "5m"];
const succeeded = /^\{"results"(?!.*error)/;
const denied = '"reason":"denied","message":"the token is no longer valid, or its rights have changed"';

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

test("revoking a token ends its streams, WebSockets, downloads and transaction", async () => {
  const cluster = await idleCluster([], [...longRaftTimeouts, ...noTimeouts, ...keyedFlags()]);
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

test("a rotation keeps a token's streams and keys, and new rules end what was opened under the old ones", async () => {
  const cluster = await idleCluster([], [...longRaftTimeouts, ...noTimeouts, ...keyedFlags()]);
  const leader = await cluster.add("bun");
  const node = await cluster.add("bun", ["-http-threads", "1"]);
  await cluster.formUp();
  const change = async (body: object) =>
    JSON.parse(await (await callWith(admin, leader, "PATCH /tokens/app", body)).text());
  const insert = async (secret: string): Promise<string> => {
    const headers = {
      authorization: `Bearer ${secret}`,
      "content-type": "application/json",
      "idempotency-key": "sale-1",
    };
    const body = '["INSERT INTO sales DEFAULT VALUES"]';
    return (await fetch(`${node.url}/db/execute`, { method: "POST", headers, body })).text();
  };
  await callWith(admin, leader, "POST /db/execute", ["CREATE TABLE sales(a)"]);
  const old = await createToken(node, "app", all);
  const changes = (await callWith(old, node, "GET /db/changes", undefined, "text/event-stream")).text();
  const first = await insert(old);
  expect(first).toMatch(succeeded);
  const { secret } = await change({ rotate: "1h" });
  expect([await insert(secret), await insert(old)]).toEqual([first, first]);
  await callWith(admin, leader, "POST /db/execute", ["INSERT INTO sales VALUES('after the rotation')"]);

  const socket = await socketOf(node, "/", "hrana3", helloOf(old));
  const ends = [await download(old, node, longReads), await transact(secret, node)];
  await change({ perms: ["query"], tables: { other: ["read"] } });
  for (const ended of ends) await ended();
  expect(await changes).toMatch(/after the rotation.*"reason":"denied"/s);
  const ask = async (request: object): Promise<string> => {
    socket.send(JSON.stringify({ type: "request", request_id: 1, request: { stream_id: 1, ...request } }));
    return (await once(socket, "message"))[0].data;
  };
  await ask({ type: "open_stream" });
  expect(await ask({ type: "execute", stmt: { sql: "SELECT * FROM sales" } })).toContain("may not read table sales");

  await change({ rotate: "0s" });
  await once(socket, "close");
  await eventually(async () => expect((await callWith(secret, node, "GET /db/query?q=SELECT+1")).status).toBe(401));
});

/** Sends a request except for its body. Returns a function that sends it, chunked unless the path ends with `timings`. */
function holdBack(token: string, node: MemberProcess, path: string, body: string, type = "application/json") {
  const length = path.endsWith("timings") ? { "content-length": body.length } : {};
  const headers = { authorization: `Bearer ${token}`, "content-type": type, ...length };
  const request = httpRequest(node.url + path, { method: "POST", headers, agent: false });
  const answered = once(request, "response");
  request.flushHeaders();
  return async () => {
    request.end(body);
    const [response] = await answered;
    return `${path} ${response.statusCode} ${await textOf(response)}`;
  };
}

test.for(runtimesFor("bun").flatMap((runtime) => [0, 1].map((threads) => [runtime, threads] as const)))(
  "a request whose body arrives after its token was revoked is not executed, on %s with %i HTTP threads",
  async ([runtime, threads]) => {
    const cluster = await idleCluster([], [...longRaftTimeouts, ...keyedFlags()]);
    const node = await cluster.add(runtime, ["-http-threads", `${threads}`]);
    await cluster.formUp();
    const ask = async (request: string, body?: object) => (await callWith(admin, node, request, body)).text();
    for (const name of ["shop", "next", "other"]) await ask(`POST /databases/${name}`);
    const [app, kept] = [await createToken(node, "app", all), await createToken(node, "kept", all)];
    const tenant = await createToken(node, "tenant", { ...all, db: "shop" });
    const other = await createToken(node, "other", { ...all, db: "other" });
    const sql = "CREATE TABLE late(a)";
    const held = [app, tenant].flatMap((token) => [
      holdBack(token, node, "/db/execute", JSON.stringify([sql])),
      holdBack(token, node, "/db/execute?db=shop&timings", JSON.stringify([sql])),
      holdBack(token, node, "/v1/execute", JSON.stringify({ stmt: { sql } })),
      holdBack(token, node, "/db/load", `${sql};`, "text/plain"),
      holdBack(token, node, "/db/import?table=late", "a\n1\n", "text/csv"),
    ]);
    held.push(holdBack(app, node, "/tokens/heir", JSON.stringify(all)));
    const honest = [kept, other].flatMap((token) =>
      ["/db/query", "/db/query?timings"].map((path) => holdBack(token, node, path, '["SELECT 6 * 7"]')),
    );
    await later(500);
    await withdraw(node, "app");
    await ask("PATCH /databases/shop", { name: "closed" });
    await ask("PATCH /databases/next", { name: "shop" });
    for (const finish of held) expect(await finish()).toMatch(/^\S+ 401 /);
    for (const finish of honest) expect(await finish()).toContain("[[42]]");
    for (const query of ["", "?db=shop", "?db=closed"])
      expect(await ask(`GET /db/tables${query}`)).toBe('{"tables":[]}');
    expect(await ask("GET /tokens")).not.toContain("heir");
  },
);

test("token revocation and expiry take effect on all nodes, even if the leader is killed", async () => {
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

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { beforeAll, describe, expect, test } from "vitest";
import { workspace } from "../process/node-fixture.ts";
import { ask, handOver, numberOf, sharedCluster, startCluster, write } from "./cluster-fixture.ts";

const bump = "UPDATE counter SET n = n + 1 RETURNING n";
const stmt = (sql: string) => ({ type: "execute", stmt: { sql } });

async function post(node: { url: string }, path: string, body: unknown, key: string | Record<string, string> = {}) {
  const own = typeof key === "string" ? { "idempotency-key": key } : key;
  const init = { method: "POST", headers: { "content-type": "application/json", ...own }, body: JSON.stringify(body) };
  const response = await fetch(node.url + path, init);
  const { status, headers } = response;
  const text = await response.text();
  return { status, text, key: headers.get("idempotency-key"), isReplayed: headers.has("idempotency-replayed") };
}

describe("Idempotency-Key", () => {
  const shared = sharedCluster(["node", "bun", "deno"]);
  const gate = { tags: "gate" };
  const count = async (query = "") => numberOf(await shared.cluster.leader(), "SELECT n FROM counter", query);
  const roles = async () => {
    const leader = await shared.cluster.leader();
    return { leader, follower: shared.cluster.up.find((node) => node !== leader) ?? leader };
  };
  beforeAll(async () => {
    const { leader } = await roles();
    await post(leader, "/databases/acme", undefined);
    for (const query of ["", "?db=acme"])
      await post(leader, `/db/execute${query}`, ["CREATE TABLE counter AS SELECT 0 AS n"]);
  });

  test.each([
    ["/db/execute?timings", [bump]],
    ["/db/request?transaction", ["SELECT random()", bump]],
    ["/db/execute?db=acme", [bump]],
    ["/v1/execute", { stmt: { sql: bump } }],
    ["/v2/pipeline", { requests: [stmt("BEGIN"), stmt(bump), stmt("COMMIT"), { type: "close" }] }],
    ["/dev/acme/v3/pipeline", { requests: [stmt(bump)] }],
    ["/v3/cursor", { batch: { steps: [{ stmt: { sql: bump } }] } }],
  ])("%s runs once, however many copies reach the nodes", gate, async (path, body) => {
    const query = path.includes("acme") ? "?db=acme" : "";
    const before = await count(query);
    const toAll = () => Promise.all(shared.cluster.up.map((node) => post(node, path, body, path)));
    const answers = [...(await toAll()), ...(await toAll())];
    for (const answer of answers) expect(answer).toMatchObject({ status: 200, text: answers[0]?.text, key: path });
    expect(answers.filter(({ isReplayed }) => !isReplayed)).toHaveLength(1);
    expect(await count(query)).toBe(before + 1);
  });

  test("a bad key gets a clear error and changes nothing", gate, async () => {
    const { leader, follower } = await roles();
    const numbered = (seq: string) => ({ "idempotency-key": "numbered", "idempotency-seq": seq });
    await post(leader, "/db/execute", [bump], "used");
    await post(leader, "/db/execute", [bump], numbered("5"));
    const before = await count();
    const { tx } = JSON.parse((await post(leader, "/db/transaction?mode=readonly", {})).text);
    for (const [path, body, key, status, message] of [
      ["/db/execute", [bump, bump], "used", 422, "other statements"],
      ["/db/execute?pretty", [bump], "used", 422, "or options"],
      ["/v1/execute", { stmt: { sql: bump } }, "used", 422, "IDEMPOTENCY_KEY_REUSED"],
      ["/db/execute", [bump], numbered("4"), 409, "at least 5 for this idempotency key, found 4"],
      ["/db/execute", [bump], numbered("-1"), 400, "whole number"],
      ["/db/execute", [bump], { "idempotency-seq": "1" }, 400, "needs the header"],
      ["/db/execute", [bump], "", 400, "1 to 255"],
      ["/db/execute", [bump], "x".repeat(256), 400, "found 256"],
      ["/db/execute", [bump], "é", 400, "ASCII"],
      ["/db/execute", { once: [7], request: [bump] }, {}, 400, "expected"],
      ["/db/execute?queue", [bump], "new", 400, "with queue"],
      [`/db/execute?tx=${tx}&seq=1`, [bump], "new", 400, "with tx"],
      ["/db/load", [], "new", 400, "with /db/load"],
      ["/db/import?table=t", [], "new", 400, "with /db/import"],
      ["/v2/pipeline", { requests: [stmt(bump), stmt("BEGIN")] }, "new", 501, "leaves a transaction open"],
    ] as const)
      for (const node of [leader, follower])
        expect(await post(node, path, body, key), path).toMatchObject({
          status,
          text: expect.stringContaining(message),
        });
    await post(leader, `/db/transaction/rollback?tx=${tx}&seq=1`, {});
    expect(await count()).toBe(before);
  });

  test("reads ignore it, and so do the requests of a libSQL transaction", gate, async () => {
    const { follower } = await roles();
    for (const path of ["/db/query", "/db/request", "/db/request?level=strong"]) {
      const read = () => post(follower, path, ["SELECT random()"], "read");
      expect((await read()).text).not.toBe((await read()).text);
    }
    const before = await count();
    const begun = await post(follower, "/v2/pipeline", { requests: [stmt("BEGIN IMMEDIATE"), stmt(bump)] }, "begin");
    await post(follower, "/v2/pipeline", { baton: JSON.parse(begun.text).baton, requests: [stmt("COMMIT")] }, "commit");
    expect(await count()).toBe(before + 1);
  });

  test("the table of keys is hidden and protected", gate, async () => {
    const { leader } = await roles();
    await post(leader, "/databases/fresh", undefined);
    await post(leader, "/db/execute?db=fresh", ["CREATE TABLE counter AS SELECT 0 AS n"]);
    for (const query of ["", "db=fresh"]) {
      const changes = await fetch(`${leader.url}/db/changes?${query}`);
      await post(leader, `/db/execute?${query}`, { once: ["é\n", 1], request: [bump] });
      await post(leader, `/db/execute?${query}`, ["CREATE TABLE last_change(x)"], "last");
      let events = "";
      for await (const text of changes.body?.pipeThrough(new TextDecoderStream()) ?? []) {
        events += text;
        if (events.includes("last_change")) break;
      }
      expect(events).toMatch(/^(?!.*sqlite_requests).*UPDATE/s);
      for (const path of ["/db/tables?", "/db/backup?fmt=sql&"])
        expect((await ask(leader, path + query)).text).toMatch(/^(?!.*sqlite_requests).*counter/s);
      for (const sql of ["DELETE FROM sqlite_requests", "DROP TABLE sqlite_requests"])
        expect((await post(leader, `/db/execute?${query}`, [sql])).text).toContain("may not be");
    }
  });

  test("a tenant without room for the key gets a refusal, and nothing is written", gate, async () => {
    const { leader } = await roles();
    const fillers = Array.from({ length: 14 }, (_, at) => `CREATE TABLE t${at}(x)`);
    await post(leader, "/databases/full", { limits: { bytes_max: 16 * 4096 } });
    await post(leader, "/db/execute?db=full", ["CREATE TABLE counter AS SELECT 0 AS n", ...fillers]);
    const refused = await post(leader, "/db/execute?db=full", [bump], "key");
    expect(refused).toMatchObject({ status: 501, text: expect.stringContaining("is full") });
    expect(await count("?db=full")).toBe(0);
  });

  test("a file with something else in the table's place is not loaded", gate, async () => {
    const path = join(workspace(), "view.sqlite");
    const file = new DatabaseSync(path);
    file.exec("CREATE VIEW zqlite_requests AS WITH c(key) AS (SELECT 1 UNION ALL SELECT 1 FROM c) SELECT * FROM c");
    file.close();
    const body = Buffer.from(readFileSync(path, "latin1").replaceAll("zqlite", "sqlite"), "latin1");
    const refused = await ask((await roles()).leader, "/db/load?db=acme", { method: "POST", body });
    expect(refused).toMatchObject({ status: 400, text: expect.stringContaining("sqlite_requests is not the one") });
  });

  test("VACUUM gives tenants of different sizes the same schema again, and keeps their keys", gate, async () => {
    const { leader } = await roles();
    const tenants = ["small", "large"];
    const inEach = (path: string, sql: string, key?: string) =>
      Promise.all(tenants.map((name) => post(leader, `${path}?db=${name}`, [sql], key)));
    const schemaCount = async () =>
      new Set((await inEach("/db/query", "SELECT * FROM sqlite_schema")).map(({ text }) => text)).size;
    for (const [at, name] of tenants.entries()) {
      await post(leader, `/databases/${name}`, undefined);
      await post(leader, `/db/execute?db=${name}`, [`CREATE TABLE counter AS SELECT 0 n, zeroblob(${at * 9000}) b`]);
    }
    await inEach("/db/execute", bump, "first");
    expect(await schemaCount()).toBe(2);
    await inEach("/db/execute", "VACUUM");
    expect(await schemaCount()).toBe(1);
    expect(await inEach("/db/execute", bump, "first")).toMatchObject([{ isReplayed: true }, { isReplayed: true }]);
  });

  test("browsers may send it", gate, async () => {
    const init = { method: "OPTIONS", headers: { "access-control-request-headers": "idempotency-key" } };
    const { headers } = await fetch(`${(await roles()).leader.url}/db/execute`, init);
    expect(headers.get("access-control-allow-headers")).toMatch(/Authorization.*Idempotency-Key, Idempotency-Seq/);
  });

  test("a key outlasts an election, VACUUM, a restart of all nodes, a new member and a restore", async () => {
    const { cluster } = shared;
    const { leader, follower } = await roles();
    const send = (key = "lasting") => post(follower, "/db/execute", [bump], key);
    const replay = { ...(await send()), isReplayed: true };
    await handOver(cluster, follower);
    await write(leader, "VACUUM");
    expect(await send()).toEqual(replay);
    const nodes = cluster.up;
    await Promise.all(nodes.map((node) => node.kill()));
    await Promise.all(nodes.map((node) => node.start()));
    await cluster.leader();
    expect(await send()).toEqual(replay);
    await post(await cluster.leader(), "/snapshot?trailing_logs=0", undefined);
    const added = await cluster.add("node");
    await added.start(["-join", leader.raftAddress]);
    await handOver(cluster, added);
    expect(await send()).toEqual(replay);
    const body = await (await fetch(`${leader.url}/db/backup`)).arrayBuffer();
    const afterBackup = await send("after the backup");
    expect((await ask(leader, "/db/load", { method: "POST", body })).status).toBe(200);
    expect(await send()).toEqual(replay);
    expect(await send("after the backup")).toEqual(afterBackup);
  });
});

test("each user has their own keys, also on serving threads, and keys expire after -request-keys-keep", async () => {
  const file = join(workspace(), "users.json");
  const users = ["ann", "bob"].map((username) => ({ username, password: "secret", perms: ["execute"] }));
  writeFileSync(file, JSON.stringify([...users, { username: "*", perms: ["status", "ready", "query"] }]));
  const node = (await startCluster(["node"], ["-auth", file, "-http-threads=2", "-request-keys-keep=2s"])).node(1);
  const isReplayed = async (user: string, key = "key") => {
    const headers = { authorization: `Bearer ${user}:secret`, "idempotency-key": key, connection: "close" };
    return (await post(node, "/db/execute", ["CREATE TABLE IF NOT EXISTS t(x)"], headers)).isReplayed;
  };
  expect([await isReplayed("ann"), await isReplayed("ann"), await isReplayed("bob")]).toEqual([false, true, false]);
  await expect.poll(async () => (await isReplayed("bob", crypto.randomUUID())) || isReplayed("ann")).toBe(false);
});

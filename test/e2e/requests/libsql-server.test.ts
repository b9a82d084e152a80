/** The routes of libSQL's server, its ways to name a database, and the plain BEGIN of its drivers. */
import { createHash } from "node:crypto";
import { request } from "node:http";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { WebSocket } from "web-socket-library";
import { ask, eventually, sharedCluster, startCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { startNode } from "../../support/node-fixture.ts";
import { pinnedCodesHash, pinnedCodesSql } from "../../support/sample-vectors.ts";

const users = join(import.meta.dirname, "../../fixtures/public-status.json");

/** `fetch` can't set `Host`. */
function send(
  { url }: { url: string },
  path: string,
  body: unknown,
  headers: Record<string, string> = {},
  method = "POST",
) {
  return new Promise<{ status: number | undefined; text: string; location: string | undefined }>((resolve, reject) => {
    request(url + path, { method, headers }, async (response) => {
      const text = Buffer.concat(await response.toArray()).toString();
      resolve({ status: response.statusCode, text, location: response.headers.location });
    })
      .on("error", reject)
      .end(typeof body === "string" ? body : JSON.stringify(body));
  });
}

const statements = async (node: { url: string }, list: readonly unknown[], headers = {}) =>
  JSON.parse((await send(node, "/", { statements: list }, headers)).text);
const onStream = async (node: MemberProcess, baton: string | null, sql: string) =>
  JSON.parse((await send(node, "/v2/pipeline", { baton, requests: [{ type: "execute", stmt: { sql } }] })).text);

/** Increments a counter from eight clients at once, each in a transaction that reads it first. Returns their errors. */
async function increment(node: MemberProcess, begin: string) {
  await statements(node, ["DROP TABLE IF EXISTS counter", "CREATE TABLE counter AS SELECT 0 AS n"]);
  const client = async () => {
    let baton = null;
    for (const sql of [begin, "SELECT n FROM counter", "UPDATE counter SET n = n + 1", "COMMIT"]) {
      const response = await onStream(node, baton, sql);
      if (response.results[0].type === "error") return [`${sql}: ${response.results[0].error.code}`];
      baton = response.baton;
    }
    return [];
  };
  return (await Promise.all(Array.from({ length: 8 }, client))).flat();
}

describe("a cluster with -http-db-domain and -tx-immediate", () => {
  const shared = sharedCluster(
    ["node", "bun", "deno"],
    ["-http-db-domain", "db.test", "-tx-immediate", "-http-threads", "1"],
  );
  let node: MemberProcess;
  beforeAll(async () => {
    node = await shared.cluster.follower();
    await statements(node, ["CREATE TABLE here AS SELECT 'default' AS name"]);
    expect((await send(node, "/v1/namespaces/acme/create", { max_db_size: "2mb", dump_url: null })).status).toBe(200);
    await send(node, "/db/execute?db=acme", ["CREATE TABLE here AS SELECT 'acme' AS name"]);
    // A node that has restarted must know of the named databases too.
    await node.stop();
    await node.start();
    await eventually(async () =>
      expect((await send(node, "/db/query?db=acme&level=none", ["SELECT * FROM here"])).text).toContain("acme"),
    );
  });

  test("POST / binds and returns every kind of value", async () => {
    const params = '[9007199254740993, 2.0, "é\\"}", null, true, {"base64":"AP8"}]';
    const body = `{"statements":[{"q":"SELECT ? a, ?, ?, ?, ?, ?, 1e999","params":${params}},{"params":{"x":1,"@y":2},"q":"SELECT :x + @y"}]}`;
    const { text } = await send(node, "/", body);
    expect(text).toContain('"rows":[[9007199254740993,2.0,"é\\"}",null,1,{"base64":"AP8"},null]]');
    const numbers = { rows_read: 1, rows_written: 0, query_duration_ms: expect.any(Number) };
    expect(JSON.parse(text)[1]).toEqual({ results: { columns: [":x + @y"], rows: [[3]], ...numbers } });
  });

  test("POST / stops at an error, and rolls back only an explicit transaction", async () => {
    const list = ["CREATE TABLE t(a)", "BEGIN", "INSERT INTO t VALUES(1)", "SELECT missing", "COMMIT"];
    expect((await statements(node, list)).slice(2)).toMatchObject([
      { results: { rows_written: 1 } },
      { error: expect.stringContaining("no such column") },
      null,
    ]);
    expect((await send(node, "/", { statements: ["BEGIN", "INSERT INTO t VALUES(2)"] })).status).toBe(400);
    expect(await statements(node, ["SELECT * FROM t"])).toMatchObject([{ results: { rows: [] } }]);
  });

  test("POST / has no effect if a statement is malformed, even one that depends on an earlier one", async () => {
    const create = ["PRAGMA recursive_triggers=1", "CREATE TABLE fresh(a)"];
    for (const malformed of [
      "INSRT",
      "INSERT INTO fresh VALUES(1) x",
      "SELECT 'a",
      "SELECT (",
      "ALTER TABLE fresh ADD b(",
      "SELECT 1; SELECT 2",
      "",
    ])
      expect((await send(node, "/", { statements: [...create, malformed] })).status, malformed).toBe(400);
    for (const more of [
      ["DROP TABLE here", "CREATE TABLE here(a,,)"],
      ["SELECT missing", "INSRT"],
    ])
      expect((await send(node, "/", { statements: [...create, ...more] })).status).toBe(400);
    expect(
      await statements(node, ["PRAGMA recursive_triggers", ...create, "INSERT INTO fresh VALUES(1)"]),
    ).toMatchObject([{ results: { rows: [[0]] } }, { results: {} }, { results: {} }, { results: { rows_written: 1 } }]);
  });

  test("POST / returns a result that is larger than its buffers", async () => {
    const [{ results }] = await statements(node, [
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30000) SELECT i FROM n",
    ]);
    expect(results.rows.flat()).toEqual(Array.from({ length: 30_000 }, (_, at) => at + 1));
  });

  test.each(["[]", "{}", "next=home", "x".repeat(100_000)])(
    "POST / redirects a body without statements to the console (%#)",
    async (body) => expect(await send(node, "/", body)).toMatchObject({ status: 302, location: "/console/" }),
  );

  test.each([
    '{"statements":[7]}',
    '{"statements":[{"q":"SELECT ?","params":[[]]}]}',
    '{"statements":[{}]}',
    '{"statements":[]} x',
  ])("POST / refuses the body %s", async (body) =>
    expect(await send(node, "/", body)).toMatchObject({ status: 400, text: expect.stringContaining('"error":') }),
  );

  test("POST / refuses malformed statements that follow a long field", async () => {
    expect((await send(node, "/", { note: "x".repeat(100_000), statements: [7] })).status).toBe(400);
  });

  test("/health, /version and /dump answer as in libSQL", async () => {
    expect(await ask(node, "/health")).toMatchObject({ status: 200, text: "" });
    expect((await ask(node, "/version")).text).toMatch(/^quolite \d+\.\d+\.\d+\S* \(.+\)$/);
    expect((await ask(node, "/dump", { headers: { "x-namespace": "acme" } })).text).toContain(
      "VALUES('acme');\nCOMMIT;",
    );
  });

  test("/dump?preserve_row_ids=true keeps row IDs through a load, from the leader and from a follower", async () => {
    await send(node, "/v1/namespaces/gaps/create", {});
    const rows = ["CREATE TABLE t(name TEXT PRIMARY KEY)", "INSERT INTO t(rowid, name) VALUES(7, 'a'), (3, 'b')"];
    await send(node, "/db/execute?db=gaps", rows);
    expect((await ask(node, "/dev/gaps/dump?preserve_row_ids=false")).text).toContain(`"t" VALUES('b')`);
    for (const source of [node, await shared.cluster.leader()]) {
      const { text } = await ask(source, "/dev/gaps/dump?preserve_row_ids=true");
      await send(node, "/db/load?db=gaps", `DROP TABLE t; ${text}`);
      expect((await send(node, "/db/query?db=gaps", ["SELECT rowid, name FROM t ORDER BY 1"])).text).toContain(
        '[[3,"b"],[7,"a"]]',
      );
    }
  });

  test("a follower passes on the warning about a dump that calls an unknown function", async () => {
    await send(node, "/v1/namespaces/lacking/create", {});
    expect(
      await ask(node, "/db/load?db=lacking", { method: "POST", body: "CREATE TABLE t(id DEFAULT (uuid4()))" }),
    ).toMatchObject({ status: 200, warning: "table t: unknown function: uuid4()" });
  });

  test.each([
    [{ "x-namespace": "acme" }, "", "acme"],
    [{ host: "ACME.db.test:8080" }, "", "acme"],
    [{ host: "acme.db.test", "x-namespace": "default" }, "", "default"],
    [{ host: "other.db.test", "x-namespace": "other" }, "?db=acme", "acme"],
    [{ host: "default.db.test" }, "", "default"],
    [{ host: "acme.localhost" }, "", "acme is a database, but"],
    [{ host: "app.localhost" }, "", "default"],
    [{ host: "other.db.test" }, "", "no such database: other"],
    [{ "x-namespace": "a&db=acme" }, "", "name"],
  ])("the headers %j with the query '%s' select %s, over HTTP and WebSockets", async (headers, search, expected) => {
    const stmt = { sql: "SELECT name AS n FROM here" };
    expect((await send(node, `/v1/execute${search}`, { stmt }, headers)).text).toContain(expected);
    expect((await send(node, `/db/query${search}`, [stmt.sql], headers)).text).toContain(expected);
    const socket = new WebSocket(`${node.url.replace("http", "ws")}/${search}`, "hrana3", { headers });
    const requests = [
      { type: "open_stream", stream_id: 1 },
      { type: "execute", stream_id: 1, stmt },
    ];
    const messages = [
      { type: "hello", jwt: null },
      ...requests.map((one, id) => ({ type: "request", request_id: id, request: one })),
    ];
    socket.on("open", () => messages.map((message) => socket.send(JSON.stringify(message))));
    const last = await new Promise((resolve) =>
      socket.on("message", (data) => /error|"rows"/.test(String(data)) && resolve(String(data))),
    );
    socket.terminate();
    expect(last).toContain(expected);
  });

  test("POST / selects a database by its path, and refuses a misspelled db", async () => {
    const body = { statements: ["SELECT * FROM here"] };
    expect((await send(node, "/dev/acme/", body)).text).toContain('[["acme"]]');
    expect((await send(node, "/?database=acme", body)).status).toBe(400);
  });

  test("a redirect to the leader keeps the database of the host name", async () => {
    const follower = await shared.cluster.follower();
    const { location } = await send(follower, "/db/execute?redirect", ["DELETE FROM here"], { host: "acme.db.test" });
    expect(location).toMatch(/\/db\/execute\?redirect&db=acme$/);
  });

  test("a namespace can be forked and deleted, and an option that can't take effect is refused", async () => {
    expect((await send(node, "/v1/namespaces/acme/fork/copy", "")).status).toBe(200);
    expect(JSON.parse((await ask(node, "/databases/acme")).text).limits).toEqual({ bytes_max: 2_000_000 });
    expect(await statements(node, ["SELECT * FROM here"], { "x-namespace": "copy" })).toMatchObject([
      { results: { rows: [["acme"]] } },
    ]);
    expect((await send(node, "/v1/namespaces/copy", "", {}, "DELETE")).status).toBe(200);
    expect((await send(node, "/v1/namespaces/acme/fork/copy", { timestamp: "2026-01-01T00:00:00" })).text).toContain(
      '"timestamp" is not supported',
    );
    expect((await send(node, "/v1/namespaces/copy/create", { jwt_key: "k" })).status).toBe(400);
    expect((await send(node, "/v1/namespaces/acme/config", {})).status).toBe(404);
    expect((await ask(node, "/databases/copy")).status).toBe(404);
  });

  test.each(["BEGIN", "BEGIN DEFERRED TRANSACTION;"])(
    "transactions that start with %s wait for each other",
    async (begin) => {
      expect(await increment(node, begin)).toEqual([]);
      expect(await statements(node, ["SELECT n FROM counter"])).toMatchObject([{ results: { rows: [[8]] } }]);
    },
  );

  test("a deferred transaction of quolite's own API still takes no lock", async () => {
    const { tx } = JSON.parse((await send(node, "/db/transaction?mode=deferred", "")).text);
    await statements(node, ["CREATE TABLE meanwhile(a)"]);
    expect((await send(node, `/db/transaction/commit?tx=${tx}&seq=1`, "")).status).toBe(200);
  });

  test("every runtime computes the same keys for a vector index", async () => {
    for (const each of shared.cluster.up) {
      const [{ values }] = JSON.parse((await send(each, "/db/query?level=none", [pinnedCodesSql])).text).results;
      expect(createHash("sha256").update(values.join()).digest("hex")).toBe(pinnedCodesHash);
    }
  });
});

test("without its flag, a host name selects nothing and is logged once, and with -tx-parallel a plain BEGIN takes no lock", async () => {
  const node = (await startCluster(["bun"], ["-tx-immediate", "-tx-parallel"])).node(1);
  for (const host of ["acme.localhost", "globex.localhost"])
    await statements(node, ["CREATE TABLE IF NOT EXISTS t(a)"], { host });
  await eventually(() => expect(node.server.output.match(/set -http-db-domain/g)).toHaveLength(1));
  const batons = [];
  for (const value of [1, 2])
    batons.push(
      (await onStream(node, (await onStream(node, null, "BEGIN")).baton, `INSERT INTO t VALUES(${value})`)).baton,
    );
  for (const baton of batons) await onStream(node, baton, "COMMIT");
  expect(await statements(node, ["SELECT a FROM t"])).toMatchObject([{ results: { rows: [[1], [2]] } }]);
});

test("a node with a cluster key and no users asks a libSQL client for a token", async () => {
  const node = await startNode("bun", undefined, ["-cluster-key", keyFile]);
  expect(await send(node, "/v2/pipeline", { requests: [] })).toMatchObject({
    status: 401,
    text: expect.stringContaining("send a token with the permission query"),
  });
});

test("POST / runs in a token's database with the token's permissions", async () => {
  const node = await startNode("bun", undefined, ["-cluster-key", keyFile, "-auth", users]);
  const admin = { authorization: `Bearer ${adminSecret}` };
  await send(node, "/v1/namespaces/acme/create", {}, admin);
  await statements(node, ["CREATE TABLE t AS SELECT 7"], { ...admin, "x-namespace": "acme" });
  const { secret } = JSON.parse((await send(node, "/tokens/reader", { perms: ["query"], db: "acme" }, admin)).text);
  const found = await statements(node, ["SELECT * FROM t", "DELETE FROM t"], { authorization: `Bearer ${secret}` });
  expect(found).toMatchObject([{ results: { rows: [[7]] } }, { error: expect.stringContaining("may only read") }]);
  expect((await send(node, "/", { statements: [] })).status).toBe(401);
  expect(await send(node, "/", "next=home")).toMatchObject({ status: 302, location: "/console/" });
});

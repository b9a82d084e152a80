import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { beforeAll, describe, expect, test } from "vitest";
import { wholeSchema } from "../../../src/core/sql/words/mod.ts";
import { ask, handOver, numberOf, sharedCluster, startCluster, write } from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { anyRuntime, anyRuntimes, isFullTier } from "../../support/tier.ts";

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
  const shared = sharedCluster(anyRuntimes);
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
  ])(
    "a request to %s with an Idempotency-Key runs once, however many duplicates reach the nodes",
    async (path, body) => {
      const query = path.includes("acme") ? "?db=acme" : "";
      const before = await count(query);
      const toAll = () => Promise.all(shared.cluster.up.map((node) => post(node, path, body, path)));
      const answers = [...(await toAll()), ...(await toAll())];
      for (const answer of answers) expect(answer).toMatchObject({ status: 200, text: answers[0]?.text, key: path });
      expect(answers.filter(({ isReplayed }) => !isReplayed)).toHaveLength(1);
      expect(await count(query)).toBe(before + 1);
    },
  );

  test("an invalid or reused idempotency key is rejected with a clear error, and nothing is written", async () => {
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
      ["/db/execute", { once: [""], request: [bump] }, {}, 400, "1 to 255"],
      [`/db/execute?tx=${tx}&seq=1`, { once: ["new"], request: [bump] }, {}, 400, "with tx"],
      [
        "/v2/pipeline",
        { once: ["new"], request: { requests: [stmt(bump), stmt("BEGIN")] } },
        {},
        501,
        "transaction open",
      ],
      ["/db/execute", [bump], "", 400, "is empty"],
      ["/db/execute?queue", [bump], "", 400, "is empty"],
      ["/db/import?table=refused&once=7", { a: 1 }, {}, 400, "expected"],
      ["/v2/pipeline", { requests: [stmt(bump), stmt("CREATE TEMP TABLE s(x)")] }, "new", 501, "temporary objects"],
      ["/db/execute", { once: [7], request: [bump] }, {}, 400, "expected"],
    ] as const)
      for (const node of [leader, follower])
        expect(await post(node, path, body, key), path).toMatchObject({
          status,
          text: expect.stringContaining(message),
        });
    await post(leader, `/db/transaction/rollback?tx=${tx}&seq=1`, {});
    expect(await count()).toBe(before);
  });

  test("the requests of an open transaction need no key, and their responses omit the header", async () => {
    const { leader, follower } = await roles();
    for (const node of [leader, follower]) {
      const before = await count();
      const { tx } = JSON.parse((await post(node, "/db/transaction", {})).text);
      expect(await post(node, `/db/execute?tx=${tx}&seq=1`, [bump], "same")).toMatchObject({ status: 200, key: null });
      await post(node, `/db/transaction/commit?tx=${tx}&seq=2`, {}, "same");
      expect(await count()).toBe(before + 1);
    }
  });

  test("a first pipeline with a key can't commit after OR ROLLBACK has ended its transaction", async () => {
    const { leader } = await roles();
    await post(leader, "/db/execute", ["CREATE TABLE filled(a NOT NULL)"]);
    const before = await count();
    const requests = [stmt("BEGIN"), stmt("INSERT OR ROLLBACK INTO filled VALUES(NULL)"), stmt(bump)];
    for (const node of shared.cluster.up) await post(node, "/v2/pipeline", { requests }, "after rollback");
    expect(await count()).toBe(before);
  });

  test("a queued write with a key runs once, after the earlier ones, and is answered like them", async () => {
    const { leader, follower } = await roles();
    await post(follower, "/db/execute?queue", ["UPDATE counter SET n = 100"]);
    const first = await post(follower, "/db/execute?queue", [bump], "queued");
    expect(first).toMatchObject({ status: 200, key: "queued", isReplayed: false });
    expect(JSON.parse(first.text)).toEqual({ results: [], sequence_number: expect.any(Number) });
    expect(await post(leader, "/db/execute?queue&wait", [bump], "queued")).toMatchObject({ isReplayed: true });
    const failing = await post(follower, "/db/execute?queue&transaction", [bump, "DELETE FROM nowhere"], "failing");
    expect(JSON.parse(failing.text)).toMatchObject({ results: [], error: "no such table: nowhere" });
    expect(await post(follower, "/db/execute?queue&wait", [], "barrier")).toMatchObject({ status: 200 });
    expect(await count()).toBe(101);
  });

  test.each(["", "?db=acme"])("SQL for /db/load%s with a key runs once, but never passes for loaded", async (query) => {
    const { leader, follower } = await roles();
    const dump = `BEGIN; CREATE TABLE IF NOT EXISTS loaded(a); ${bump}; COMMIT;`;
    const load = async (node: { url: string }, key: string) => {
      const init = { method: "POST", headers: { "idempotency-key": key }, body: dump };
      const response = await fetch(`${node.url}/db/load${query}`, init);
      return [response.status, response.headers.has("idempotency-replayed"), await response.text()];
    };
    const before = await count(query);
    const first = await load(follower, "dump");
    expect(first).toEqual([200, false, expect.any(String)]);
    for (const node of [leader, follower]) expect(await load(node, "dump")).toEqual([200, true, first[2]]);
    await post(leader, `/db/execute${query}`, ["DROP TABLE loaded"]);
    expect(await load(follower, "dump")).toEqual([422, false, expect.stringContaining("list of tables changed")]);
    expect(await count(query)).toBe(before + 1);
    expect(await load(follower, "dump again")).toEqual([200, false, expect.any(String)]);
  });

  test.each(["/db/load?db=acme", "/boot"])("a SQLite file for %s can't have a key", async (path) => {
    const { leader } = await roles();
    const body = await (await fetch(`${leader.url}/db/backup?db=acme`)).arrayBuffer();
    const response = await fetch(leader.url + path, { method: "POST", headers: { "idempotency-key": "file" }, body });
    expect([response.status, await response.text()]).toEqual([501, expect.stringContaining("leave the key out")]);
  });

  test.each(["é", "x".repeat(12_000)])(
    "a non-ASCII or very long idempotency key deduplicates requests (case %#)",
    async (key) => {
      const { follower } = await roles();
      await post(follower, "/db/execute", [bump], key);
      expect(await post(follower, "/db/execute", [bump], key)).toMatchObject({ isReplayed: true });
    },
  );

  test.each([["small", 3], ...(isFullTier ? [["staged", 5000] as [string, number]] : [])])(
    "a %s import with an idempotency key is applied once, and a failed import doesn't consume the key",
    async (table, rows) => {
      const { leader, follower } = await roles();
      const file = `n,text\n${Array.from({ length: rows }, (_, at) => `${at},${"x".repeat(1000)}\n`).join("")}`;
      const send = async (node: { url: string }, body = file) => {
        const init = { method: "POST", headers: { "idempotency-key": table }, body };
        const response = await fetch(`${node.url}/db/import?db=acme&table=${table}`, init);
        return { status: response.status, text: await response.text() };
      };
      await post(leader, "/db/execute?db=acme", [`CREATE TABLE ${table}(n CHECK(n < 0), text)`]);
      expect(await send(follower, "n\n1\n")).toMatchObject({ status: 400 });
      await post(leader, "/db/execute?db=acme", [`DROP TABLE ${table}`]);
      const answers = [...(await Promise.all([send(leader), send(follower)])), await send(follower)];
      for (const answer of answers) expect(answer).toEqual({ status: 200, text: answers[0]?.text });
      expect(JSON.parse(String(answers[2]?.text))).toMatchObject({ created: true, rows });
      expect(await send(leader, "n\n1\n")).toMatchObject({ status: 422 });
      const left = `SELECT count(*) + (SELECT count(*) FROM sqlite_schema WHERE name GLOB 'quolite*') FROM ${table}`;
      expect(await numberOf(leader, left, "?db=acme")).toBe(rows);
    },
  );

  test("a write that exceeded a size or time limit can be retried with the same idempotency key", async () => {
    const { leader, follower } = await roles();
    await post(leader, "/databases/limited", { limits: { bytes_max: 65536, timeout_ms: 50 } });
    await post(leader, "/db/execute?db=limited", ["CREATE TABLE t(x)"]);
    const large = "INSERT INTO t VALUES(zeroblob(100000))";
    const slow =
      "INSERT INTO t WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r LIMIT 1e6) SELECT max(n) FROM r";
    const small = "INSERT INTO t VALUES(1) RETURNING x";
    const steps = ["BEGIN", small, large].map((sql) => ({ stmt: { sql } }));
    const ended = [{ stmt: { sql: "COMMIT" }, condition: { type: "ok", step: 2 } }, { stmt: { sql: "ROLLBACK" } }];
    const sendAll = async () => [
      await post(follower, "/db/execute?db=limited", [large], "large"),
      await post(follower, "/db/execute?db=limited", [slow], "slow"),
      await post(follower, "/db/execute?db=limited&transaction", [small, large], "undone"),
      await post(follower, "/dev/limited/v1/batch", { batch: { steps: [...steps, ...ended] } }, "batch"),
      await post(follower, "/db/execute?db=limited", [small, large], "partial"),
    ];
    for (const { text } of await sendAll()) expect(text).toMatch(/is full|timeout/);
    const limits = JSON.stringify({ limits: { bytes_max: 1e7, timeout_ms: 60_000 } });
    await ask(leader, "/databases/limited", { method: "PATCH", body: limits });
    expect((await sendAll()).map(({ isReplayed }) => isReplayed)).toEqual([false, false, false, false, true]);
    expect(await numberOf(leader, "SELECT count(*) FROM t", "?db=limited")).toBe(7);
  });

  test.each([
    ["a dump after the tables were dropped", "DROP TABLE t", "BEGIN; CREATE TABLE t(x); COMMIT;", false],
    ["a dump that drops the tables", "", 'DROP TABLE IF EXISTS main."T"; CREATE TABLE t(x);', false],
    ["a script that adds a table", "", "CREATE TABLE other(x); INSERT INTO t VALUES(2);", true],
    ["a table rebuild", "", "CREATE TABLE n AS SELECT * FROM t; DROP TABLE t; ALTER TABLE n RENAME TO t;", true],
    ["a drop that is rolled back", "", "BEGIN; DROP TABLE t; ROLLBACK;", true],
    ["a drop that a savepoint undoes", "", "SAVEPOINT s; DROP TABLE t; ROLLBACK TO s; RELEASE s;", true],
    ["a drop that is never committed", "", "BEGIN; DROP TABLE t;", true],
    ["a drop in another schema", "", "DROP TABLE IF EXISTS temp.t;", true],
    ["a dump that fails", "", "BEGIN; DROP TABLE t; CREATE TABLE t(x; COMMIT;", true],
  ])(
    "after loading %s, a keyed write's retry is deduplicated only if the load has kept that write",
    async (_, before, body, isKept) => {
      const { leader, follower } = await roles();
      const db = crypto.randomUUID();
      await post(leader, `/databases/${db}`, undefined);
      await post(leader, `/db/execute?db=${db}`, ["CREATE TABLE t(x)"]);
      const send = () => post(follower, `/db/execute?db=${db}`, ["INSERT INTO t VALUES(1)"], "key");
      await send();
      await post(leader, `/db/execute?db=${db}`, [before]);
      await ask(follower, `/db/load?db=${db}`, { method: "POST", body });
      expect(await send()).toMatchObject({ isReplayed: isKept });
      expect(await numberOf(leader, "SELECT count(*) FROM t WHERE x = 1", `?db=${db}`)).toBe(1);
    },
  );

  test("a keyed write's retry is still deduplicated after a SQL load that creates no table, in a database without tables", async () => {
    const { leader } = await roles();
    await post(leader, "/databases/bare", undefined);
    const send = () => post(leader, "/db/execute?db=bare", ["CREATE VIEW v AS SELECT 1"], "key");
    await send();
    await ask(leader, "/db/load?db=bare", { method: "POST", body: "CREATE VIEW w AS SELECT 2" });
    expect(await send()).toMatchObject({ isReplayed: true });
  });

  test("a backup's schema can be loaded as SQL even though it includes the idempotency key table", async () => {
    const { leader } = await roles();
    const path = join(workspace(), "backup.sqlite");
    writeFileSync(path, Buffer.from(await (await fetch(`${leader.url}/db/backup`)).arrayBuffer()));
    using file = new DatabaseSync(path);
    const body = String(file.prepare("SELECT group_concat(sql, ';') AS text FROM sqlite_schema").get()?.text);
    expect(body).toMatch(/sqlite_pages.*sqlite_requests/s);
    await post(leader, "/databases/schema", undefined);
    expect((await ask(leader, "/db/load?db=schema", { method: "POST", body })).text).not.toContain("error");
  });

  test("reads and the requests of an open libSQL transaction ignore Idempotency-Key", async () => {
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

  test("the idempotency key table is hidden from listings, dumps and change streams, and is read-only", async () => {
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
      for (const path of [
        "/db/tables?",
        `/db/backup?fmt=sql&${query === "" ? "db=(default)" : ""}`,
        "/db/query?q=SELECT+*+FROM+sqlite_master&",
        "/db/query?q=PRAGMA+table_list&",
      ])
        expect((await ask(leader, path + query)).text).toMatch(/^(?!.*sqlite_requests).*counter/s);
      for (const sql of ["DELETE FROM sqlite_requests", "DROP TABLE sqlite_requests"])
        expect((await post(leader, `/db/execute?${query}`, [sql])).text).toContain("may not be");
    }
  });

  test("a write is rejected as a whole if the database's quota leaves no space for its idempotency key", async () => {
    const { leader } = await roles();
    const fillers = Array.from({ length: 14 }, (_, at) => `CREATE TABLE t${at}(x)`);
    await post(leader, "/databases/full", { limits: { bytes_max: 16 * 4096 } });
    await post(leader, "/db/execute?db=full", ["CREATE TABLE counter AS SELECT 0 AS n", ...fillers]);
    const refused = await post(leader, "/db/execute?db=full", [bump], "key");
    expect(refused).toMatchObject({ status: 501, text: expect.stringContaining("is full") });
    expect(await count("?db=full")).toBe(0);
  });

  test("/db/load rejects a file in which a view has the name of the idempotency key table", async () => {
    const path = join(workspace(), "view.sqlite");
    const file = new DatabaseSync(path);
    file.exec("CREATE VIEW zqlite_requests AS WITH c(key) AS (SELECT 1 UNION ALL SELECT 1 FROM c) SELECT * FROM c");
    file.close();
    const body = Buffer.from(readFileSync(path, "latin1").replaceAll("zqlite", "sqlite"), "latin1");
    const refused = await ask((await roles()).leader, "/db/load?db=acme", { method: "POST", body });
    expect(refused).toMatchObject({ status: 400, text: expect.stringContaining("sqlite_requests is not the one") });
  });

  test("VACUUM realigns the schemas of tenants whose idempotency key tables start at different pages, and keeps the keys", async () => {
    const { leader } = await roles();
    const tenants = ["small", "large"];
    const inEach = (path: string, sql: string, key?: string) =>
      Promise.all(tenants.map((name) => post(leader, `${path}?db=${name}`, [sql], key)));
    const schemaCount = async () =>
      new Set((await inEach("/db/query", `SELECT * FROM ${wholeSchema}`)).map(({ text }) => text)).size;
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

  test("the CORS preflight allows the Idempotency-Key and Idempotency-Seq headers", async () => {
    const init = { method: "OPTIONS", headers: { "access-control-request-headers": "idempotency-key" } };
    const { headers } = await fetch(`${(await roles()).leader.url}/db/execute`, init);
    expect(headers.get("access-control-allow-headers")).toMatch(/Authorization.*Idempotency-Key, Idempotency-Seq/);
  });

  test("an idempotency key survives an election, VACUUM, a full restart, a new leader and a restore", async () => {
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
    const added = await cluster.add(anyRuntime);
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

test("idempotency keys are scoped to the user, also with -http-threads, and expire after -request-keys-keep", async () => {
  const file = join(workspace(), "users.json");
  const users = ["ann", "bob"].map((username) => ({ username, password: "secret", perms: ["execute"] }));
  writeFileSync(file, JSON.stringify([...users, { username: "*", perms: ["status", "ready", "query"] }]));
  const node = (await startCluster([anyRuntime], ["-auth", file, "-http-threads=2", "-request-keys-keep=2s"])).node(1);
  const isReplayed = async (user: string, key = "key") => {
    const headers = { authorization: `Bearer ${user}:secret`, "idempotency-key": key, connection: "close" };
    return (await post(node, "/db/execute", ["CREATE TABLE IF NOT EXISTS t(x)"], headers)).isReplayed;
  };
  expect([await isReplayed("ann"), await isReplayed("ann"), await isReplayed("bob")]).toEqual([false, true, false]);
  // Only automatic keys belong to nobody, even in the form in which our clients send them.
  const wrapped = { once: ["wrapped", 1], request: ["CREATE TABLE IF NOT EXISTS t(x)"] };
  for (const user of ["ann", "bob"])
    expect(await post(node, "/db/execute", wrapped, { authorization: `Bearer ${user}:secret` })).toMatchObject({
      status: 200,
      isReplayed: false,
    });
  await expect.poll(async () => (await isReplayed("bob", crypto.randomUUID())) || isReplayed("ann")).toBe(false);
});

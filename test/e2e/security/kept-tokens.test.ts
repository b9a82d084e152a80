/** The tokens that a cluster keeps. `tokens.test.ts` is about JSON Web Tokens. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { parseClusterKeys } from "../../../src/core/auth/key-derivation.ts";
import { eventually, sharedCluster, startCluster } from "../../support/cluster-fixture.ts";
import { open } from "../../support/packaged-library.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime, anyRuntimes } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";

const tempDir = mkdtempSync(join(tmpdir(), "quolite-tokens-"));
afterAll(() => rmSync(tempDir, { recursive: true }));
const [oldKey = "", newKey = ""] = ["1a", "2b"].map((byte) => `qlk_${byte.repeat(32)}`);
const admin: string = Object(parseClusterKeys(oldKey)).value[0].adminSecret;
const [keyFile, usersFile] = [join(tempDir, "cluster.key"), join(tempDir, "users.json")];
writeFileSync(keyFile, oldKey);
writeFileSync(
  usersFile,
  JSON.stringify([
    { username: "*", perms: ["ready", "status"] },
    { username: "ada", password: "pw", perms: ["load"] },
  ]),
);
const flags = ["-cluster-key", keyFile, "-auth", usersFile];

type Node = { url: string };

async function call(node: Node, route: string, body?: unknown, secret = admin) {
  const [method = "", path] = route.split(" ");
  const sent =
    body === undefined
      ? {}
      : { body: body instanceof Uint8Array ? new Uint8Array(body) : Buffer.from(JSON.stringify(body)) };
  const response = await fetch(node.url + path, { method, headers: { authorization: `Bearer ${secret}` }, ...sent });
  const bytes = Buffer.from(await response.arrayBuffer());
  return { status: response.status, text: String(bytes), bytes };
}

async function create(node: Node, name: string, terms = {}): Promise<string> {
  const { status, text } = await call(node, `POST /tokens/${name}`, { perms: ["query", "execute"], ...terms });
  expect(status, text).toBe(201);
  return JSON.parse(text).secret;
}

const statusOf = async (node: Node, secret: string, query = "") =>
  (await call(node, `GET /db/query?level=none&q=SELECT+1${query}`, undefined, secret)).status;

/** Returns a database file after `sql` has changed it. */
function edited(bytes: Uint8Array, sql: string): Buffer {
  const path = join(tempDir, `${crypto.randomUUID()}.sqlite`);
  writeFileSync(path, bytes);
  const file = new DatabaseSync(path, { defensive: false });
  file.exec(sql);
  file.close();
  return readFileSync(path);
}

describe("access tokens", () => {
  const shared = sharedCluster(anyRuntimes, [...flags, ...longRaftTimeouts]);
  const follower = () => shared.cluster.follower();
  const statuses = (secret: string, query = "") =>
    Promise.all(shared.cluster.up.map((node) => statusOf(node, secret, query)));
  const expectAll = (secret: string, status: number, query = "") =>
    expect.poll(() => statuses(secret, query)).toEqual([status, status, status]);

  test("an access token works on every node at once, with only its permissions, until it is revoked", async () => {
    const node = await follower();
    const secret = await create(node, "app");
    expect(await statuses(secret)).toEqual([200, 200, 200]);
    expect([await statusOf(node, `app:${secret}`), await statusOf(node, `ada:${secret}`)]).toEqual([200, 401]);
    expect((await call(node, "POST /db/execute", ["CREATE TABLE t(x)"], secret)).text).toBe('{"results":[{}]}');
    expect((await call(node, "POST /db/execute", ["DELETE FROM sqlite_tokens"], secret)).text).toContain(
      "may not be modified",
    );
    expect((await call(node, "GET /tokens", undefined, secret)).status).toBe(401);
    expect((await call(node, "GET /db/backup?fmt=sql")).text).toMatch(/^(?!.*sqlite_tokens).*TABLE t/s);
    const { dir } = await shared.cluster.leader();
    for (const entry of readdirSync(dir, { recursive: true, withFileTypes: true }))
      if (entry.isFile())
        expect(readFileSync(join(entry.parentPath, entry.name)).includes(secret.slice(4))).toBe(false);
    expect((await call(node, "DELETE /tokens/app")).status).toBe(200);
    await expectAll(secret, 401);
    const query = await call(node, "POST /db/query", ["SELECT 1"], secret);
    const hrana = await call(node, "POST /v1/execute", { stmt: { sql: "SELECT 1" } }, secret);
    for (const { text } of [query, hrana]) expect(text).toContain("the token is unknown, expired or withdrawn");
    expect(shared.cluster.output).not.toMatch(/ql[atnk]_[0-9a-f]{8}/);
  });

  test("an access token follows its database through a rename, and is deleted when the database is dropped", async () => {
    const node = await follower();
    await call(node, "POST /databases/one");
    const secret = await create(node, "tenant", { db: "one", perms: ["all"] });
    await create(node, "tenant2", { db: "one" });
    await expectAll(secret, 200, "&db=one");
    expect((await call(node, "POST /tokens/more", { perms: ["all"] }, secret)).status).toBe(401);
    await call(node, "PATCH /databases/one", { name: "two" });
    await expectAll(secret, 200, "&db=two");
    await expectAll(secret, 401, "&db=one");
    expect(JSON.parse((await call(node, "GET /tokens?db=two&limit=1")).text)).toEqual({
      tokens: [{ name: "tenant", perms: ["all"], db: "two", expires: null, subject: null }],
      next: "tenant",
    });
    await call(node, "DELETE /databases/two");
    await expectAll(secret, 401);
    expect((await call(node, "GET /tokens?db=two")).text).toBe('{"tokens":[],"next":null}');
  });

  test.for([0, 1])(
    "a dropped database's token can't access a new database with the same name, with %i HTTP threads",
    async (threads) => {
      const node =
        threads === 0
          ? await shared.cluster.leader()
          : (await startCluster(["bun"], [...flags, "-http-threads", `${threads}`])).node(1);
      // Several rounds, because a cached decision may happen to expire in one of them.
      for (let round = 0; round < 4; round++) {
        for (const name of ["former", "next"]) await call(node, `POST /databases/${name}`);
        const secret = await create(node, "former", { db: "former" });
        expect(await statusOf(node, secret)).toBe(200);
        await call(node, "DELETE /databases/former");
        await call(node, "PATCH /databases/next", { name: "former" });
        expect(await statusOf(node, secret)).toBe(401);
        await call(node, "DELETE /databases/former");
      }
    },
  );

  test("DELETE /tokens with ?db revokes a token only if it is bound to that database", async () => {
    const node = await follower();
    for (const name of ["mine", "yours"]) await call(node, `POST /databases/${name}`);
    const [bound, unbound] = [await create(node, "yours", { db: "yours" }), await create(node, "unbound")];
    for (const name of ["yours", "unbound"])
      expect(await call(node, `DELETE /tokens/${name}?db=mine`)).toMatchObject({
        status: 404,
        text: `no such token: ${name} in the database mine\n`,
      });
    expect((await call(node, "DELETE /tokens/yours?database=mine")).status).toBe(400);
    expect([await statusOf(node, bound), await statusOf(node, unbound)]).toEqual([200, 200]);
    expect((await call(node, "DELETE /tokens/yours?db=yours")).status).toBe(200);
    await expectAll(bound, 401);
    for (const name of ["mine", "yours"]) await call(node, `DELETE /databases/${name}`);
  });

  test("an access token can be revoked even if a user table shadows pragma_table_info", async () => {
    const node = await follower();
    const secret = await create(node, "stubborn");
    await call(node, "POST /db/execute", ["CREATE TABLE pragma_table_info(x)"], secret);
    const { status, text } = await call(node, "DELETE /tokens/stubborn");
    await call(node, "POST /db/execute", ["DROP TABLE pragma_table_info"]);
    expect(status, text).toBe(200);
  });

  test("/db/load rejects a file with a modified definition of the token table", async () => {
    const node = await follower();
    await create(node, "loader");
    const file = edited(
      (await call(node, "GET /db/backup")).bytes,
      `PRAGMA writable_schema=ON; UPDATE sqlite_schema SET tbl_name = tbl_name || char(0),
        sql = replace(sql, 'seal TEXT', 'seal TEXT CHECK(1)') WHERE name = 'sqlite_tokens'`,
    );
    expect((await call(node, "POST /db/load", file, "ada:pw")).text).toContain("not the one that quolite creates");
  });

  test("/tokens rejects invalid requests with the reason, and changes nothing", async () => {
    const node = await follower();
    const perms = ["query"];
    await create(node, "robot", { subject: "r2" });
    const before = await call(node, "GET /tokens");
    for (const [route, body, answer] of [
      ["POST /tokens/robot", { perms }, "409 token robot exists"],
      ["POST /tokens/x", { perms, subject: "r2" }, "409 token robot has this subject"],
      ["POST /tokens/ada", { perms }, "409 ada is a user"],
      ["POST /tokens/admin", { perms }, "409 the name admin is reserved"],
      ["POST /tokens/x", { perms, db: "none" }, "404 no such database"],
      ["POST /tokens/x", { perms: ["read"] }, "400 perms must be"],
      ["POST /tokens/x", { perms, expires: "30 days" }, "400 expires must be"],
      ["POST /tokens/x", { perms, database: "a" }, "400 a token has"],
      ["POST /tokens/x", { perms, tables: { t: ["drop"] } }, '400 tables: "t" has the unknown action "drop"'],
      ["POST /tokens/x?db=a", { perms }, "400 perms, tables, db, expires and subject belong in the body"],
      ["POST /tokens/x?tables=a", { perms }, "400 perms, tables, db"],
      ["POST /tokens/x?tables=", { perms }, "400 perms, tables, db"],
      ["POST /tokens/a:b", { perms }, "400 expected a token's name"],
      ["DELETE /tokens/", undefined, "400 expected a token's name"],
      ["DELETE /tokens/x", undefined, "404 no such token: x"],
      ["GET /tokens?limit=0", undefined, "400 limit must be"],
    ] as const) {
      const { status, text } = await call(node, route, body);
      expect(`${status} ${text}`).toContain(answer);
    }
    expect(await call(node, "GET /tokens")).toEqual(before);
  });

  test("loading a backup keeps the current access tokens, and doesn't revive revoked ones", async () => {
    const node = await follower();
    const withdrawn = await create(node, "withdrawn");
    const other = edited(new Uint8Array(), "PRAGMA page_size=512; PRAGMA auto_vacuum=1; CREATE TABLE u(x)");
    expect((await call(node, "POST /db/load", other, "ada:pw")).status).toBe(200);
    await expectAll(withdrawn, 200);
    for (const name of ["same", "reused"]) await call(node, `POST /databases/${name}`);
    const { bytes } = await call(node, "GET /db/backup");
    for (const route of ["DELETE /tokens/withdrawn", "DELETE /databases/reused", "POST /databases/reused"])
      await call(node, route);
    const [kept, successor] = [
      await create(node, "kept", { db: "same", expires: "1h" }),
      await create(node, "successor", { db: "reused" }),
    ];
    expect((await call(node, "POST /db/load", bytes, "ada:pw")).status).toBe(200);
    await expectAll(successor, 401);
    await expectAll(withdrawn, 401);
    await expectAll(kept, 200);
    expect((await call(node, "POST /db/query", ["PRAGMA integrity_check"])).text).toContain('[["ok"]]');
  });

  variant("a token's holder can't evade the database's time limit with a trigger on the lease table", async () => {
    const node = await follower();
    await call(node, "POST /databases/slow");
    const secret = await create(node, "slow", { db: "slow" });
    const { id } = JSON.parse((await call(node, "POST /db/leases", { ttl: "1h" }, secret)).text);
    const endless = "SELECT count(*) FROM (WITH c(x) AS (SELECT 1 UNION ALL SELECT 1 FROM c) SELECT x FROM c)";
    await call(
      node,
      "POST /db/execute",
      [`CREATE TRIGGER t AFTER DELETE ON quolite_leases BEGIN ${endless}; END`],
      secret,
    );
    // The leader must abort the statement before the follower's 30 s are over.
    const released = await call(node, `DELETE /db/leases/${id}`, undefined, secret);
    expect(`${released.status} ${released.text}`).toMatch(/db_timeout|timeout_ms|interrupt/);
  });

  test("an access token is rejected on every node after it expires", async () => {
    const node = await follower();
    const secret = await create(node, "brief", { expires: "1s" });
    await expectAll(secret, 401);
    expect((await call(node, "GET /db/tables", undefined, secret)).text).toContain("has expired");
  });

  test("/boot restores access tokens into a new cluster, except for those that were tampered with", async () => {
    const node = await follower();
    const [honest, forged] = [await create(node, "honest"), await create(node, "forged")];
    const file = edited(
      (await call(node, "GET /db/backup")).bytes,
      "UPDATE sqlite_tokens SET perms = 'all' WHERE name = 'forged'",
    );
    const fresh = (await startCluster([anyRuntime], flags)).node(1);
    expect((await call(fresh, "POST /boot", file)).status).toBe(200);
    expect([await statusOf(fresh, honest), await statusOf(fresh, forged)]).toEqual([200, 401]);
    await expect.poll(() => fresh.server.output).toMatch(/tokens restored from a backup: \d+/);
    const { tokens } = JSON.parse((await call(fresh, "GET /tokens")).text);
    expect(tokens.filter((token: object) => "invalid" in token)).toMatchObject([{ name: "forged", invalid: true }]);
  });

  test("access tokens are rejected and listed as invalid once the cluster key that sealed them is replaced", async () => {
    const file = join(tempDir, "replaced.key");
    writeFileSync(file, oldKey);
    const node = (await startCluster(["bun"], ["-cluster-key", file])).node(1);
    const secret = await create(node, "orphan");
    writeFileSync(file, newKey);
    await expect.poll(() => statusOf(node, secret)).toBe(401);
    const newAdmin = Object(parseClusterKeys(newKey)).value[0].adminSecret;
    expect(JSON.parse((await call(node, "GET /tokens", undefined, newAdmin)).text).tokens).toMatchObject([
      { name: "orphan", invalid: true },
    ]);
    expect((await call(node, "DELETE /tokens/orphan", undefined, newAdmin)).status).toBe(200);
  });

  test("an embedded node that has the cluster key needs no access token", async () => {
    const { cluster } = shared;
    const { raftAddress, httpAddress, dir } = await cluster.add(anyRuntime);
    const place = { raftAddr: raftAddress, httpAddr: httpAddress, join: (await cluster.leader()).raftAddress };
    const db = await open({ dir: dir, clusterKey: keyFile, raftClusterRemoveShutdown: true, ...place });
    onTestFinished(() => db.close());
    await db.exec("CREATE TABLE embedded AS SELECT 1 AS x");
    expect(await db.query("SELECT x FROM embedded")).toEqual([{ x: 1 }]);
  });

  test("access tokens survive a rotation of the cluster key and a restart", async () => {
    const { cluster } = shared;
    const node = await follower();
    const secrets = await Promise.all(Array.from({ length: 450 }, (_, at) => create(node, `many${at}`)));
    const count = (text: string) => cluster.output.split(text).length;
    for (const keys of [[oldKey, newKey], [newKey, oldKey], [newKey]]) {
      const [loads, sealings] = [count("using cluster key"), count("all tokens are sealed")];
      writeFileSync(keyFile, keys.join("\n"));
      await expect.poll(() => count("using cluster key")).toBe(loads + 3);
      if (keys.length > 1) await expect.poll(() => count("all tokens are sealed")).toBeGreaterThan(sealings);
      expect(await statuses(secrets[99] ?? "")).toEqual([200, 200, 200]);
    }
    await expectAll(admin, 401);
    await node.kill();
    await node.start();
    await eventually(async () =>
      expect(new Set(await Promise.all(secrets.map((one) => statusOf(node, one))))).toEqual(new Set([200])),
    );
  });
});

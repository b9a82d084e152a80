import { spawn } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/runtime/web/client.ts";
import { ask, eventually, later, numberOf, startCluster, threeNodes, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { workspace } from "../../support/node-fixture.ts";
import { PageShell } from "../../support/page-shell.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { commandFor } from "../../support/server-process.ts";
import { anyRuntime, anyRuntimes } from "../../support/tier.ts";
import { noneInCi, variant } from "../../support/variants.ts";
import { application } from "../clients/application.ts";

const page = ["coordination.md", "reference/coordination.md"]
  .map((name) => readFileSync(join(import.meta.dirname, "../../../docs", name), "utf8"))
  .join("\n");
const blockOf = (language: string): string => page.split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";

const users = [
  { username: "*", perms: ["status", "ready", "join"] },
  { username: "root", password: "1", perms: ["all"] },
  { username: "writer", password: "1", perms: ["execute"], db: "acme" },
  { username: "reader", password: "1", perms: ["query"] },
];

test("leases are granted, renewed and released through a follower, and still expire after a leader change", async () => {
  const file = join(workspace(), "users");
  writeFileSync(file, JSON.stringify(users));
  const cluster = await startCluster(["bun", "bun", "bun"], ["-auth", file, ...longRaftTimeouts]);
  const follower = await cluster.follower();
  const by =
    (user: string) =>
    async (request: string, body?: unknown, more = {}) => {
      const [method = "", path = ""] = request.split(" ");
      const headers = { authorization: `Bearer ${user}:1`, "content-type": "application/json", ...more };
      const answer = await ask(follower, path, { method, headers, body: JSON.stringify(body) ?? null });
      return `${answer.status} ${answer.text.trim()}`;
    };
  const [root, writer] = [by("root"), by("writer")];
  const idOf = (answer: string): number => {
    expect(answer).toMatch(/^201 /);
    return JSON.parse(answer.slice(4)).id;
  };
  const terms = { ttl: "1m", name: "job", holder: "a" };
  expect(await by("reader")("POST /db/leases", terms)).toMatch(/^401/);
  expect(await writer("POST /db/leases", terms)).toBe("404 no such database: acme");
  await root("POST /databases/acme");

  const first = idOf(await writer("POST /db/leases", terms));
  expect(await writer("POST /db/leases", terms)).toBe('409 {"error":"another lease has this name","holder":"a"}');
  expect(await writer(`POST /db/leases/${first}`)).toBe(`200 {"id":${first},"ttl_ms":60000}`);
  expect(await root(`POST /db/leases/${first}`)).toMatch(/^404 no such lease/);
  const key = { "idempotency-key": "second" };
  expect(await writer("POST /db/leases", terms, key)).toMatch(/^409 /);
  const waiting = writer("POST /db/leases?wait=30s", terms, key);
  await writer("POST /db/execute", [
    "CREATE TABLE workers(lease REFERENCES quolite_leases ON DELETE CASCADE)",
    ["INSERT INTO workers VALUES(?)", first],
  ]);
  expect(await writer(`DELETE /db/leases/${first}`)).toMatch(/^200 /);
  expect(idOf(await waiting)).toBeGreaterThan(first);
  expect(await writer("POST /db/leases?wait=30s", terms, key)).toBe(await waiting);
  expect(await writer("POST /db/leases", { ttl: "1m" }, key)).toMatch(/^422 /);
  for (const method of ["POST", "DELETE"])
    expect(await writer(`${method} /db/leases/${first}`)).toMatch(/^404 no such lease/);
  expect(await root("GET /db/query?db=acme&fmt=csv&q=SELECT+count(*)+n+FROM+workers")).toBe("200 n\r\n0");

  for (const user of [root, writer]) idOf(await user("POST /db/leases", { ttl: "1s" }));
  await root("POST /leader?wait");
  const left = "GET /db/query?fmt=csv&q=SELECT+count(*)+n+FROM+quolite_leases";
  await eventually(async () =>
    expect([await root(left), await root(`${left}&db=acme`)]).toEqual(["200 n\r\n0", "200 n\r\n1"]),
  );
});

/** Returns functions that grant and renew the lock "job" in a database. */
function lockAt(node: MemberProcess, query: string) {
  const post = (path: string, body = "") => ask(node, `/db/leases${path}${query}`, { method: "POST", body });
  return {
    ask: (ttl: string) => post("", JSON.stringify({ ttl, name: "job" })),
    grant: (ttl: string): Promise<number> =>
      eventually(async () => JSON.parse((await post("", JSON.stringify({ ttl, name: "job" }))).text).id.valueOf()),
    renew: async (id: number) => (await post(`/${id}`)).status,
  };
}
const everyDatabase = ["", "?db=acme"];
const backupOf = async ({ url }: MemberProcess) => (await fetch(`${url}/db/backup`)).bytes();

test("loading a backup neither revives nor ends a lease, even if the leader dies right afterwards", async () => {
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  const follower = await cluster.follower();
  await ask(follower, "/databases/acme", { method: "POST" });
  const locks = everyDatabase.map((query) => lockAt(follower, query));
  const expired = await Promise.all(locks.map(({ grant }) => grant("3s")));
  const body = await backupOf(follower);
  const held = await Promise.all(locks.map(({ grant }) => grant("1h")));
  const leader = await cluster.leader();
  const loaded = await ask(follower, "/db/load", { method: "POST", body });
  expect(loaded.status, loaded.text).toBe(200);
  await leader.kill();
  for (const [at, lock] of locks.entries()) {
    await eventually(async () => expect(await lock.renew(held[at] ?? 0)).toBe(200));
    expect([await lock.renew(expired[at] ?? 0), (await lock.ask("1s")).status]).toEqual([404, 409]);
  }
});

test.each(
  noneInCi([
    ["-auto-restore", 404],
    ["-restore-from", 200],
  ]),
)(
  "after a restore with %s, renewing a distributed lock from the backup returns %i, and the lock expires after its TTL",
  async (flag, status) => {
    const dir = workspace();
    const [replica, plan] = [`file://${dir}/replica`, join(dir, "plan.json")];
    const lost = (await startCluster(["bun"], ["-replicate", replica])).node(1);
    await ask(lost, "/databases/acme", { method: "POST" });
    const ids = await Promise.all(everyDatabase.map((query) => lockAt(lost, query).grant("10s")));
    writeFileSync(join(dir, "db.sqlite"), await backupOf(lost));
    writeFileSync(plan, JSON.stringify({ version: 1, type: "file", sub: { dir: dir, name: "db.sqlite" } }));
    await lost.stop();
    const node = (await startCluster([anyRuntime], [flag, flag === "-auto-restore" ? plan : replica])).node(1);
    const locks = everyDatabase.map((query) => lockAt(node, query));
    for (const [at, lock] of locks.entries())
      expect([await lock.renew(ids[at] ?? 0), (await lock.ask("1s")).status]).toEqual([status, 409]);
    for (const [at, { grant }] of locks.entries()) expect(await grant("1s")).toBeGreaterThan(ids[at] ?? 0);
  },
);

test("locks stay exclusive and fencing tokens never decrease while holders and leaders are killed or paused", {
  timeout: 300_000,
}, async () => {
  const cluster = await startCluster(anyRuntimes);
  const url = cluster.nodes.map((node) => node.url).join();
  const db = await open({ url, schema: "CREATE TABLE turns(fence, pid, held_ms)" });
  onTestFinished(() => db.close());
  const holders = (["node", "bun", "deno", "bun"] as const).map((runtime) => {
    const [program = "", ...args] = commandFor(runtime, "test/e2e/library/lock-holder.ts");
    const child = spawn(program, [...args, url], { stdio: ["ignore", "pipe", "inherit"] });
    onTestFinished(() => void child.kill("SIGKILL"));
    return child;
  });
  let beliefs = "";
  for (const { stdout } of holders)
    stdout.on("data", (bytes) => {
      beliefs += bytes;
    });
  /** Waits for a new write by a holder other than `former`, and returns that holder. */
  const nextHolder = async (former?: { readonly pid?: number | undefined }) => {
    const sinceMs = Date.now();
    return eventually(async () => {
      const [turn] = await db.query("SELECT pid FROM turns WHERE held_ms > ? ORDER BY rowid DESC", sinceMs);
      const holder = holders.find(({ pid }) => pid === turn?.pid && pid !== former?.pid);
      if (holder === undefined) throw new Error("nobody has taken over");
      return holder;
    });
  };
  for (const fault of ["pause", "kill"] as const) {
    const paused = await nextHolder();
    paused.kill("SIGSTOP");
    const killed = await nextHolder(paused);
    paused.kill("SIGCONT");
    const leader = await cluster.leader();
    killed.kill("SIGKILL");
    await leader[fault]();
    await nextHolder(killed);
    await (fault === "pause" ? leader.resume() : leader.start());
  }
  await nextHolder();
  const ascending = (numbers: readonly number[]) => numbers.toSorted((left, right) => left - right);
  const written = (await db.query<{ fence: number }>("SELECT fence FROM turns ORDER BY rowid")).map(
    ({ fence }) => fence,
  );
  expect(written).toEqual(ascending(written));
  expect(new Set(written).size).toBeGreaterThanOrEqual(5);
  const believed = beliefs
    .split("\n")
    .slice(0, -1)
    .sort()
    .map((line) => Number(line.split(" ")[1]));
  expect(believed).toEqual(ascending(believed));
  expect(holders.map(({ exitCode }) => exitCode)).toEqual([null, null, null, null]);
});

variant("a leader that resumes after a long pause expires no lease, and renewals add no log entries", async () => {
  const cluster = await startCluster();
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const db = await open({ url: follower.url });
  onTestFinished(() => db.close());
  const leases = await Promise.all(Array.from({ length: 50 }, () => db.lease({ ttl: "10s" })));
  leader.pause();
  await later(15_000);
  const renewal = ask(leader, `/db/leases/${leases[0]?.id}`, { method: "POST" });
  leader.resume();
  expect((await renewal).status).toBe(200);
  await eventually(async () => {
    const lastIndex = async () => (await ask(follower, "/metrics")).text.match(/^quolite_raft_last_index \d+/m)?.[0];
    const before = await lastIndex();
    await later(4_000);
    expect(await lastIndex()).toBe(String(before));
  });
  expect(leases.filter(({ signal }) => signal.aborted)).toEqual([]);
  expect(await numberOf(leader, "SELECT count(*) FROM quolite_leases", "?level=linearizable")).toBe(50);
});

variant(
  "the manual's lease commands work, leases are limited per database, and they expire after a restart",
  async () => {
    const node = (await startCluster(["bun"], ["-http-threads", "2"])).node(1);
    const printed = await new PageShell(workspace()).run(blockOf("sh").replaceAll("localhost:4001", node.httpAddress));
    expect(printed).toMatch(/^(\{"id":\d+,"ttl_ms":15000\})\1/);
    const grant = (path = "") => ask(node, `/db/leases${path}`, { method: "POST", body: '{"ttl":"1s"}' });
    await write(
      node,
      "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 25000) INSERT INTO quolite_leases(ttl_ms) SELECT 3600000 FROM n",
    );
    await eventually(async () => expect((await grant()).text).toMatch(/^too many leases/));
    await ask(node, "/databases/acme", { method: "POST" });
    expect((await grant("?db=acme")).status).toBe(201);
    await write(node, "UPDATE quolite_leases SET ttl_ms = 1000");
    await node.kill();
    await node.start();
    for (const path of ["", "?db=acme"])
      await eventually(async () => expect(await numberOf(node, "SELECT count(*) FROM quolite_leases", path)).toBe(0));
    const marks = "SELECT count(*) FROM sqlite_databases WHERE settings ->> 'leases'";
    expect(await numberOf(node, marks)).toBe(1);
    await eventually(async () => expect(await numberOf(node, marks)).toBe(0), 100_000);
  },
);

variant(
  "drizzle-kit push and Prisma work with the manual's definitions of the lease table",
  { timeout: 400_000 },
  async ({ skip }) => {
    const packages = [
      "drizzle-kit@0.31",
      "drizzle-orm@0.45",
      "@libsql/client@0.17",
      "@prisma/client@7.10.1",
      "prisma@7.10.1",
    ];
    const tempDir = await application(packages, "links").catch((error) => skip(String(error)));
    onTestFinished(() => rmSync(tempDir, { recursive: true, force: true }));
    const { url } = (await startCluster(["bun"])).node(1);
    const db = await open({ url });
    onTestFinished(() => db.close());
    const lock = await db.lock("a", { ttl: "10m" });
    const own = `import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
    export const users = sqliteTable("users", { id: integer().primaryKey() });`;
    const files = {
      "own.ts": own,
      "all.ts": own + blockOf("ts"),
      "schema.prisma": `generator client {\nprovider = "prisma-client"\noutput = "./generated"\n}
      datasource db {\nprovider = "sqlite"\n}\n${blockOf("prisma")}`,
      "list.mjs": `import { open } from "quolite/client";
      import { adapter } from "quolite/prisma";
      import { PrismaClient } from "./generated/client.ts";
      const db = await open({ url: "${url}" });
      { await using other = await db.lock("b"); }
      console.log(String((await new PrismaClient({ adapter: adapter(db) }).lease.findMany()).map(({ id }) => id)));
      await db.close();`,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(tempDir, name), text);
    const shell = new PageShell(tempDir);
    // With these variables, Prisma asks no server for news or for its engine of migrations.
    const run = (args: string) =>
      shell.run(`CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/bin/true ${process.execPath} ${args} </dev/null`);
    const push = `node_modules/drizzle-kit/bin.cjs push --verbose --dialect sqlite --url ${url} --schema`;
    for (const schema of ["own.ts --tablesFilter '!quolite_leases'", "all.ts"]) {
      const printed = await run(`${push} ${schema}`);
      expect(printed).toContain("Changes applied");
      expect(printed).not.toContain("DROP");
    }
    expect(await run(`${push} all.ts`)).toContain("No changes detected");
    await run("node_modules/prisma/build/index.js generate");
    expect(await run("list.mjs")).toMatch(new RegExp(`^${lock.id}$`, "m"));
  },
);

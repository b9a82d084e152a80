/** The keys that quolite's own clients add to their writes. `idempotency-keys.test.ts` is about those of applications. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { ask, handOver, later, numberOf, sharedCluster, startCluster, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { open } from "../../support/packaged-library.ts";
import { anyRuntime, anyRuntimes } from "../../support/tier.ts";
import { firstInCi, variant } from "../../support/variants.ts";

const bump = "UPDATE counter SET n = n + 1 RETURNING n";
const newKey = () => [`quolite-at-${crypto.randomUUID().replaceAll("-", "")}`, Date.now() * 1000] as const;

async function send(node: { url: string }, once: readonly [string, number], sql = bump, query = "") {
  const init = { method: "POST", body: JSON.stringify({ once, request: [sql] }) };
  const response = await fetch(`${node.url}/db/execute${query}`, {
    ...init,
    headers: { "content-type": "application/json" },
  });
  return { status: response.status, text: await response.text() };
}

const rename = (node: MemberProcess, from: string, name: string) =>
  ask(node, `/databases/${from}`, { method: "PATCH", body: JSON.stringify({ name }) });

async function createCounter(node: MemberProcess, name: string): Promise<void> {
  await ask(node, `/databases/${name}`, { method: "POST" });
  await send(node, newKey(), "CREATE TABLE counter AS SELECT 0 AS n", `?db=${name}`);
}

/** Sends each POST twice, like a proxy whose first response is lost. */
const doubling: typeof fetch = async (url, init) => {
  if (init?.method === "POST") await (await fetch(url, init)).text();
  return fetch(url, init);
};

async function behindProxy({ url }: { url: string }) {
  const db = await open({ url, fetch: doubling });
  onTestFinished(() => db.close());
  return db;
}

describe("the client's automatic idempotency keys", () => {
  const shared = sharedCluster(anyRuntimes);
  const count = async () => numberOf(await shared.cluster.leader(), "SELECT n FROM counter");
  afterEach(() => void vi.restoreAllMocks());

  test("the client's automatic idempotency keys deduplicate writes and imports that a proxy repeats, and create no table", async () => {
    const node = await shared.cluster.follower();
    const db = await behindProxy(node);
    await ask(node, "/databases/acme", { method: "POST" });
    for (const [one, query] of [
      [db, ""],
      [db.database("acme"), "?db=acme"],
    ] as const) {
      await expect(one.execute("INSERT INTO counter VALUES(1)")).rejects.toThrow("no such table");
      await one.exec("CREATE TABLE counter AS SELECT 0 AS n");
      expect(await one.query(bump)).toEqual([{ n: 1 }]);
      expect(await one.import("people", "name\nAda\n")).toMatchObject({ created: true, rows: 1 });
      await (await one.lock("job")).release();
      expect(await one.query("SELECT count(*) AS n FROM people")).toEqual([{ n: 1 }]);
      const backup = await ask(node, `/db/backup${query}`);
      expect(backup.text).toMatch(/^(?!.*sqlite_requests).*people/s);
    }
  });

  test("the same client-generated idempotency key runs a write once in each database", async () => {
    const [once, node] = [newKey(), await shared.cluster.follower()];
    for (const name of ["ab", "ba"]) await ask(node, `/databases/${name}`, { method: "POST" });
    const queries = ["", "?db=ab", "?db=ba"];
    for (const query of [...queries, ...queries]) {
      expect((await send(node, once, "CREATE TABLE own AS SELECT 1 AS n", query)).text).not.toContain("error");
      expect(await numberOf(node, "SELECT n FROM own", query)).toBe(1);
    }
  });

  test("a write retried with a client-generated idempotency key isn't reapplied after its database is renamed or copied", async () => {
    const { cluster } = shared;
    const [early, late, node] = [newKey(), newKey(), await cluster.follower()];
    await createCounter(node, "first");
    const answer = await send(node, early, bump, "?db=first");
    await ask(node, "/databases/copy?from=first", { method: "POST" });
    await send(node, late, bump, "?db=first");
    await rename(node, "first", "second");
    await rename(node, "second", "third");
    await handOver(cluster, node);
    for (const query of ["?db=third", "?db=copy"]) {
      expect(await send(node, early, bump, query)).toEqual(answer);
      await send(node, late, bump, query);
      expect(await numberOf(node, "SELECT n FROM counter", query)).toBe(2);
    }
  });

  test.each([
    ["a dropped database", "dropped"],
    ["a renamed database", "renamed"],
  ])("client-generated idempotency keys don't carry over to a database that reuses the name of %s", async (_, name) => {
    const [once, node] = [newKey(), await shared.cluster.follower()];
    await createCounter(node, name);
    await send(node, once, bump, `?db=${name}`);
    if (name === "dropped") await ask(node, `/databases/${name}`, { method: "DELETE" });
    else await rename(node, name, "moved");
    await createCounter(node, name);
    for (const one of name === "dropped" ? [name, name] : [name, name, "moved"]) {
      await send(node, once, bump, `?db=${one}`);
      expect(await numberOf(node, "SELECT n FROM counter", `?db=${one}`)).toBe(1);
    }
  });

  variant(
    "client-generated idempotency keys stay with their database through a name swap, a checkpoint and a restart",
    async () => {
      const { cluster } = shared;
      const [once, node] = [newKey(), await cluster.follower()];
      for (const name of ["draft", "green"]) await createCounter(node, name);
      await send(node, once, bump, "?db=draft");
      await rename(node, "draft", "blue");
      await rename(node, "blue", "spare");
      await rename(node, "green", "blue");
      await rename(node, "spare", "green");
      await expect.poll(() => numberOf(node, "SELECT n FROM counter", "?db=green&level=none")).toBe(1);
      await ask(node, "/snapshot", { method: "POST" });
      await node.kill();
      await node.start();
      await handOver(cluster, node);
      for (const query of ["?db=green", "?db=blue"]) {
        await send(node, once, bump, query);
        expect(await numberOf(node, "SELECT n FROM counter", query)).toBe(1);
      }
    },
  );

  test.each([-86_400_000, 86_400_000])(
    "the client's writes are still deduplicated if its clock is off by %i ms",
    async (offsetMs) => {
      const { now } = Date;
      vi.spyOn(Date, "now").mockImplementation(() => now() + offsetMs);
      const before = await count();
      const db = await behindProxy(await shared.cluster.follower());
      await Promise.all([db.execute(bump), db.execute(bump), db.execute(bump)]);
      expect(await count()).toBe(before + 3);
    },
  );

  test("client-generated idempotency keys survive an election and a full restart, even for writes that changed nothing", async () => {
    // In the shared cluster, the erasure of a dropped database would remove the stored responses.
    const cluster = await startCluster(anyRuntimes);
    const count = async () => numberOf(await cluster.leader(), "SELECT n FROM counter");
    await write(await cluster.leader(), "CREATE TABLE counter AS SELECT 0 AS n");
    const [changed, unchanged] = [newKey(), newKey()];
    const late = `UPDATE counter SET n = -1 WHERE n = ${(await count()) + 2}`;
    const node = await cluster.follower();
    const sendBoth = async () => [await send(node, changed), await send(node, unchanged, late)];
    const first = await sendBoth();
    await write(node, bump);
    const before = await count();
    await handOver(cluster, node);
    expect(await sendBoth()).toEqual(first);
    const nodes = cluster.up;
    for (const one of nodes) await ask(one, "/snapshot", { method: "POST" });
    await Promise.all(nodes.map((one) => one.kill()));
    await Promise.all(nodes.map((one) => one.start()));
    await cluster.leader();
    expect(await sendBoth()).toEqual(first);
    expect(await send(node, changed, late)).toMatchObject({ status: 422 });
    expect(await send(node, [changed[0], changed[1] - 1])).toMatchObject({ status: 409 });
    expect(await count()).toBe(before);
  });

  variant(
    "a leader that has lost its file of idempotency records rejects a retried write with 409 instead of rerunning it",
    async () => {
      // In the shared cluster, the erasure of a dropped database may make the node fetch a snapshot, which brings the records back.
      const cluster = await startCluster(anyRuntimes);
      await write(await cluster.leader(), "CREATE TABLE counter AS SELECT 0 AS n");
      const [once, node] = [newKey(), await cluster.follower()];
      await send(node, once);
      await expect.poll(() => numberOf(node, "SELECT n FROM counter", "?level=none")).toBe(1);
      await ask(node, "/snapshot", { method: "POST" });
      await node.kill();
      rmSync(join(node.dir, "receipts"));
      await node.start();
      await handOver(cluster, node);
      expect(await send(node, once)).toMatchObject({ status: 409 });
      const db = await behindProxy(node);
      expect(await db.query(bump)).toEqual([{ n: 2 }]);
      expect(await numberOf(node, "SELECT n FROM counter")).toBe(2);
    },
  );
});

test("opening a client as a user who may only read causes no failed statement", async () => {
  const node = (await startCluster(["bun"])).node(1);
  const users = join(node.dir, "../users.json");
  writeFileSync(users, JSON.stringify([{ username: "*", perms: ["query", "status", "ready"] }]));
  await node.stop();
  await node.start(["-auth", users]);
  const statuses = new Set<number>();
  const db = await open({
    url: node.url,
    async fetch(url, init) {
      const response = await fetch(url, init);
      statuses.add(response.status);
      return response;
    },
  });
  onTestFinished(() => db.close());
  expect([...statuses]).toEqual([200]);
  await expect(db.execute("CREATE TABLE t(a)")).rejects.toMatchObject({ code: "SQLITE_AUTH" });
});

/** Returns a client whose next `bump` is sent twice by a proxy, with `between` in between. With `isLost`, the client gets no response to it. */
async function interrupted(first: MemberProcess) {
  const proxy = { target: first, between: null as (() => Promise<unknown>) | null, isLost: false };
  const forward = (url: string, init?: RequestInit) => fetch(url.replace(first.url, proxy.target.url), init);
  const db = await open({
    url: first.url,
    async fetch(url, init) {
      const { between } = proxy;
      if (between === null || !String(init?.body).includes(bump)) return forward(String(url), init);
      proxy.between = null;
      await (await forward(String(url), init)).text();
      await between();
      // A refusal of the key ends the call at once, whereas a broken connection would be retried for ten seconds.
      const lost = { code: "IDEMPOTENCY_SEQ_STALE", message: "lost", error: "lost" };
      return proxy.isLost ? Response.json(lost, { status: 409 }) : forward(String(url), init);
    },
  });
  onTestFinished(() => db.close());
  return { db, proxy };
}

const backupOf = async ({ url }: MemberProcess, query = "") =>
  new Uint8Array(await (await fetch(`${url}/db/backup${query}`)).arrayBuffer());
const unknown = { code: "OUTCOME_UNKNOWN", key: expect.any(String) };

describe("duplicate delivery of a client's write", () => {
  variant("a write is applied once if its duplicate reaches a leader that has just installed a snapshot", async () => {
    const cluster = await startCluster([anyRuntime], ["-raft-snap", "1"]);
    const first = cluster.node(1);
    const { db, proxy } = await interrupted(first);
    await db.exec("CREATE TABLE counter AS SELECT 0 AS n");
    proxy.between = async () => {
      await ask(first, "/snapshot", { method: "POST" });
      proxy.target = await cluster.add("bun");
      await proxy.target.start(["-join", first.raftAddress]);
      expect(proxy.target.server.output).toContain("fetching snapshot");
      await handOver(cluster, proxy.target);
    };
    expect(await db.query(bump)).toEqual([{ n: 1 }]);
    expect(await db.query(bump)).toEqual([{ n: 2 }]);
  });

  variant(
    "a retried write reports OUTCOME_UNKNOWN and is not reapplied after the cluster is booted from a backup",
    async () => {
      const node = (await startCluster(["bun"])).node(1);
      const { db, proxy } = await interrupted(node);
      await db.exec("CREATE TABLE counter AS SELECT 0 AS n");
      proxy.between = async () => {
        const body = await backupOf(node);
        await node.kill();
        node.wipe();
        await node.start();
        expect((await ask(node, "/boot", { method: "POST", body })).status).toBe(200);
      };
      const error = await db.query(bump).catch((reason) => reason);
      expect(error).toMatchObject(unknown);
      await expect(db.query(bump, { key: error.key })).rejects.toMatchObject({ ...unknown, key: error.key });
      expect(await db.query(bump)).toEqual([{ n: 2 }]);
    },
  );

  variant("a client that waits for a lock acquires it after the cluster is wiped and recreated", async () => {
    const node = (await startCluster(["bun"])).node(1);
    const [holder, standby] = [await open({ url: node.url }), await open({ url: node.url })];
    onTestFinished(() => standby.close());
    await holder.lock("job");
    const waiting = standby.lock("job");
    await later(500);
    await node.kill();
    node.wipe();
    await node.start();
    expect((await waiting).signal.aborted).toBe(false);
    await holder.close();
  });

  variant(
    "a write with an unknown outcome isn't reapplied if its error's key is resent as a plain Idempotency-Key header",
    async () => {
      const node = (await startCluster([anyRuntime])).node(1);
      const { db, proxy } = await interrupted(node);
      await db.exec("CREATE TABLE counter AS SELECT 0 AS n");
      Object.assign(proxy, { isLost: true, between: async () => undefined });
      const { key } = await db.query(bump).catch((reason) => reason);
      const headers = { "content-type": "application/json", "idempotency-key": key };
      expect((await ask(node, "/db/execute", { method: "POST", headers, body: JSON.stringify([bump]) })).status).toBe(
        422,
      );
      expect(await db.query(bump, { key })).toEqual([{ n: 1 }]);
      expect(await numberOf(node, "SELECT n FROM counter")).toBe(1);
    },
  );

  test("a retry with the failed call's idempotency key gets the write's response if a load came just before the write", async () => {
    const node = (await startCluster([anyRuntime])).node(1);
    const { db, proxy } = await interrupted(node);
    await db.exec("CREATE TABLE counter AS SELECT 0 AS n");
    await ask(node, "/db/load", { method: "POST", body: await backupOf(node) });
    Object.assign(proxy, { isLost: true, between: async () => undefined });
    const { key } = await db.query(bump).catch((reason) => reason);
    expect(await db.query(bump, { key })).toEqual([{ n: 1 }]);
    expect(await numberOf(node, "SELECT n FROM counter")).toBe(1);
  });

  test.each(firstInCi(["", "&fmt=sql"]))(
    "a retry with the failed call's idempotency key gets OUTCOME_UNKNOWN after a load (%s) moved or undid the write",
    async (format) => {
      const node = (await startCluster([anyRuntime])).node(1);
      const { db, proxy } = await interrupted(node);
      for (const name of ["old", "idle"]) await createCounter(node, name);
      await ask(node, "/databases/new", { method: "POST" });
      const before = await backupOf(node, `?db=old${format}`);
      const lose = async (name: string) => {
        Object.assign(proxy, { isLost: true, between: async () => undefined });
        return (
          await db
            .database(name)
            .query(bump)
            .catch((reason) => reason)
        ).key;
      };
      const [key, idleKey] = [await lose("old"), await lose("idle")];
      await ask(node, "/db/load?db=new", { method: "POST", body: await backupOf(node, `?db=old${format}`) });
      await db.database("old").exec("DROP TABLE counter");
      await ask(node, "/db/load?db=old", { method: "POST", body: before });
      for (const [name, n] of [
        ["new", 1],
        ["old", 0],
      ] as const) {
        await expect(db.database(name).query(bump, { key })).rejects.toMatchObject(unknown);
        expect(await db.database(name).query(bump)).toEqual([{ n: n + 1 }]);
      }
      expect(await db.database("idle").query(bump, { key: idleKey })).toEqual([{ n: 1 }]);
    },
  );
});

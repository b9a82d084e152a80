/** What may happen while a client pauses, and so outdates the ticket in the key of its next write. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ask, eventually, later, numberOf, startCluster, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { open } from "../../support/packaged-library.ts";

const schema = "CREATE TABLE IF NOT EXISTS t(a)";
const insert = "INSERT INTO t VALUES(1)";
const headers = { "content-type": "application/json" };
const count = "SELECT count(*) FROM t";

/** Returns a client that has written one row and paused, and the bodies of its later requests. */
async function pausedClient({ url }: MemberProcess, database?: string) {
  const link = {
    bodies: [] as string[],
    breaksOnce: false,
    isProxied: false,
    /** Keeps the client waiting for a delayed response, whatever happens to the node. */
    answersProbes: false,
    /** Holds up `insert` on its way to the node. */
    beforeInsert: null as (() => Promise<void>) | null,
    /** Each handles one of the next responses to `insert` before the client gets it. */
    interceptors: [] as ((response: Response) => Promise<Response>)[],
  };
  const root = await open({
    url,
    async fetch(address, init) {
      if (link.answersProbes && String(address).endsWith("/v3")) return new Response("Hrana");
      const body = String(init?.body);
      const interceptor = body.includes(insert) ? link.interceptors.shift() : undefined;
      link.bodies.push(body);
      if (body.includes(insert)) await link.beforeInsert?.();
      if (link.isProxied) return fetch(address, init).catch(() => new Response("Bad Gateway", { status: 502 }));
      if (!link.breaksOnce) return fetch(address, init).then(interceptor);
      link.breaksOnce = false;
      throw new Error("socket hang up");
    },
  });
  onTestFinished(() => root.close());
  const db = database === undefined ? root : root.database(database);
  await db.exec(`${schema}; ${insert}`);
  await later(300);
  link.bodies.length = 0;
  return { db, link };
}

const backupOf = async ({ url }: MemberProcess, query = "") =>
  new Uint8Array(await (await fetch(`${url}/db/backup${query}`)).arrayBuffer());

const writePeers = ({ dir, id, raftAddress }: MemberProcess) =>
  writeFileSync(join(dir, "raft/peers.json"), JSON.stringify([{ id, address: raftAddress }]));

/** Each takes a node down, and returns the flags with which it comes back. */
const outages: Record<string, (node: MemberProcess) => Promise<string[]>> = {
  restarted: (node) => node.stop().then(() => []),
  killed: (node) => node.kill().then(() => []),
  async recovered(node) {
    await node.kill();
    writePeers(node);
    return [];
  },
  async restored(node) {
    const [dir, plan] = [join(node.dir, ".."), join(node.dir, "../plan.json")];
    writeFileSync(join(dir, "backup"), await backupOf(node));
    writeFileSync(plan, JSON.stringify({ type: "file", sub: { dir, name: "backup" } }));
    await node.kill();
    node.wipe();
    return ["-auto-restore", plan];
  },
};

test.each(Object.entries(outages))("a paused client's write runs once on a node that was %s", async (_, takeDown) => {
  const node = (await startCluster(["bun"])).node(1);
  const [early, starting, late, broken] = await Promise.all([1, 2, 3, 4].map(() => pausedClient(node)));
  if (!early || !starting || !late || !broken) throw new Error("four clients");
  const flags = await takeDown(node);
  await later(50);
  const waiting = early.db.execute(insert);
  const started = node.start(flags);
  // The node listens before it is ready.
  while (!(await fetch(`${node.url}/v3`).catch(() => null))) await later(5);
  // A write from before a backup was downloaded may be in that backup.
  const held = (flags.length > 0 ? started : Promise.resolve()).then(() => starting.db.execute(insert));
  await started;
  broken.link.breaksOnce = true;
  await Promise.all([waiting, held, late.db.execute(insert), broken.db.execute(insert)]);
  expect(await numberOf(node, count)).toBe(8);
});

test("behind a proxy, a write waits out the restart of a node that restores its data at each start", async () => {
  const node = (await startCluster(["bun"])).node(1);
  await node.start(await outages.restored?.(node));
  const { db, link } = await pausedClient(node);
  link.isProxied = true;
  const flags = await outages.restored?.(node);
  const waiting = db.execute(insert);
  await later(500);
  await node.start(flags);
  await waiting;
  expect(await numberOf(node, count)).toBe(2);
});

test("a late copy of a write doesn't run after the write has renewed its ticket on a wiped node", async () => {
  const node = (await startCluster(["bun"])).node(1);
  const { db, link } = await pausedClient(node);
  await node.kill();
  node.wipe();
  await node.start();
  await db.exec(`${schema}; ${insert}`);
  const copies = link.bodies.filter((body) => body.includes(insert));
  for (const body of copies) await ask(node, "/v3/pipeline", { method: "POST", headers, body });
  expect([new Set(copies).size, await numberOf(node, count)]).toEqual([2, 1]);
});

/** Makes a write whose response is lost while its node is backed up and wiped. `afterOffer` runs before the client sees the new ticket. */
async function writeAcrossWipe(node: MemberProcess, afterOffer: (backup: Uint8Array) => Promise<void>, query = "") {
  const { db, link } = await pausedClient(node);
  let backup: Uint8Array;
  link.answersProbes = true;
  link.interceptors.push(
    async () => {
      backup = await backupOf(node, query);
      await node.kill();
      node.wipe();
      await node.start();
      await write(node, "CREATE TABLE ready(a)");
      return new Response("Bad Gateway", { status: 502 });
    },
    async (offer) => {
      const text = await offer.text();
      await afterOffer(backup);
      return new Response(text, offer);
    },
  );
  return db.exec(`${schema}; ${insert}`);
}

test("a write whose response was lost runs on a node that was wiped meanwhile", async () => {
  const node = (await startCluster(["bun"])).node(1);
  await writeAcrossWipe(node, () => Promise.resolve());
  expect(await numberOf(node, count)).toBe(1);
});

/** Events that can't bring a write into the default database. */
const harmlessEvents: Record<string, (node: MemberProcess, backup: Uint8Array) => Promise<void>> = {
  "a restart": (node) => node.stop().then(() => node.start()),
  async "a tenant's load"(node, body) {
    await ask(node, "/databases/acme", { method: "POST" });
    await ask(node, "/db/load?db=acme", { method: "POST", body });
    expect(await numberOf(node, count, "?db=acme")).toBe(2);
  },
};

test.each(Object.entries(harmlessEvents))("a write that renews its ticket runs in spite of %s", async (_, event) => {
  const node = (await startCluster(["bun"])).node(1);
  await writeAcrossWipe(node, (backup) => event(node, backup));
  expect(await numberOf(node, count)).toBe(1);
});

test("the client's next write reuses the renewed ticket, and runs in spite of /boot and a restart", async () => {
  const node = (await startCluster(["bun"])).node(1);
  const { db, link } = await pausedClient(node);
  const body = await backupOf(node);
  await node.kill();
  node.wipe();
  await node.start();
  await db.exec(schema);
  link.answersProbes = true;
  link.beforeInsert = async () => {
    link.beforeInsert = null;
    await ask(node, "/boot", { method: "POST", body });
    await node.stop();
    await node.start();
  };
  await db.execute(insert);
  expect(await numberOf(node, count)).toBe(2);
});

test.each([
  ["/boot", "/boot", "", false],
  ["/boot and a restart", "/boot", "", true],
  ["a SQL dump", "/db/load", "?fmt=sql", false],
])("a write isn't repeated if it comes back by %s while it renews its ticket", async (_, path, query, restarts) => {
  const node = (await startCluster(["bun"])).node(1);
  const load = async (body: Uint8Array) => {
    await ask(node, path, { method: "POST", body });
    if (restarts) await node.stop().then(() => node.start());
  };
  await expect(writeAcrossWipe(node, load, query)).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
  expect(await numberOf(node, count)).toBe(2);
});

/** Opens a transaction that delays all other writes. Returns the function that ends it. */
async function lockWrites(node: MemberProcess) {
  const db = await open({ url: node.url });
  onTestFinished(() => db.close());
  const [locked, unlock] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const transaction = db.transaction(async (tx) => {
    await tx.execute("INSERT INTO ready VALUES(1)");
    locked.resolve();
    await unlock.promise;
  });
  await locked.promise;
  return async () => {
    unlock.resolve();
    await Promise.allSettled([transaction]);
  };
}

const untilWriteIsDelayed = (node: MemberProcess) =>
  eventually(async () => expect((await ask(node, "/debug/vars")).text).toMatch(/"writes_delayed": ?1/));

test("a renewed write doesn't queue behind a SQL dump that contains it", async () => {
  const node = (await startCluster(["bun"])).node(1);
  let finishLoad: (() => Promise<unknown>) | undefined;
  const beginLoad = async (body: Uint8Array) => {
    const unlock = await lockWrites(node);
    const loaded = ask(node, "/db/load", { method: "POST", body });
    finishLoad = () => unlock().then(() => loaded);
    await untilWriteIsDelayed(node);
  };
  await expect(writeAcrossWipe(node, beginLoad, "?fmt=sql")).rejects.toMatchObject({ code: "OUTCOME_UNKNOWN" });
  await finishLoad?.();
  expect(await numberOf(node, count)).toBe(2);
});

test("a backup doesn't overtake a renewed write that it contains", async () => {
  const node = (await startCluster(["bun"])).node(1);
  const locked = Promise.withResolvers<{ body: Uint8Array; unlock: () => Promise<void> }>();
  const written = writeAcrossWipe(node, async (body) => locked.resolve({ body, unlock: await lockWrites(node) }));
  const { body, unlock } = await locked.promise;
  await untilWriteIsDelayed(node);
  const booted = ask(node, "/boot", { method: "POST", body });
  // Nothing shows that the load is waiting, so it gets ample time to overtake the write.
  await Promise.race([booted, later(1_000)]);
  await unlock();
  await written;
  expect([(await booted).status, await numberOf(node, count)]).toEqual([200, 2]);
});

test("through a follower, a write after a pause takes one request, and runs once after any change to its database", async () => {
  const cluster = await startCluster(["bun", "bun"]);
  const node = await cluster.follower();
  await ask(node, "/databases/acme", { method: "POST" });
  const { db, link } = await pausedClient(node, "acme");
  const requestsOf = async (sql: string) => {
    link.bodies.length = 0;
    await db.exec(sql);
    return link.bodies.length;
  };
  await later(1_100);
  expect(await requestsOf(insert)).toBe(1);
  await ask(node, "/db/load?db=acme", { method: "POST", body: await backupOf(node, "?db=acme") });
  expect(await requestsOf(insert)).toBe(1);
  await ask(node, "/databases/acme", { method: "PATCH", body: '{"name":"moved"}' });
  await ask(node, "/databases/acme", { method: "POST" });
  expect(await requestsOf(`${schema}; ${insert}`)).toBe(1);
  expect([await numberOf(node, count, "?db=acme"), await numberOf(node, count, "?db=moved")]).toEqual([1, 3]);
});

test("through a follower, a write renews its ticket after other clients have evicted its receipts", async () => {
  const node = await (await startCluster(["bun", "bun"])).follower();
  const { db, link } = await pausedClient(node);
  await write(node, "CREATE TABLE other(a)");
  const request = ["INSERT INTO other VALUES(1) RETURNING randomblob(2700) AS b"];
  const flood = async () => {
    for (let sent = 0; sent < 80; sent++) {
      const once = [`quolite-at-${crypto.randomUUID().replaceAll("-", "")}`, Date.now() * 1000];
      const { text } = await ask(node, "/db/execute", {
        method: "POST",
        headers,
        body: JSON.stringify({ once, request }),
      });
      expect(text.length).toBeGreaterThan(3600);
    }
  };
  await Promise.all(Array.from({ length: 32 }, flood));
  await db.execute(insert);
  expect([link.bodies.filter((body) => body.includes(insert)).length, await numberOf(node, count)]).toEqual([2, 2]);
});

/** Members that start and work while their hub is silent. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Database, Open } from "../../../src/core/library/mod.ts";
import { ask, eventually, startCluster } from "../../support/cluster-fixture.ts";
import { adminToken, clusterKey } from "../../support/cluster-key.ts";
import { markedIndex } from "../../support/commit-mark.ts";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { close, execute, StreamClient } from "../../support/stream-client.ts";
import { open } from "../../support/this-runtime.ts";
import { anyRuntime } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";

const schema = 'CREATE TABLE IF NOT EXISTS t(x UNIQUE); CREATE INDEX IF NOT EXISTS "By x" ON t(x); -- done';
const steps = ["CREATE TABLE orders(item); INSERT INTO orders VALUES('tea')"];
const all = "SELECT x FROM t ORDER BY x";

const opened: Open = async (options) => {
  const db = await open(options);
  onTestFinished(() => db.close());
  return db;
};

const expectCode = (call: Promise<unknown>, code: string) => expect(call).rejects.toMatchObject({ code });

async function firstOf<T>(items: AsyncIterable<T>): Promise<T | null> {
  for await (const item of items) return item;
  return null;
}

async function fill(db: Database): Promise<void> {
  expect(await db.query(all)).toEqual([]);
  await db.transaction((tx) => tx.execute("INSERT INTO t VALUES(1)"));
  const shop = await db.databases.create("shop");
  expect(await db.databases.get("shop")).not.toBeNull();
  expect(await shop.migrate(steps)).toEqual({ from: 0, to: 1 });
  expect(await shop.query("SELECT * FROM orders")).toEqual([{ item: "tea" }]);
}

/** Opens a member that has the data of `fill` and no leader, and checks it until after `reconnect`. */
async function expectOfflineLife(options: Parameters<Open>[0], reconnect: () => void): Promise<void> {
  const db = await opened({ ...options, schema });
  expect(await db.query(all)).toEqual([{ x: 1 }]);
  expect(await firstOf(db.iterate(all))).toEqual({ x: 1 });
  const live = db.live(all)[Symbol.asyncIterator]();
  expect((await live.next()).value).toEqual([{ x: 1 }]);
  const shop = await opened({ ...options, database: "shop" });
  expect(await shop.migrate(steps)).toEqual({ from: 1, to: 1 });
  expect(await db.databases.migrate(steps)).toEqual({ migrated: 0, failed: new Map() });
  expect(await firstOf(shop.live("SELECT * FROM orders"))).toEqual([{ item: "tea" }]);
  const stream = new StreamClient((path, init) => db.fetch(`/dev/shop${path}?read_level=none`, init));
  expect(await stream.send(execute("PRAGMA analysis_limit = 400"), execute("PRAGMA optimize"), close)).toEqual([]);
  await shop.execute("PRAGMA case_sensitive_like = ON");
  expect(await shop.query("SELECT * FROM orders WHERE item LIKE 'TEA'")).toEqual([]);
  expect(await shop.query("PRAGMA user_version")).toEqual([{ user_version: 1 }]);
  await expect(db.query("SELECT * FROM missing")).rejects.toThrow("no such table");

  const fresh = await opened({ ...options, schema, freshness: "1m" });
  await expectCode(fresh.query(all), "STALE_READ");
  await expectCode(firstOf(fresh.iterate(all)), "STALE_READ");
  await expectCode(db.execute("INSERT INTO t VALUES(9)"), "UNAVAILABLE");
  await expectCode(db.query("WITH n(x) AS (SELECT 9) INSERT INTO t SELECT x FROM n RETURNING x"), "UNAVAILABLE");
  await expectCode(
    db.transaction((tx) => tx.execute("DELETE FROM t")),
    "UNAVAILABLE",
  );
  await expectCode(db.databases.create("other"), "UNAVAILABLE");
  await expectCode(db.import("t", "x\n9\n"), "UNAVAILABLE");
  await expectCode(shop.migrate([...steps, "DROP TABLE orders"]), "UNAVAILABLE");
  await opened({ ...options, schema: `${schema}\nINSERT OR IGNORE INTO t VALUES(1)` });
  await expect(open({ ...options, schema: "CREATE TABLE IF NOT EXISTS u(x)" })).rejects.toThrow("a leader to create u");
  const offline = await db.copyStatus();
  expect(offline).toEqual({ ageMs: expect.any(Number), hasLeader: false });

  reconnect();
  await eventually(() => db.execute("INSERT OR IGNORE INTO t VALUES(2)"));
  expect((await live.next()).value).toEqual([{ x: 1 }, { x: 2 }]);
  expect(await fresh.query(all)).toHaveLength(2);
  const online = await db.copyStatus();
  expect(online.hasLeader).toBe(true);
  expect(online.ageMs).toBeLessThan(offline.ageMs ?? 0);
}

test("an embedded replica starts offline and catches up", async () => {
  const hub = (await startCluster([anyRuntime])).node(1);
  const member = { nodeId: "device", raftAddr: `127.0.0.1:${await freePort()}`, join: [hub.raftAddress] };
  const options = { ...member, dir: workspace(), raftNonVoter: true, level: "none" } as const;
  const first = await opened({ ...options, schema });
  await fill(first);
  hub.pause();
  await expectCode(first.execute("DELETE FROM t WHERE x = 9"), "OUTCOME_UNKNOWN");
  await first.close();
  const closedMs = Date.now();
  const second = await opened(options);
  const offlineMs = Date.now() - closedMs;
  expect((await second.copyStatus()).ageMs).toBeGreaterThanOrEqual(offlineMs);
  await second.close();
  await expectOfflineLife(options, () => hub.resume());
});

variant(
  "a replica serves its copy beside a hub of another cluster or key, says why, and follows its own hub again",
  async () => {
    const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
    const keyFile = join(workspace(), "cluster.key");
    writeFileSync(keyFile, clusterKey);
    const hubOptions = { dir: workspace(), nodeId: "hub", raftAddr: await address(), clusterKey: keyFile };
    const hub = await opened({ ...hubOptions, schema });
    await hub.execute("INSERT INTO t VALUES(1)");
    const member = { nodeId: "device", join: [hubOptions.raftAddr], raftNonVoter: true, raftAddr: await address() };
    const httpAddr = await address();
    const options = { ...member, dir: workspace(), httpAddr, clusterKey: keyFile, level: "none" } as const;
    await (await opened(options)).close();
    await hub.close();

    const restored = await opened({ ...hubOptions, dir: workspace() });
    const expectProblem = async (db: Database, text: string): Promise<void> => {
      await eventually(async () => expect((await db.copyStatus()).problem).toContain(text));
      expect(await db.query(all)).toEqual([{ x: 1 }]);
    };
    const first = await opened(options);
    await expectProblem(first, "belongs to another cluster");
    await expectProblem(
      await opened({ url: `http://${httpAddr}`, auth: adminToken, level: "none" }),
      "another cluster",
    );
    await first.close();
    await restored.close();

    await opened(hubOptions);
    const ownKeyFile = join(workspace(), "cluster.key");
    // The device trusts the hub, but signs with a key that the hub doesn't have.
    writeFileSync(ownKeyFile, `qlk_${"2b".repeat(32)}\n${clusterKey}`);
    const second = await opened({ ...options, clusterKey: ownKeyFile });
    await expectProblem(second, "check this node's -cluster-key");
    writeFileSync(ownKeyFile, clusterKey);
    await eventually(async () =>
      expect(await second.copyStatus()).toStrictEqual({ ageMs: expect.any(Number), hasLeader: true }),
    );
  },
);

test("a secured replica that is killed serves its rows and tokens while the hub is silent", async () => {
  const keyFile = join(workspace(), "cluster.key");
  writeFileSync(keyFile, clusterKey);
  const cluster = await startCluster([anyRuntime], ["-cluster-key", keyFile]);
  const hub = cluster.node(1);
  const device = await cluster.add("node");
  const flags = ["-raft-non-voter", "-join", hub.raftAddress];
  await device.start(flags);
  const options = { url: device.url, auth: adminToken, level: "none" } as const;
  const db = await opened({ ...options, schema });
  const { secret } = await db.tokens.create("till", { perms: ["query"] });
  await fill(db);
  const shown = await (await db.fetch("/status?key=store.raft.commit_index")).json();
  await eventually(async () => expect(await markedIndex(device.dir)).toBeGreaterThanOrEqual(Number(shown)));
  hub.pause();
  await device.kill();
  const restart = async (): Promise<void> => {
    await device.launch(flags);
    const read = () => ask(device, `/db/query?level=none&q=${all}`, { headers: { authorization: `Bearer ${secret}` } });
    await eventually(async () => expect((await read()).text).toContain('"values":[[1]]'));
  };
  await restart();
  expect(await device.stop()).toBe(0);
  await restart();
  const till = await opened({ ...options, auth: secret });
  expect(await till.query(all)).toEqual([{ x: 1 }]);
  await expectCode(till.copyStatus(), "UNAUTHORIZED");
  await expectOfflineLife(options, () => hub.resume());
});

test.for([
  [{ level: "local" }, "level must be one of"],
  [{ freshness: "1s" }, 'freshness needs level: "none"'],
  [{ level: "none", freshness: 5 }, "freshness must be a duration"],
  [{ level: "none", freshness: "-1s" }, "freshness must be a duration"],
] as const)("open refuses %j", async ([options, message]) => {
  for (const place of [{ memory: true }, { url: `http://127.0.0.1:${await freePort()}` }])
    await expect(open({ ...place, ...Object(options) })).rejects.toThrow(message);
});

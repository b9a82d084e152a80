/** What a hub sends to a guest that has missed commits of various kinds. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { adminToken, clusterKey } from "../../support/cluster-key.ts";
import { freePort } from "../../support/free-port.ts";
import { open } from "../../support/this-runtime.ts";

const summary = "SELECT count(*), total(n), total(length(data)) FROM t";
const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

async function hubWithGuest() {
  const root = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const lines: string[] = [];
  const start = async (name: string, options: object): Promise<Database> => {
    const db = await open({ dir: join(root, name), log: (line) => void lines.push(line), ...options });
    onTestFinished(() => db.close());
    return db;
  };
  const httpAddr = await freeAddress();
  writeFileSync(join(root, "key"), clusterKey);
  const raftAddr = await freeAddress();
  const startMember = (nodeId: string, options: object) =>
    start(nodeId, { nodeId, clusterKey: join(root, "key"), ...options });
  const hub = await startMember("hub", { httpAddr, raftAddr });
  const startReplica = (options: object) =>
    startMember("replica", { join: [raftAddr], raftNonVoter: true, ...options });
  const admin = async (path: string, body: object = {}, method = "POST"): Promise<string> => {
    const headers = { authorization: `Bearer ${adminToken}`, "content-type": "application/json" };
    const response = await hub.fetch(path, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    expect(response.ok, text).toBe(true);
    return text;
  };
  await hub.exec("CREATE TABLE t(n, data); INSERT INTO t VALUES(2, '')");
  const hubToken = join(root, "token");
  writeFileSync(hubToken, await admin("/tokens/till", { perms: ["replicate", "query", "execute"] }));
  const startGuest = (address = httpAddr) => start("guest", { hub: `ws://${address}`, hubToken, level: "none" });
  const expectCurrent = async (guest: Database): Promise<void> => {
    await expect.poll(() => guest.query(summary)).toEqual(await hub.query(summary));
    expect(existsSync(join(root, "guest", "replaced.sqlite"))).toBe(false);
  };
  const copies = (): number => lines.filter((line) => /snapshot at index \d+ fetched/.test(line)).length;
  return { hub, admin, startReplica, startGuest, expectCurrent, copies, guestDir: join(root, "guest") };
}

test("deltas that expand beyond one message arrive from the log", async () => {
  const { hub, startGuest, expectCurrent, copies } = await hubWithGuest();
  await hub.exec(
    "WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 1100) INSERT INTO t SELECT 2, randomblob(3000) FROM c",
  );
  await (await startGuest()).close();
  for (const rows of [250, 250, 250, 250, 250, 1015, 1101])
    await hub.execute("UPDATE t SET n = n + 1 WHERE rowid <= ?", rows);
  const guest = await startGuest();
  await expectCurrent(guest);
  expect(copies()).toBe(1);
});

test("a database that was erased while a guest was away never reaches it", async () => {
  const { hub, admin, startGuest, expectCurrent, guestDir } = await hubWithGuest();
  await (await startGuest()).close();
  await admin("/databases/acme");
  await admin("/db/execute?db=acme", ["CREATE TABLE secrets AS SELECT 'confidential'"]);
  await admin("/databases/acme", {}, "DELETE");
  await admin("/erase");
  await hub.execute("UPDATE t SET n = n + 1");
  const guest = await startGuest();
  await expectCurrent(guest);
  await guest.close();
  const files = readdirSync(guestDir, { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
  expect(files.filter((file) => readFileSync(join(file.parentPath, file.name)).includes("confidential"))).toEqual([]);
});

test("a removed member doesn't take a guest that is ahead of it back in time", async () => {
  const { hub, admin, startReplica, startGuest, expectCurrent } = await hubWithGuest();
  const httpAddr = await freeAddress();
  // It goes on believing in its leader until the timeout.
  await startReplica({
    httpAddr,
    raftAddr: await freeAddress(),
    raftHeartbeatTimeout: "1m",
    raftElectionTimeout: "1m",
  });
  const before = await startGuest();
  await admin("/remove", { id: "replica" }, "DELETE");
  await hub.execute("UPDATE t SET n = n + 1");
  await expectCurrent(before);
  await before.close();
  const guest = await startGuest(httpAddr);
  const problem = await vi.waitUntil(async () => (await guest.copyStatus()).problem, 30_000);
  expect(problem).toContain("no connection to the hub");
  await expectCurrent(guest);
});

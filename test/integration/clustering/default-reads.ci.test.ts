/** Requests without `level` on two voters whose link a test cuts. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { freePort } from "../../support/free-port.ts";
import { SlowLink } from "../../support/slow-link.ts";
import { open } from "../../support/this-runtime.ts";

vi.setConfig({ testTimeout: 60_000 });

/** The lease outlasts the cut, so the leader never notices that it is cut off. */
const timeouts = { raftElectionTimeout: "10s", raftHeartbeatTimeout: "10s", raftLeaderLeaseTimeout: "10s" };
const query = "/db/query?q=SELECT+x+FROM+t";

async function twoVoters() {
  const root = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const link = new SlowLink();
  onTestFinished(() => link.close());
  const start = async (nodeId: string, side: "site" | "outside", members: readonly string[]) => {
    const port = await freePort();
    const addresses = { raftAddr: `127.0.0.1:${port}`, raftAdvAddr: await link.addressOf(port, side), join: members };
    const options = { nodeId, raftLogSegment: 1_048_576, raftShutdownStepdown: false };
    const db = await open({ dir: join(root, nodeId), ...options, ...timeouts, ...addresses });
    onTestFinished(() => db.close());
    return { db, address: addresses.raftAdvAddr };
  };
  const leader = await start("n1", "outside", []);
  const follower = await start("n2", "site", [leader.address]);
  await leader.db.exec("CREATE TABLE t(x); INSERT INTO t VALUES('tea')");
  return { leader: leader.db, follower: follower.db, link };
}

const textOf = async (db: Database, path: string, body?: string): Promise<string> =>
  (await db.fetch(path, body === undefined ? {} : { method: "POST", body })).text();

test("a leader that is cut off serves weak reads, and all others only once a majority has confirmed it", async () => {
  const { leader, follower, link } = await twoVoters();
  const redirected = await follower.fetch(`${query}&redirect`, { redirect: "manual" });
  expect(await redirected.text()).not.toContain("tea");
  link.goOffline();
  const answered: string[] = [];
  const reads = [
    textOf(leader, query),
    textOf(leader, `${query}&fmt=csv`),
    textOf(leader, "/db/request", '["SELECT x FROM t"]'),
    textOf(leader, "/db/backup?fmt=sql"),
  ].map(async (read) => answered.push(await read));
  for (const level of ["weak", "auto", "none"])
    for (let turn = 0; turn < 20; turn++) expect(await textOf(leader, `${query}&level=${level}`)).toContain("tea");
  expect(answered).toEqual([]);
  link.goOnline();
  link.disconnect();
  await Promise.all(reads);
  for (const text of answered) expect(text).toContain("tea");
});

import { spawnSync } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import {
  ask,
  eventually,
  execute,
  expectSame,
  giveUpLeadership,
  idleCluster,
  later,
  metric,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import { MemberProcess } from "../../support/cluster-process.ts";
import { delayingSyncs, hangSyncs } from "../../support/hung-disk.ts";
import { longRaftTimeouts, raftTimeouts } from "../../support/raft-timeouts.ts";
import { SmallDisk } from "../../support/small-disk.ts";
import { variant } from "../../support/variants.ts";

/** A busy machine causes no elections with these, and they don't prolong a leader's wait for its disk. */
const steady = raftTimeouts("5s");
const members = ["n1", "n2", "n3"];
const insert = "INSERT INTO foo VALUES(randomblob(20000))";

async function clusterWithTable() {
  const cluster = await startCluster(threeNodes, steady);
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE foo(data)");
  await expectSame(cluster, members);
  return { cluster, leader, follower: await cluster.follower() };
}

/** Waits until the node has stopped saving its commit index, which it does a second after a commit. */
async function diskIdle(node: MemberProcess): Promise<void> {
  const sinceMs = Date.now();
  const idleMs = (): number => Date.now() - Math.max(sinceMs, statSync(join(node.dir, "committed")).mtimeMs);
  await eventually(() => expect(idleMs()).toBeGreaterThan(2_000));
}

/** Makes the sync of the next write hang. Returns a function that brings the disk back. */
async function hang(node: MemberProcess, skip: TestContext["skip"]): Promise<() => void> {
  await diskIdle(node);
  const resume = (await hangSyncs(node.server.pid)) ?? skip("strace can't attach to a node");
  onTestFinished(resume);
  return resume;
}

async function readiness(node: MemberProcess): Promise<string> {
  const { status, text } = await ask(node, "/readyz");
  return `${status} ${text.split("\n").at(-1)}`;
}

const stalled = /^503 \[\+\]disk stalled: /;

test("a leader whose disk hangs is replaced, reports the stall in /readyz, and catches up afterwards", async ({
  skip,
}) => {
  const { cluster, leader, follower } = await clusterWithTable();
  const resume = await hang(leader, skip);
  const sinceMs = performance.now();
  await write(follower, insert);
  expect(performance.now() - sinceMs).toBeLessThan(15_000);
  expect(await cluster.leader()).not.toBe(leader);
  expect(await readiness(leader)).toMatch(stalled);
  await write(leader, insert);
  resume();
  await expectSame(cluster, members);
  expect((await execute(leader, ["DELETE FROM foo"])).text).toContain('"rows_affected":2');
  expect(await readiness(leader)).toBe("200 [+]db ok");
});

variant("a leader is replaced if its disk hangs before a large write could be replicated", async ({ skip }) => {
  const { cluster, leader, follower } = await clusterWithTable();
  await hang(leader, skip);
  await write(follower, "INSERT INTO foo VALUES(randomblob(9000000))");
  expect(await cluster.leader()).not.toBe(leader);
});

variant("a leadership transfer does not wait for the leader's hung disk", async ({ skip }) => {
  const { cluster, leader, follower } = await clusterWithTable();
  await hang(leader, skip);
  const writing = write(follower, insert);
  await eventually(async () => expect(await metric(leader, "quolite_writer_busy_seconds")).toBeGreaterThan(0));
  expect(await giveUpLeadership(follower, JSON.stringify({ id: follower.id }))).toMatchObject({ status: 200 });
  expect(await cluster.leader()).toBe(follower);
  await writing;
});

variant(
  "while all disks hang, the leader keeps its term and every node reports the stall in /readyz",
  async ({ skip }) => {
    const { cluster, leader } = await clusterWithTable();
    // After so many small writes, a single node would sync on its main thread.
    for (let row = 0; row < 300; row++) await write(leader, "INSERT INTO foo VALUES(1)");
    const term = await metric(leader, "quolite_raft_term");
    const resumes = await Promise.all(cluster.nodes.map((node) => hang(node, skip)));
    const writing = write(leader, "INSERT INTO foo VALUES(2)");
    await later(12_000);
    for (const node of cluster.nodes) expect(await readiness(node)).toMatch(stalled);
    for (const resume of resumes) resume();
    await writing;
    expect(await leader.view()).toMatchObject({ state: "Leader", term });
  },
);

variant("a long-running statement causes no election, and is not reported as a hung disk", async () => {
  const { leader } = await clusterWithTable();
  const term = await metric(leader, "quolite_raft_term");
  const endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT count(*) FROM c";
  const running = execute(leader, [`INSERT INTO foo ${endless}`], "?db_timeout=12s");
  await expect.poll(() => readiness(leader)).toMatch(/^503 \[\+\]writer stalled/);
  await running;
  expect(await leader.view()).toMatchObject({ state: "Leader", term });
});

test("a joining read replica is not ready and reports no leader before its membership is on its disk", async ({
  skip,
}) => {
  if (spawnSync("strace", ["--trace=none", "true"]).status !== 0) skip("strace can't trace a node");
  const cluster = await startCluster(["bun"]);
  const leader = cluster.node(1);
  const segment = join(cluster.tempDir, "replica/log/0000000000000001.log");
  const under = [...delayingSyncs(1_000), "--daemonize", "--seccomp-bpf", `--trace-path=${segment}`];
  const replica = await MemberProcess.create({ id: "replica", runtime: "bun", tempDir: cluster.tempDir, under });
  onTestFinished(() => replica.kill());
  const before = await metric(leader, "quolite_raft_last_index");
  const indexWhenReady = replica
    .start(["-raft-non-voter", "-join", leader.raftAddress])
    .then(() => metric(replica, "quolite_raft_last_index"));
  while (!(await replica.view())?.leader) await later(10);
  const readinessWithLeader = await readiness(replica);
  expect(await indexWhenReady).toBeGreaterThan(before);
  expect(readinessWithLeader).toBe("200 [+]db ok");
});

test("a follower without disk space for the leader's snapshot is not ready until space is freed", async ({ skip }) => {
  const cluster = await idleCluster(["bun", "bun"], ["-raft-log-segment", "1048576"]);
  const [leader, replica] = [cluster.node(1), cluster.node(2)];
  const disk = SmallDisk.mount(replica.dir) ?? skip("only root can mount a small disk");
  onTestFinished(() => disk.unmount());
  await leader.start();
  await replica.start(["-raft-non-voter", "-join", leader.raftAddress]);
  await replica.stop();
  await write(leader, "CREATE TABLE foo AS SELECT randomblob(12000000)");
  // After a clean stop, the leader has no entries left to send. `/snapshot` would fail while one of the node's own reads is running.
  await leader.stop();
  await leader.start();
  disk.fill();
  await replica.launch(["-raft-non-voter"]);
  const reason = async (): Promise<string> => (await ask(replica, "/status?key=store.disk_full")).text;
  await expect.poll(reason).toMatch(/no room for the leader's database: catching up needs 1\d MB/);
  expect((await ask(replica, "/status?key=store.raft.copy_problem")).text).toMatch(/so free another \d+ MB/);
  expect(await readiness(replica)).toBe("503 [+]store not ready");
  expect(await metric(replica, "quolite_disk_free_bytes")).toBeLessThan(12_000_000);
  disk.empty();
  await expectSame(cluster, ["n1", "n2?"]);
  expect([await readiness(replica), await reason()]).toEqual(["200 [+]db ok", "{}"]);
  expect(await metric(replica, "quolite_disk_free_bytes")).toBeGreaterThan(100_000_000);
  expect(await metric(replica, "quolite_disk_size_bytes")).toBe(192 * 1024 * 1024);
});

test("no node keeps the database files that loads have replaced", async () => {
  const cluster = await startCluster(["bun", "bun"], longRaftTimeouts);
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE t(x)");
  const body = await (await fetch(`${leader.url}/db/backup`)).bytes();
  for (let loads = 0; loads < 2; loads++) {
    expect((await fetch(`${leader.url}/db/load`, { method: "POST", body })).status).toBe(200);
    for (const { dir } of cluster.nodes)
      await expect.poll(() => readdirSync(dir).filter((name) => name.endsWith(".sqlite"))).toHaveLength(1);
  }
});

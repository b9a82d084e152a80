import { expect, onTestFinished, type TestContext, test } from "vitest";
import { ask, expectSame, startCluster, threeNodes, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { hangSyncs } from "../../support/hung-disk.ts";
import { raftTimeouts } from "../../support/raft-timeouts.ts";

const insert = "INSERT INTO foo VALUES(1)";

async function clusterWithTable() {
  const cluster = await startCluster(threeNodes, raftTimeouts("3s"));
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE foo(data)");
  await expectSame(cluster, ["n1", "n2", "n3"]);
  return { cluster, leader, follower: await cluster.follower() };
}

async function slowDown(node: MemberProcess, skip: TestContext["skip"]): Promise<void> {
  onTestFinished((await hangSyncs(node.server.pid, 2_000)) ?? skip("strace can't attach to a node"));
}

test("a leader whose syncs each take 2 s is replaced, stays ready, and does not come back", async ({ skip }) => {
  const { cluster, leader, follower } = await clusterWithTable();
  await slowDown(leader, skip);
  for (let row = 0; row < 20; row++) await write(follower, insert);
  const successor = await cluster.leader();
  expect(successor).not.toBe(leader);
  expect(leader.server.output).toContain("the disk is too slow, so this node stops leading");
  for (let row = 0; row < 100; row++) await write(follower, insert);
  expect(await cluster.leader()).toBe(successor);
  expect((await ask(leader, "/readyz")).status).toBe(200);
});

test("while all syncs of all nodes take 2 s, the leader keeps its term and every node is ready", async ({ skip }) => {
  const { cluster, leader } = await clusterWithTable();
  const before = await leader.view();
  await Promise.all(cluster.nodes.map((node) => slowDown(node, skip)));
  for (let row = 0; row < 10; row++) await write(leader, insert);
  for (const node of cluster.nodes) expect((await ask(node, "/readyz")).status).toBe(200);
  expect(await leader.view()).toMatchObject({ state: "Leader", term: before?.term });
});

import { cpSync, renameSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { eventually, expectSame, later, startCluster, threeNodes, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { freePort } from "../../support/free-port.ts";

const members = ["n1", "n2", "n3"];
/** Several election timeouts. */
const electionsMs = 5_000;

/** Returns a function that takes a stopped node back to its present data and addresses. */
function keepCopy(node: MemberProcess): () => void {
  const { dir, ports } = node;
  cpSync(dir, `${dir}-copy`, { recursive: true });
  return () => {
    rmSync(dir, { recursive: true });
    renameSync(`${dir}-copy`, dir);
    node.ports = ports;
  };
}

/** Moves n2, and stops all nodes. `rewind` takes node number `copied` back to the time before the move. */
async function afterMove(copied: number) {
  const cluster = await startCluster(threeNodes);
  const [third, moved, other] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  await write(third, "CREATE TABLE foo(data)");
  await expectSame(cluster, members);
  await cluster.node(copied).stop();
  const rewind = keepCopy(cluster.node(copied));
  await cluster.node(copied).start();
  await moved.stop();
  moved.ports = { http: await freePort(), raft: await freePort() };
  await moved.start(["-join", third.raftAddress]);
  await write(moved, "INSERT INTO foo VALUES(1)");
  await expectSame(cluster, members);
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  rewind();
  return { cluster, third, moved, other };
}

async function expectNoLeader(nodes: readonly MemberProcess[]): Promise<void> {
  await later(electionsMs);
  for (const node of nodes) expect((await node.view())?.state).toMatch(/Follower|Candidate/);
}

test("a voter that has missed a move logs the remedy, and elects a leader once its -join has the new address", async () => {
  const { cluster, third, moved, other } = await afterMove(3);
  await Promise.all([moved.launch(), other.launch()]);
  await eventually(() => expect(other.server.output).toContain(`restart this node with -join ${moved.raftAddress}`));
  await expectNoLeader([moved, other]);
  await other.stop();
  await other.start(["-join", moved.raftAddress]);
  await write(other, "INSERT INTO foo VALUES(2)");
  await third.start();
  await expectSame(cluster, members);
});

test("a copy that was left at a voter's old address gets no vote, although -join still has that address", async () => {
  const { moved: copy, other } = await afterMove(2);
  await Promise.all([copy.launch(), other.launch(["-join", copy.raftAddress, "-join-attempts", "1"])]);
  await eventually(() => expect(other.server.output).toContain("it may be an outdated copy"));
  await expectNoLeader([copy, other]);
});

/** Upgrades a cluster of the last release node by node, and rolls some nodes back, while clients write to it. */
import { expect } from "vitest";
import { fillBig } from "../../support/catch-up-run.ts";
import { ask, eventually, expectMembers, handOver, idleCluster, numberOf } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { CheckedClients } from "./checked-clients.ts";

/** More than the log keeps for followers, so every node that joins has to fetch the database. */
const megabytes = 68;
/** Limit for a machine that is busy with other things. */
export const startTimeoutMs = 120_000;

/** Stops a node, if it runs, and starts it with its directory from a checkout, by default this one. */
export async function restartFrom(node: MemberProcess, checkout?: string): Promise<void> {
  if (node.isUp) expect(await node.stop()).toBe(0);
  node.checkout = checkout;
  await node.start([], startTimeoutMs);
}

async function join(node: MemberProcess, through: MemberProcess): Promise<void> {
  await node.start(["-join", through.raftAddress], startTimeoutMs);
  await eventually(() => expect(node.server.output).toMatch(/snapshot at index \d+ fetched/));
}

/** Copies a named database and drops the copy. */
async function copyAndDrop(node: MemberProcess, name: string): Promise<void> {
  const expectStatus = (path: string, method: string, ...statuses: readonly number[]) =>
    eventually(async () => expect(statuses).toContain((await ask(node, path, { method })).status));
  await expectStatus(`/databases/${name}?from=acme`, "POST", 201, 409);
  await eventually(async () =>
    expect(await numberOf(node, "SELECT count(*) FROM row", `?db=${name}`)).toBeGreaterThan(0),
  );
  await expectStatus(`/databases/${name}`, "DELETE", 200, 404);
}

export async function upgradeUnderLoad(checkout: string): Promise<void> {
  const cluster = await idleCluster(["node", "node", "node"]);
  const [n1, n2, n3] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  for (const node of cluster.nodes) node.checkout = checkout;
  await n1.start([], startTimeoutMs);
  await fillBig(n1, megabytes);
  await Promise.all([join(n2, n1), join(n3, n1)]);
  const clients = await CheckedClients.start(cluster);

  await restartFrom(n2);
  // On a busy machine n1 may have lost its majority meanwhile.
  await handOver(cluster, n1);
  const { nodes } = JSON.parse((await ask(n2, "/cluster")).text);
  expect(nodes).toMatchObject([{ role: "leader" }, { writes: 0 }, { role: "follower" }]);
  await copyAndDrop(n2, "under-an-old-leader");
  // A new node joins through an old follower, and fetches from an old leader.
  const n4 = await cluster.add("node");
  await join(n4, n3);
  await n1.kill();
  await cluster.leader();
  await restartFrom(n1);

  await handOver(cluster, n3);
  await handOver(cluster, n4);
  // An old node joins through an old follower, and fetches from a new leader.
  const n5 = await cluster.add("node");
  n5.checkout = checkout;
  await join(n5, n3);
  await copyAndDrop(n5, "under-a-new-leader");
  await n4.kill();
  await cluster.leader();

  // One node is rolled back after it has fetched a snapshot and was killed, and another after a checkpoint and a clean stop.
  await restartFrom(n4, checkout);
  expect((await ask(n2, "/snapshot", { method: "POST" })).status).toBeLessThan(300);
  await restartFrom(n2, checkout);
  await handOver(cluster, n4);

  for (const node of [n2, n3, n4]) await restartFrom(node);
  await restartFrom(n5);
  await expectMembers(await cluster.leader(), ["n1", "n2", "n3", "n4", "n5"]);
  await clients.expectAll();
  const { databases } = JSON.parse((await ask(n5, "/databases")).text);
  expect(databases).toMatchObject([{ name: "acme" }, { name: "copy" }]);
}

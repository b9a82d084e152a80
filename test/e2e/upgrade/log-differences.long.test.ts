/** The second release can't read differences of pages in a log, so nodes keep none while the cluster has such nodes. */
import { expect, test } from "vitest";
import { eventually, idleCluster, numberOf, refusedStart, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";

/** Limit for a machine that is busy with other things. */
const startTimeoutMs = 120_000;

const checkoutFor = releaseCheckout("second");

async function change(node: MemberProcess): Promise<void> {
  for (const table of ["a", "b", "a", "b"]) await write(node, `UPDATE ${table} SET n = n + 1`);
}

test("a killed node can be downgraded in a mixed cluster, but not once its log contains page diffs", async (context) => {
  const checkout = await checkoutFor(context);
  const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
  const [node, other] = [cluster.node(1), cluster.node(2)];
  const restart = async (one: MemberProcess, from: string | undefined): Promise<void> => {
    await one.kill();
    one.checkout = from;
    await one.start([], startTimeoutMs);
  };
  other.checkout = checkout;
  await other.start([], startTimeoutMs);
  await node.start(["-join", other.raftAddress], startTimeoutMs);
  await write(node, "CREATE TABLE a AS SELECT 0 AS n", "CREATE TABLE b AS SELECT 0 AS n");
  await change(node);
  await restart(node, checkout);
  await eventually(async () => expect(await numberOf(node, "SELECT n FROM a", "?level=none")).toBe(2));

  await restart(other, undefined);
  await restart(node, undefined);
  await eventually(() => expect(node.server.output).toContain("the log keeps differences of pages"), startTimeoutMs);
  await change(node);
  await node.kill();
  node.checkout = checkout;
  const { output } = await refusedStart(node, []);
  expect(output).toMatch(/the log holds a pages entry of a newer version at .*: use a newer quolite/);
  await restart(node, undefined);
  expect(await numberOf(node, "SELECT n FROM a", "?level=strong")).toBe(4);
});

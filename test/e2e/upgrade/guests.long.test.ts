/** Release 0.6.0 has tokens and outbound-only members, but no guests. */
import { expect, test } from "vitest";
import { idleCluster, numberOf, write } from "../../support/cluster-fixture.ts";
import { guestToken } from "../../support/guests.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { callWith } from "../cluster/keyed-calls.ts";

const startTimeoutMs = 120_000;
const checkoutFor = releaseCheckout("0.6.0");

test("a member of 0.6.0 becomes a guest while 0.6.0 leads, which grants nothing for replicate", async (context) => {
  const cluster = await idleCluster(["node", "node", "node"]);
  const leader = cluster.node(1);
  const upgraded = cluster.node(2);
  const device = cluster.node(3);
  const current = device.checkout;
  leader.checkout = await checkoutFor(context);
  device.checkout = leader.checkout;
  const keyed = clusterKeyFlags();
  const joining = [...keyed, "-raft-non-voter", "-join", leader.raftAddress];
  await leader.start(keyed, startTimeoutMs);
  await upgraded.start(joining, startTimeoutMs);
  await device.start([...joining, "-raft-outbound-only"], startTimeoutMs);
  await asAdmin(device, "/db/execute", ["CREATE TABLE sales(item)"]);
  const { secret: copier } = await asAdmin(upgraded, "/tokens/copier", { perms: ["replicate"] });
  for (const path of ["/db/query?q=SELECT+1", "/db/backup", "/db/changes", "/status"])
    expect((await callWith(copier, leader, `GET ${path}`)).status, path).toBe(401);

  await device.stop();
  device.checkout = current;
  await device.start(["-hub", upgraded.url, "-hub-token", await guestToken(upgraded, "till")], startTimeoutMs);
  await asAdmin(leader, "/remove", { id: "n3" }, "DELETE");
  await write(device, "INSERT INTO sales VALUES('tea')");
  expect(await numberOf(device, "SELECT count(*) FROM sales", "?level=none")).toBe(1);
});

/** Release 0.6.0 has tokens and outbound-only members, but no guests. Release 0.7.0 has no guests of one database. */
import { expect, test } from "vitest";
import { idleCluster, numberOf, write } from "../../support/cluster-fixture.ts";
import { expectProblem, expectSales, guestToken, idleGuest } from "../../support/guests.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { callWith } from "../cluster/keyed-calls.ts";

const startTimeoutMs = 120_000;
const checkoutFor = releaseCheckout("0.6.0");
const checkoutOf070 = releaseCheckout("0.7.0");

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

test("guests of one database wait for the last member of 0.7.0, and a device of 0.7.0 is told to upgrade", async (context) => {
  const old = await checkoutOf070(context);
  const cluster = await idleCluster(["node", "node"]);
  const hub = cluster.node(1);
  const member = cluster.node(2);
  const current = member.checkout;
  member.checkout = old;
  const keyed = clusterKeyFlags();
  const joining = [...keyed, "-raft-non-voter", "-join", hub.raftAddress];
  await hub.start(keyed, startTimeoutMs);
  await member.start(joining, startTimeoutMs);
  await asAdmin(hub, "/databases/shop", {});
  await asAdmin(hub, "/db/execute?db=shop", ["CREATE TABLE sales AS SELECT 'tea' AS item"]);
  await expect(guestToken(hub, "till", { db: "shop" })).rejects.toThrow(
    /503 .*replicate and db yet: node n2 .*too old/,
  );
  const tenantsToken = await guestToken(member, "tenant", { db: "shop", perms: ["all"] });

  await member.stop();
  member.checkout = current;
  await member.start(joining, startTimeoutMs);
  const device = await idleGuest("node", member.url, await guestToken(hub, "till", { db: "shop" }));
  device.checkout = old;
  await device.launch();
  await expectProblem(device, "too old to be a guest of one database: upgrade the device");
  await device.stop();
  device.checkout = current;
  await device.start();
  await expectSales(device, 1);

  const tenant = await idleGuest("node", hub.url, tenantsToken);
  await tenant.launch();
  await expectProblem(tenant, "needs the permission replicate itself");
});

/** A cluster of the last release has devices with `-raft-outbound-only`, which follow the steps in docs/reference/versions.md. */
import { expect, test } from "vitest";
import { eventually, idleCluster, refusedStart } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { expectSales, guestToken } from "../../support/guests.ts";
import { workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/packaged-library.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";

const checkoutFor = releaseCheckout();
const steps = "docs/reference/versions.md#from-an-outbound-only-member-to-a-guest";

const linesWith = ({ server }: MemberProcess, text: string): readonly string[] =>
  server.output.split("\n").filter((line) => line.includes(text));

test("the library refuses raftOutboundOnly with a link to the steps", async () => {
  const options = { dir: workspace(), raftOutboundOnly: true };
  await expect(open(options)).rejects.toMatchObject({ code: "OPEN_FAILED", message: expect.stringContaining(steps) });
});

test("outbound-only members become guests before or after the upgrade of their voters", async (context) => {
  const checkout = await checkoutFor(context);
  const cluster = await idleCluster(["node", "node", "node", "node"]);
  const oldVoter = cluster.node(1);
  const newVoter = cluster.node(2);
  const early = cluster.node(3);
  const late = cluster.node(4);
  for (const node of [oldVoter, early, late]) node.checkout = checkout;
  const key = clusterKeyFlags();
  const joining = [...key, "-join", oldVoter.raftAddress];
  const outboundOnly = [...joining, "-raft-non-voter", "-raft-outbound-only"];
  const sell = (node: MemberProcess) => asAdmin(node, "/db/execute", ["INSERT INTO sales VALUES('tea')"]);
  const moveToGuest = async (device: MemberProcess, hub: MemberProcess): Promise<void> => {
    const token = await guestToken(hub, device.id);
    await device.stop();
    device.checkout = undefined;
    expect(await refusedStart(device, outboundOnly)).toMatchObject({ code: 1, output: expect.stringContaining(steps) });
    await device.start(["-hub", hub.url, "-hub-token", token]);
    await asAdmin(hub, "/remove", { id: device.id }, "DELETE");
  };
  await oldVoter.start([...key, ...longRaftTimeouts]);
  await asAdmin(oldVoter, "/db/execute", ["CREATE TABLE sales(item)"]);
  await Promise.all([early.start(outboundOnly), late.start(outboundOnly)]);
  await moveToGuest(early, oldVoter);

  // The old leader asks a joining voter whether it has tunnels, and goes on serving the device that this voter refuses.
  await newVoter.start([...joining, ...longRaftTimeouts]);
  await eventually(() => expect(linesWith(late, steps).length).toBeGreaterThan(1));
  await sell(newVoter);
  await eventually(async () => {
    const { results } = await asAdmin(late, "/db/query?level=none", ["SELECT count(*) FROM sales"]);
    expect(results).toMatchObject([{ values: [[1]] }]);
  });

  await asAdmin(oldVoter, "/leader?wait=true", { id: newVoter.id });
  await eventually(async () => expect((await asAdmin(oldVoter, "/cluster")).leader).toBe(newVoter.id));
  await sell(oldVoter);
  await expectSales(early, 2);
  const absent = { reachable: false, error: expect.stringContaining(steps) };
  expect((await asAdmin(newVoter, "/nodes?nonvoters")).n4).toMatchObject(absent);
  expect((await asAdmin(newVoter, "/cluster")).nodes.at(-1)).toMatchObject({ id: "n4", role: "unreachable" });

  await moveToGuest(late, newVoter);
  await expectSales(late, 2);
  expect(Object.keys(await asAdmin(newVoter, "/nodes?nonvoters"))).toEqual(["n1", "n2"]);
  expect(linesWith(newVoter, steps)).toEqual([
    expect.stringContaining("refused node n4"),
    expect.stringContaining("can't reach node n4"),
  ]);
});

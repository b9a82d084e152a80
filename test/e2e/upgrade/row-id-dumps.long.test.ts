import { expect, test } from "vitest";
import { ask, idleCluster } from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";

const checkoutFor = releaseCheckout("0.4.0");

test("a dump with row IDs is refused while 0.4.0 leads, which would leave them out", async (context) => {
  const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
  const [oldNode, node] = [cluster.node(1), cluster.node(2)];
  oldNode.checkout = await checkoutFor(context);
  await oldNode.start();
  await node.start(["-join", oldNode.raftAddress]);
  expect(await ask(node, "/dump")).toMatchObject({ status: 200, servedBy: oldNode.raftAddress });
  expect(await ask(node, "/dump?preserve_row_ids=true")).toMatchObject({
    status: 500,
    text: expect.stringMatching(/node n1 .* upgrade it first/),
  });
});

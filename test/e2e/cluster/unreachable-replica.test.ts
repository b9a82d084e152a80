import { expect } from "vitest";
import { eventually, startCluster } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { asAdmin } from "../../support/secured-cluster.ts";
import { variant } from "../../support/variants.ts";

variant("a replica that the leader can't reach names the cure, and gets its data at the right address", async () => {
  const cluster = await startCluster(["bun"]);
  const hub = cluster.node(1);
  const replica = await cluster.add("bun", ["-raft-non-voter", "-join", hub.raftAddress]);
  const server = await replica.launch(["-raft-adv-addr", `localhost:${await freePort()}`]);
  await eventually(() => expect(server.output).toMatch(/warning: .* gets no data.* -raft-adv-addr .* -hub/));
  expect(server.output.match(/successfully joined/g)).toHaveLength(1);
  await replica.stop();
  await replica.start();
  expect((await asAdmin(hub, "/nodes?nonvoters")).n2).toMatchObject({ reachable: true });
});

import { expect, test } from "vitest";
import { nodeId, term } from "../../../../src/core/base/mod.ts";
import { GracefulLeave } from "../../../../src/core/cluster/membership/leave.ts";
import { ClusterState } from "../../../../src/core/consensus/node/cluster-state.ts";
import { NoNetwork } from "../../../../src/core/peers/transport/mod.ts";
import { configOf } from "../../../support/config-fixture.ts";
import { Loopback } from "../../peers/transport/loopback.ts";
import { HostDouble } from "../../requests/local/host-double.ts";
import { localOperationsOf } from "../../requests/local/local-operations-of.ts";

test("a stopping leader transfers leadership even while an abandoned transaction holds the write lock", async () => {
  const [id, other] = [nodeId("a"), nodeId("b")];
  const members = [id, other].map((name) => ({ id: name, address: `${name}:4002`, voter: true }));
  const cluster = new ClusterState(id, { members });
  cluster.setRole({ type: "tell-role", role: "leader", term: term(3), leader: id, ticking: true });
  const host = Object.assign(new HostDouble(), { cluster, network: new NoNetwork() });
  host.writeLock.acquire(() => undefined);
  const harness = new Loopback();
  const { clock, timers } = harness;
  const local = localOperationsOf(host, { clock, timers, entropy: { fill: () => undefined } });
  const credentials = {
    authorizer: null,
    userOf: () => null,
    own: null,
    onChange: () => undefined,
    isRevoked: () => false,
  };
  const leaving = new GracefulLeave({ host, credentials, local }, configOf([]), clock, timers);
  const events = leaving.leave().then(() => [...host.events]);
  await harness.run(10_000);
  expect(await events).toMatchObject([{ type: "transfer", target: null }]);
});

/** Nodes of earlier releases and of this checkout form one cluster. */
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import {
  type Answer,
  ask,
  eventually,
  expectMembers,
  handOver,
  idleCluster,
  numberOf,
  refusedStart,
} from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { variant } from "../../support/variants.ts";
import { fileOf, fileWithNull, plants } from "../node/application-files.ts";
import { startTimeoutMs, upgrade, upgradeUnderLoad } from "./upgrade-under-load.ts";

const checkoutFor = releaseCheckout("last");
const leaselessCheckoutFor = releaseCheckout("0.1.0");
const firstCheckoutFor = releaseCheckout("first");

test("a cluster of the last release is upgraded node by node under load", { timeout: 400_000 }, async (context) =>
  upgradeUnderLoad(await checkoutFor(context)),
);

variant("/db/load is forwarded in both directions between nodes of an old and the current release", async (context) => {
  const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
  const [oldNode, node] = [cluster.node(1), cluster.node(2)];
  oldNode.checkout = await firstCheckoutFor(context);
  await oldNode.start([], startTimeoutMs);
  await node.start(["-join", oldNode.raftAddress], startTimeoutMs);
  const load = (through: MemberProcess, body: Uint8Array<ArrayBuffer>): Promise<Answer> =>
    ask(through, "/db/load", { method: "POST", body });
  const packed = new Uint8Array(gzipSync(fileOf(plants)));
  expect(await load(node, packed)).toMatchObject({ status: 200, warning: null, servedBy: oldNode.raftAddress });
  expect((await load(node, fileWithNull())).text).toMatch(/^remote node failed to load: NULL value/);
  await handOver(cluster, node);
  expect(await load(oldNode, fileWithNull())).toMatchObject({ status: 200, servedBy: node.raftAddress });
  expect(await numberOf(oldNode, "SELECT count(*) FROM plant")).toBe(3);
  expect((await load(oldNode, packed.subarray(0, 1500))).text).not.toContain('"results":[]');
});

variant("/activity and /statements report a member of an old release as unsupported", async (context) => {
  const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
  const oldNode = cluster.node(1);
  const node = cluster.node(2);
  oldNode.checkout = await leaselessCheckoutFor(context);
  await oldNode.start([], startTimeoutMs);
  await node.start(["-join", oldNode.raftAddress], startTimeoutMs);
  for (const path of ["/activity", "/statements"])
    expect(JSON.parse((await ask(node, path)).text).nodes).toMatchObject([{ status: "unsupported" }, { status: "ok" }]);
});

variant("in a mixed-version cluster, libSQL clients can write once the leader is upgraded", async (context) => {
  const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
  const [oldNode, node] = [cluster.node(1), cluster.node(2)];
  oldNode.checkout = await firstCheckoutFor(context);
  await oldNode.start([], startTimeoutMs);
  await node.start(["-join", oldNode.raftAddress], startTimeoutMs);
  const send = (sql: string): Promise<Answer> => {
    const body = JSON.stringify({ requests: [{ type: "execute", stmt: { sql } }] });
    return ask(node, "/v2/pipeline", { method: "POST", body });
  };
  expect((await send("SELECT 7")).text).toContain('{"type":"integer","value":"7"}');
  expect((await send("CREATE TABLE t(x)")).text).toContain("version");
  await handOver(cluster, node);
  expect((await send("CREATE TABLE t(x)")).text).toContain('"affected_row_count":0');
  expect(await numberOf(oldNode, "SELECT count(*) FROM t")).toBe(0);
});

variant("leases are refused until all members are upgraded from 0.1.0", async (context) => {
  const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
  const [oldNode, node] = [cluster.node(1), cluster.node(2)];
  oldNode.checkout = await leaselessCheckoutFor(context);
  await oldNode.start([], startTimeoutMs);
  await node.start(["-join", oldNode.raftAddress], startTimeoutMs);
  const grant = (): Promise<Answer> => ask(node, "/db/leases", { method: "POST", body: '{"ttl":"1s"}' });
  for (const leader of [oldNode, node]) {
    await handOver(cluster, leader);
    expect(await grant()).toMatchObject({ status: 503, text: expect.stringMatching(/node n1 .* upgrade it first/) });
  }
  expect(await numberOf(node, "SELECT count(*) FROM sqlite_schema")).toBe(0);
  await upgrade(oldNode);
  await eventually(async () => expect((await grant()).status).toBe(201));
});

test("nodes of the last and the current release bootstrap a cluster together, and can't join another cluster", async (context) => {
  const checkout = await checkoutFor(context);
  const cluster = await idleCluster(["node", "node"]);
  const [node, oldNode] = [cluster.node(1), cluster.node(2)];
  const others = await idleCluster(["node", "node"]);
  const [other, oldOther] = [others.node(1), others.node(2)];
  for (const old of [oldNode, oldOther]) old.checkout = checkout;
  const flags = ["-bootstrap-expect", "2", "-join", `${node.raftAddress},${oldNode.raftAddress}`];
  await Promise.all([
    ...cluster.nodes.map((one) => one.start(flags, startTimeoutMs)),
    ...others.nodes.map((one) => one.start([], startTimeoutMs)),
  ]);
  await expectMembers(await cluster.leader(), ["n1", "n2"]);

  await cluster.end();
  const joins = [
    [node, oldOther],
    [oldNode, other],
  ] as const;
  await Promise.all(
    joins.map(async ([stranger, { raftAddress }]) => {
      const { output } = await refusedStart(stranger, ["-join", raftAddress]);
      expect(output).toContain(`clustering failure: this node belongs to another cluster than ${raftAddress}`);
    }),
  );
});

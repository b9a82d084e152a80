/** Nodes of earlier releases and of this checkout form one cluster. */
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { fillBig } from "../../support/catch-up-run.ts";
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
import { fileOf, fileWithNull, plants } from "../node/application-files.ts";
import { CheckedClients } from "./checked-clients.ts";

/** More than the log keeps for followers, so every node that joins has to fetch the database. */
const megabytes = 68;
/** Limit for a machine that is busy with other things. */
const startTimeoutMs = 120_000;

const checkoutFor = releaseCheckout("last");
const earlierCheckouts = { "0.1.0": releaseCheckout("0.1.0"), "0.2.0": releaseCheckout("0.2.0") };
const firstCheckoutFor = releaseCheckout("first");

/** Stops a node, if it runs, and starts it from this checkout. */
async function upgrade(node: MemberProcess): Promise<void> {
  if (node.isUp) expect(await node.stop()).toBe(0);
  node.checkout = undefined;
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

async function upgradeUnderLoad(checkout: string): Promise<void> {
  const cluster = await idleCluster(["node", "node", "node"]);
  const [n1, n2, n3] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  for (const node of cluster.nodes) node.checkout = checkout;
  await n1.start([], startTimeoutMs);
  await fillBig(n1, megabytes);
  await Promise.all([join(n2, n1), join(n3, n1)]);
  const clients = await CheckedClients.start(cluster);

  await upgrade(n2);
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
  await upgrade(n1);

  await handOver(cluster, n3);
  await handOver(cluster, n4);
  // An old node joins through an old follower, and fetches from a new leader.
  const n5 = await cluster.add("node");
  n5.checkout = checkout;
  await join(n5, n3);
  await copyAndDrop(n5, "under-a-new-leader");
  await n4.kill();
  await cluster.leader();

  await upgrade(n3);
  await upgrade(n5);
  await expectMembers(await cluster.leader(), ["n1", "n2", "n3", "n4", "n5"]);
  await clients.expectAll();
  const { databases } = JSON.parse((await ask(n5, "/databases")).text);
  expect(databases).toMatchObject([{ name: "acme" }, { name: "copy" }]);
}

test("a cluster of the last release is upgraded node by node under load", { timeout: 400_000 }, async (context) =>
  upgradeUnderLoad(await checkoutFor(context)),
);

for (const [version, earlierCheckoutFor] of Object.entries(earlierCheckouts)) {
  test(`a cluster of release ${version} is upgraded node by node under load`, { timeout: 400_000 }, async (context) =>
    upgradeUnderLoad(await earlierCheckoutFor(context)),
  );
}

test("/db/load is forwarded in both directions between nodes of an old and the current release", async (context) => {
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

test("in a mixed-version cluster, libSQL clients can write once the leader is upgraded", async (context) => {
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

test("leases are refused until all members are upgraded from 0.1.0", async (context) => {
  const cluster = await idleCluster(["node", "node"], longRaftTimeouts);
  const [oldNode, node] = [cluster.node(1), cluster.node(2)];
  oldNode.checkout = await earlierCheckouts["0.1.0"](context);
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

/** Nodes of the second release would ignore the name of a database, so a cluster has either them or named databases. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  ask,
  eventually,
  handOver,
  idleCluster,
  numberOf,
  query,
  refusedStart,
  write,
} from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { variant } from "../../support/variants.ts";

/** Limit for a machine that is busy with other things. */
const startTimeoutMs = 120_000;

const tokenlessCheckoutFor = releaseCheckout("0.1.0");
const checkoutFor = releaseCheckout("second");

test("named databases need all nodes to be upgraded, and afterwards an old release can't join or start", async (context) => {
  const checkout = await checkoutFor(context);
  const cluster = await idleCluster(["node", "node", "node"], longRaftTimeouts);
  const [node, oldNode, late] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  for (const old of [oldNode, late]) old.checkout = checkout;
  await node.start([], startTimeoutMs);
  await oldNode.start(["-join", node.raftAddress], startTimeoutMs);
  const create = () => ask(node, "/databases/acme", { method: "POST" });
  const tooOld = `node n2 at ${oldNode.raftAddress} runs a version of quolite that is too old for this`;
  expect(await create()).toMatchObject({ status: 503, text: expect.stringContaining(tooOld) });
  await handOver(cluster, oldNode);
  expect(await create()).toMatchObject({ status: 503, text: expect.stringContaining(tooOld) });
  await write(node, "CREATE TABLE foo(id INTEGER PRIMARY KEY)");
  expect((await query(node, "SELECT count(*) FROM foo", "?db=acme")).text).toContain(tooOld);

  expect(await oldNode.stop()).toBe(0);
  oldNode.checkout = undefined;
  await oldNode.start([], startTimeoutMs);
  await eventually(async () => expect([201, 409]).toContain((await create()).status), startTimeoutMs);
  const joining = await refusedStart(late, ["-join", node.raftAddress, "-join-attempts", "1"]);
  expect(joining.output).toContain(`node n3 at ${late.raftAddress} runs a version of quolite that is too old for this`);

  // The settings are in the log after SIGKILL, and in the checkpoint after a stop.
  for (const end of [() => oldNode.kill(), () => oldNode.stop()]) {
    await end();
    oldNode.checkout = checkout;
    expect(await refusedStart(oldNode, [])).toEqual({
      code: 1,
      output: expect.stringMatching(/use a newer quolite|was written by a newer version/),
    });
    oldNode.checkout = undefined;
    await oldNode.start([], startTimeoutMs);
    await eventually(async () => expect(await numberOf(oldNode, "SELECT 7", "?db=acme&level=strong")).toBe(7));
  }
});

variant("access tokens need all nodes to be upgraded, and afterwards 0.1.0 can't join or start", async (context) => {
  const checkout = await tokenlessCheckoutFor(context);
  const pem = (name: string) => join(import.meta.dirname, `../../fixtures/tls/${name}.pem`);
  const tls = ["-node-cert", pem("node"), "-node-key", pem("node-key"), "-node-ca-cert", pem("authority")];
  const cluster = await idleCluster(["node", "node", "node"], [...tls, ...longRaftTimeouts]);
  const [key, users] = [join(cluster.tempDir, "key"), join(cluster.tempDir, "users")];
  writeFileSync(key, `qlk_${"1a".repeat(32)}`);
  writeFileSync(users, '[{"username": "*", "perms": ["all"]}]');
  const keyed = ["-cluster-key", key, "-auth", users];
  const [node, oldNode, late] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  for (const old of [oldNode, late]) old.checkout = checkout;
  await node.start(keyed, startTimeoutMs);
  await oldNode.start(["-join", node.raftAddress], startTimeoutMs);
  const create = () => ask(node, "/tokens/app", { method: "POST", body: '{"perms": ["query"]}' });
  for (const leader of [node, oldNode]) {
    await handOver(cluster, leader);
    expect(await create()).toMatchObject({ status: 503, text: expect.stringMatching(/no tokens yet.*too old/) });
  }
  expect(await oldNode.stop()).toBe(0);
  oldNode.checkout = undefined;
  await oldNode.start(keyed, startTimeoutMs);
  await eventually(async () => expect([201, 409]).toContain((await create()).status), startTimeoutMs);
  const joining = await refusedStart(late, ["-join", node.raftAddress, "-join-attempts", "1"]);
  expect(joining.output).toContain("too old for this");
  await oldNode.stop();
  oldNode.checkout = checkout;
  expect((await refusedStart(oldNode, [])).output).toContain("newer version");
});

/** Nodes of the first release can't read row changes, so a cluster records none while it has such nodes. */
import { expect, onTestFinished, test } from "vitest";
import { nodeSizes } from "../../../src/core/cluster/host/mod.ts";
import { NodeServer } from "../../../src/core/server/mod.ts";
import { ports } from "../../../src/runtime/node/ports.ts";
import { eventually, handOver, idleCluster, numberOf, refusedStart, write } from "../../support/cluster-fixture.ts";
import { MemberProcess } from "../../support/cluster-process.ts";
import { configOf } from "../../support/config-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";

/** Limit for a machine that is busy with other things. */
const startTimeoutMs = 120_000;

const checkoutFor = releaseCheckout("first");

/** Returns the first line of a stream of changes, or of its refusal. */
async function firstChange({ url }: MemberProcess): Promise<{ readonly status: number; readonly text: string }> {
  const ending = new AbortController();
  const { status, body } = await fetch(`${url}/db/changes`, {
    headers: { Accept: "application/x-ndjson" },
    signal: ending.signal,
  });
  const first = await body?.getReader().read();
  ending.abort();
  return { status, text: new TextDecoder().decode(first?.value) };
}

test("change capture needs all nodes to be upgraded, and afterwards an old release can't join", async (context) => {
  const checkout = await checkoutFor(context);
  const cluster = await idleCluster(["node", "node", "node"], longRaftTimeouts);
  const [node, oldNode, late] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  for (const old of [oldNode, late]) old.checkout = checkout;
  await node.start([], startTimeoutMs);
  await oldNode.start(["-join", node.raftAddress], startTimeoutMs);
  await write(oldNode, "CREATE TABLE foo(id INTEGER PRIMARY KEY)");
  const tooOld = `node n2 at ${oldNode.raftAddress} runs a version of quolite that is too old for this`;
  expect(await firstChange(node)).toEqual({ status: 503, text: expect.stringContaining(tooOld) });
  await handOver(cluster, oldNode);
  expect(await firstChange(node)).toEqual({ status: 503, text: expect.stringContaining(tooOld) });
  await write(node, "INSERT INTO foo VALUES(1)");

  expect(await oldNode.stop()).toBe(0);
  oldNode.checkout = undefined;
  await oldNode.start([], startTimeoutMs);
  await eventually(async () => {
    expect(await firstChange(oldNode)).toEqual({ status: 200, text: expect.stringContaining(`"position"`) });
  }, startTimeoutMs);
  const { output } = await refusedStart(late, ["-join", node.raftAddress, "-join-attempts", "1"]);
  expect(output).toContain(`node n3 at ${late.raftAddress} runs a version of quolite that is too old for this`);
  await write(node, "INSERT INTO foo VALUES(2)");
  expect(await numberOf(oldNode, "SELECT count(*) FROM foo", "?level=strong")).toBe(2);
});

test("a node can be downgraded to the first release once change capture has stopped", async (context) => {
  const checkout = await checkoutFor(context);
  const later = await MemberProcess.create({ id: "n1", runtime: "node", tempDir: workspace() });
  onTestFinished(() => later.kill());
  const flags = ["-node-id", later.id, "-http-addr", later.httpAddress, "-raft-addr", later.raftAddress];
  const config = configOf(flags, later.dir);
  const lines: string[] = [];
  const node = new NodeServer({
    ports,
    config,
    log: { log: (_module, text) => lines.push(text) },
    sizes: { ...nodeSizes(config, 2 ** 34), captureIdleMsMax: 200 },
  });
  onTestFinished(async () => {
    await node.stop();
  });
  expect(await node.start()).toMatchObject({ ok: true });
  expect(await node.settings.keepCapturing()).toEqual({ since: expect.any(Number) });
  await write(later, "CREATE TABLE foo(id INTEGER PRIMARY KEY)", "INSERT INTO foo VALUES(1)");
  await eventually(() => expect(lines).toContain("row changes are no longer recorded"));
  expect(await node.stop()).toMatchObject({ ok: true });
  later.checkout = checkout;
  await later.start([], startTimeoutMs);
  expect(await numberOf(later, "SELECT count(*) FROM foo")).toBe(1);
});

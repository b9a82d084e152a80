/** Outboxes of real processes. */
import { expect, test } from "vitest";
import { idleCluster, numberOf, startCluster } from "../../support/cluster-fixture.ts";
import { guestToken, idleGuest } from "../../support/guests.ts";
import { addWrite, flushOutbox, outboxReports, outboxStatus } from "../../support/outbox.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { variant } from "../../support/variants.ts";

const schema = ["CREATE TABLE sales(till, nth CHECK(nth % 10 <> 7))"];
const sale = (till: string, nth: number) => [["INSERT INTO sales VALUES(?, ?)", till, nth]];
const checkoutFor = releaseCheckout("0.7.0");

test("on three runtimes, each write arrives once and in order although devices and the leader are killed", async () => {
  const cluster = await startCluster(["bun", "bun", "bun"], clusterKeyFlags());
  const leader = cluster.node(1);
  const follower = cluster.node(2);
  await asAdmin(leader, "/db/execute", schema);
  const sell = async (runtime: "node" | "bun" | "deno"): Promise<void> => {
    const till = await idleGuest(runtime, follower.url, await guestToken(follower, `till-${runtime}`));
    await till.start();
    for (let nth = 0; nth < 60; nth++) {
      await addWrite(till, sale(runtime, nth));
      if (runtime === "node" && nth === 40) await leader.kill();
      if (nth !== 27) continue;
      await till.kill();
      await till.start();
    }
    expect(await flushOutbox(till)).toMatchObject({ pending: 0, rejected_count: 6 });
    const ordered = `SELECT count(*) FROM (SELECT nth > lag(nth, 1, -1) OVER (ORDER BY rowid) AS ascends FROM sales WHERE till = '${runtime}') WHERE ascends`;
    expect(await numberOf(till, ordered, "?level=none")).toBe(54);
    expect(await numberOf(till, `SELECT count(*) FROM sales WHERE till = '${runtime}'`, "?level=none")).toBe(54);
  };
  await Promise.all([sell("bun"), sell("deno")]);
  await sell("node");
});

variant("writes wait while 0.7.0 serves the guest or leads, and 0.7.0 leaves the marks alone", async (context) => {
  const startTimeoutMs = 120_000;
  const cluster = await idleCluster(["node", "node"]);
  const leader = cluster.node(1);
  const replica = cluster.node(2);
  const current = leader.checkout;
  const released = await checkoutFor(context);
  const keyed = clusterKeyFlags();
  const restart = async (node: typeof leader, checkout: typeof current, flags: string[]): Promise<void> => {
    await node.stop();
    node.checkout = checkout;
    await node.start([...keyed, ...flags], startTimeoutMs);
  };
  leader.checkout = released;
  replica.checkout = released;
  await leader.start(keyed, startTimeoutMs);
  await replica.start([...keyed, "-raft-non-voter", "-join", leader.raftAddress], startTimeoutMs);
  await asAdmin(leader, "/db/execute", schema);
  const till = await idleGuest("bun", replica.url, await guestToken(leader, "till"));
  await till.start();
  await addWrite(till, sale("till", 1));
  await outboxReports(till, "upgrade all of its nodes");
  await restart(replica, current, ["-raft-non-voter"]);
  await expect
    .poll(async () => (await asAdmin(replica, "/nodes?guests")).n2.guests)
    .toMatchObject([{ outbox_pending: 1 }]);
  await outboxReports(till, "upgrade all of its nodes");
  await restart(leader, current, []);
  await flushOutbox(till);

  await restart(leader, released, []);
  await addWrite(till, sale("till", 2));
  expect(await outboxStatus(till)).toMatchObject({ pending: 1 });
  await asAdmin(leader, "/db/execute", ["VACUUM"]);
  await restart(leader, current, []);
  await flushOutbox(till);
  expect(await numberOf(till, "SELECT sum(nth) FROM sales", "?level=none")).toBe(3);
  expect(await numberOf(till, "SELECT count(*) FROM sqlite_requests", "?level=none")).toBe(2);
});

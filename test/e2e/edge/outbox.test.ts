/** Outboxes of real processes. */
import { expect, test } from "vitest";
import { numberOf, startCluster } from "../../support/cluster-fixture.ts";
import { guestToken, idleGuest } from "../../support/guests.ts";
import { addWrite, flushOutbox } from "../../support/outbox.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";

const schema = ["CREATE TABLE sales(till, nth CHECK(nth % 10 <> 7))"];
const sale = (till: string, nth: number) => [["INSERT INTO sales VALUES(?, ?)", till, nth]];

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

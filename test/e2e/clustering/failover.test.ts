import { describe, expect, test } from "vitest";
import { eventually, numberOf, sharedCluster, startCluster, threeNodes, write } from "../../support/cluster-fixture.ts";
import { failoverGap, type Gap, type LeaderEnd, prepareFailover } from "../../support/failover-gap.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { variant } from "../../support/variants.ts";

const runs = 3;
/** Half of the timeout after which followers would detect the failure from missing heartbeats. */
const gapMsMax = 5_000;

describe("leader failover under write load", () => {
  const shared = sharedCluster(threeNodes, longRaftTimeouts);

  async function gaps(how: LeaderEnd): Promise<readonly Gap[]> {
    const { cluster } = shared;
    await prepareFailover(cluster);
    const found: Gap[] = [];
    for (let run = 0; run < runs; run++) found.push(await failoverGap(cluster, how));
    for (const node of cluster.nodes) {
      const rows = await numberOf(node, "SELECT count(*) FROM failover", "?level=linearizable");
      await eventually(async () =>
        expect(await numberOf(node, "SELECT count(*) FROM failover", "?level=none")).toBe(rows),
      );
    }
    return found;
  }

  test("writes resume before the election timeout when the leader's process is killed", async () => {
    const { cluster } = shared;
    const found = await gaps("kill");
    // The best run counts, because another job on the machine may take the processor for a second.
    expect(Math.min(...found.map(({ gapMs }) => gapMs))).toBeLessThan(gapMsMax);
    const written = found.reduce((sum, { writes }) => sum + writes, 0);
    const failed = found.reduce((sum, { failures }) => sum + failures.length, 0);
    // A failed write may have happened. A successful one must be there.
    const rows = await numberOf(await cluster.leader(), "SELECT count(*) FROM failover", "?level=strong");
    expect(rows).toBeGreaterThanOrEqual(written);
    expect(rows).toBeLessThanOrEqual(written + failed);
  });

  test("a graceful leader shutdown fails no write through the followers, and needs no election timeout", async () => {
    const found = await gaps("stop");
    expect(found.flatMap(({ failures }) => failures)).toEqual([]);
    // Below 100 ms on an idle machine.
    expect(Math.min(...found.map(({ gapMs }) => gapMs))).toBeLessThan(gapMsMax);
  });
});

variant("a follower that has missed a load doesn't wait for the dead leader's file", async () => {
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  const [leader, successor, late] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  await write(leader, "CREATE TABLE t(x)", "INSERT INTO t VALUES(1)");
  const body = await (await fetch(`${leader.url}/db/backup`)).bytes();
  await write(leader, "DELETE FROM t");
  // Its socket holds the entry, but the file is sent only on request.
  late.pause();
  expect((await fetch(`${leader.url}/db/load`, { method: "POST", body })).status).toBe(200);
  await leader.kill();
  late.resume();
  await write(successor, "INSERT INTO t VALUES(2)");
  expect(await numberOf(late, "SELECT sum(x) FROM t")).toBe(3);
  expect(late.server.output).not.toContain("no pages came");
});

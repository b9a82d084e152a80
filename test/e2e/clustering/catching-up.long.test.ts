import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { addBig, catchUp, fillBig } from "../../support/catch-up-run.ts";
import {
  ask,
  eventually,
  expectSame,
  numberOf,
  query,
  sharedCluster,
  startCluster,
  write,
} from "../../support/cluster-fixture.ts";
import type { ClusterProcess, MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

/** The log keeps four segments for slow followers. */
const smallLog = [...longRaftTimeouts, "-raft-log-segment", String(4 * 1024 * 1024)];
/** More than that. Otherwise the new node would get entries instead of a snapshot. */
const megabytes = 30;
const clientCount = 4;

/** Returns the bytes that this node has sent to others, by its own counter. */
async function sentBytes(node: MemberProcess): Promise<number> {
  return JSON.parse((await ask(node, "/status?key=mux")).text).num_bytes_tx;
}

const idsOf = ({ nodes }: ClusterProcess): readonly string[] => nodes.map(({ id }) => id).sort();

describe("catching up with the leader", () => {
  const shared = sharedCluster(["node", "node"], smallLog);

  test("a new node catches up from a snapshot and the log without blocking writes", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    await fillBig(leader, megabytes);
    let joiner: MemberProcess;
    const extraMs: number[] = [];
    do {
      joiner = await cluster.add("node");
      const { before, during } = await catchUp(cluster, joiner, clientCount);
      expect(during.perSecond).toBeGreaterThan(before.perSecond / 20);
      // Below 200 ms on an idle machine (`npm run bench -- catch-up`). Another job may hold up a write, so the best of three nodes counts.
      extraMs.push(during.slowestMs - 4 * before.slowestMs);
    } while (Math.min(...extraMs) > 1_000 && extraMs.length < 3);
    expect(Math.min(...extraMs)).toBeLessThan(1_000);
    await expectSame(cluster, idsOf(cluster));
    expect(joiner.server.output).toMatch(/snapshot at index \d+ fetched/);
    expect(await numberOf(joiner, "SELECT count(*) FROM big", "?level=none")).toBe(megabytes * 1000);
    expect((await query(joiner, "PRAGMA integrity_check", "?level=none")).text).toContain(`[["ok"]]`);
  });

  test("a node that is killed during a snapshot transfer resumes the transfer after its restart", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    // Large enough that the node is killed before it has everything.
    const fetchedMegabytes = 72;
    await addBig(leader, fetchedMegabytes - megabytes);
    const joiner = await cluster.add("node");
    const half = (fetchedMegabytes / 2) * 1e6;
    const fetched = join(joiner.dir, "fetch.tmp");
    let sentAfterBytes = 0;
    // Without clients, whose writes would count as sent bytes, too.
    await catchUp(cluster, joiner, 0, async (flags) => {
      await joiner.launch(flags);
      await eventually(() => expect(existsSync(fetched) && statSync(fetched).size > half).toBe(true));
      await joiner.kill();
      const beforeBytes = await sentBytes(leader);
      await joiner.start(flags);
      await eventually(() => expect(joiner.server.output).toMatch(/snapshot at index \d+ fetched/));
      sentAfterBytes = (await sentBytes(leader)) - beforeBytes;
    });
    expect(sentAfterBytes).toBeLessThan(0.75 * fetchedMegabytes * 1e6);
    await expectSame(cluster, idsOf(cluster));
    expect(await numberOf(joiner, "SELECT count(*) FROM big", "?level=none")).toBe(fetchedMegabytes * 1000);
    expect((await query(joiner, "PRAGMA integrity_check", "?level=none")).text).toContain(`[["ok"]]`);
  });

  test("a follower that was down briefly catches up from the log without a snapshot", async () => {
    const { cluster } = shared;
    const away = await cluster.follower();
    await away.stop();
    await write(await cluster.leader(), "INSERT INTO foo DEFAULT VALUES");
    await away.start();
    await expectSame(cluster, idsOf(cluster));
    expect(away.server.output).not.toMatch(/fetching snapshot/);
  });
});

/** Size of the follower's database before it stops. */
const heldMegabytes = 25;

describe("a follower that is behind the start of the leader's log", () => {
  const shared = sharedCluster(["node", "node", "node"], smallLog);

  test("a snapshot transfer to a lagging follower sends only the pages that differ", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    await fillBig(leader, heldMegabytes);
    const away = await cluster.follower();
    await expectSame(cluster, ["n1", "n2", "n3"]);
    // The stop writes a checkpoint, whose pages are compared with the leader's.
    await away.stop();
    await addBig(leader, megabytes);
    // Without a checkpoint the log may still reach back, and the leader would send entries before the snapshot.
    expect((await ask(leader, "/snapshot", { method: "POST" })).status).toBeLessThan(300);
    const beforeBytes = await sentBytes(leader);
    await away.start();
    await eventually(() => expect(away.server.output).toMatch(/snapshot at index \d+ fetched/));
    const sentAfterBytes = (await sentBytes(leader)) - beforeBytes;
    expect(sentAfterBytes).toBeGreaterThan(0.95 * megabytes * 1e6);
    expect(sentAfterBytes).toBeLessThan((megabytes + heldMegabytes / 2) * 1e6);
    await expectSame(cluster, ["n1", "n2", "n3"]);
    for (const node of cluster.nodes)
      expect(await numberOf(node, "SELECT count(*) FROM big", "?level=linearizable")).toBe(
        (megabytes + heldMegabytes) * 1000,
      );
  });
});

test("-compress-snap-transport compresses a database that is sent between nodes", async () => {
  const cluster = await startCluster(["node", "node"], ["-compress-snap-transport", ...longRaftTimeouts]);
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE foo(a)", "INSERT INTO foo VALUES(zeroblob(4000000))");
  const database = await (await fetch(`${leader.url}/db/backup?vacuum`)).arrayBuffer();
  const beforeBytes = await sentBytes(leader);
  expect((await ask(leader, "/db/load", { method: "POST", body: database })).text).toBe('{"results":[]}');
  await expectSame(cluster, ["n1", "n2"]);
  expect(database.byteLength).toBeGreaterThan(4_000_000);
  expect((await sentBytes(leader)) - beforeBytes).toBeLessThan(400_000);
});

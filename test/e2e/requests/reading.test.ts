import { describe, expect, test } from "vitest";
import {
  ask,
  eventually,
  later,
  numberOf,
  query,
  sharedCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import { longRaftTimeouts, raftTimeouts } from "../../support/raft-timeouts.ts";

const table = "CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT)";
const insert = "INSERT INTO foo(name) VALUES('fiona')";
const count = "SELECT count(*) FROM foo";

describe("reading through any node", () => {
  const shared = sharedCluster(threeNodes, longRaftTimeouts);

  test("followers serve none, linearizable and default reads locally, and forward weak, auto and strong reads", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    await write(leader, table, insert);
    for (const node of cluster.nodes) {
      const isLeader = node === leader;
      const forwarded = isLeader ? node.httpAddress : leader.raftAddress;
      const servedBy = {
        none: node.httpAddress,
        weak: forwarded,
        auto: forwarded,
        strong: forwarded,
        // Differs from rqlite: a follower gets an index from the leader and reads itself.
        linearizable: node.httpAddress,
        "": node.httpAddress,
      };
      for (const [level, server] of Object.entries(servedBy)) {
        const read = (parameters: string) => query(node, count, `?level=${level}${parameters}`);
        await eventually(async () => expect((await read("")).text).toContain(`"values":[[1]]`));
        const answer = await read("");
        expect([node.id, level, answer.status, answer.servedBy]).toEqual([node.id, level, 200, server]);
      }
    }
  });

  test("a linearizable read on any node sees every write that was acknowledged before", async () => {
    const { cluster } = shared;
    const [one, two, three] = [cluster.node(1), cluster.node(2), cluster.node(3)];
    let rows = await numberOf(one, count, "?level=strong");
    for (let turn = 0; turn < 60; turn++) {
      const [writer, reader] = [cluster.nodes[turn % 3] ?? one, cluster.nodes[(turn + 1) % 3] ?? one];
      await write(writer, insert);
      rows++;
      const level = ["linearizable", "strong", "weak"][turn % 3];
      expect(await numberOf(reader, count, `?level=${level}`)).toBe(rows);
    }
    // Concurrent reads share a round of heartbeats, and all see the write.
    await write(one, insert);
    const reads = Array.from({ length: 50 }, (_, n) => numberOf(n % 2 ? two : three, count, "?level=linearizable"));
    expect(new Set(await Promise.all(reads))).toEqual(new Set([rows + 1]));
  });

  test("/db/request routes reads by consistency level like /db/query, and forwards writes to the leader", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const follower = await cluster.follower();
    const servedBy = async (level: string, sql: string): Promise<string | null> => {
      const body = JSON.stringify([sql]);
      const init = { method: "POST", headers: { "content-type": "application/json" }, body };
      return (await ask(follower, `/db/request?level=${level}`, init)).servedBy;
    };
    expect(await servedBy("none", count)).toBe(follower.httpAddress);
    expect(await servedBy("", count)).toBe(follower.httpAddress);
    expect(await servedBy("", insert)).toBe(leader.raftAddress);
    expect(await servedBy("auto", count)).toBe(leader.raftAddress);
    expect(await servedBy("weak", count)).toBe(leader.raftAddress);
    expect(await servedBy("none", insert)).toBe(leader.raftAddress);
  });
});

describe("reading while the leader is unresponsive", () => {
  // A paused leader is replaced only after the test.
  const shared = sharedCluster(threeNodes, raftTimeouts("30s"));

  test("a follower that has lost contact with the leader rejects reads that exceed their freshness bound", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    await write(leader, table, insert);
    const follower = await cluster.follower();
    await eventually(async () => expect(await numberOf(follower, count, "?level=none")).toBe(1));
    const strict = "?level=none&freshness_strict&freshness";
    // Heartbeats keep the data fresh without writes.
    await later(1_000);
    expect(await numberOf(follower, count, `${strict}=10s`)).toBe(1);
    leader.pause();
    const stale = `{"results":[],"error":"stale read"}`;
    await eventually(async () => expect((await query(follower, count, "?level=none&freshness=1s")).text).toBe(stale));
    expect((await query(follower, count, `${strict}=1s`)).text).toBe(stale);
    expect(await numberOf(follower, count, "?level=none&freshness=1h")).toBe(1);
    expect(await numberOf(follower, count, `${strict}=1h`)).toBe(1);
    expect(await numberOf(follower, count, "?level=none")).toBe(1);
    expect(await numberOf(follower, count, "?level=none&freshness=0s")).toBe(1);
    // The other levels wait for the leader until their timeout.
    for (const level of ["weak", "strong", "linearizable", ""]) {
      const startedMs = performance.now();
      const { text } = await query(follower, count, `?level=${level}&timeout=1s&linearizable_timeout=1s`);
      expect(text).toMatch(/^\{"results":\[\],"error":".+"\}$/);
      expect(performance.now() - startedMs).toBeLessThan(30_000);
    }
    leader.resume();
    await eventually(async () => expect(await numberOf(follower, count, `${strict}=3s`)).toBe(1));
    await write(follower, insert);
    expect(await numberOf(follower, count, "?level=linearizable")).toBe(2);
    // The leader's own data is never stale.
    expect(await numberOf(leader, count, "?level=none&freshness=1ns")).toBe(2);
  });
});

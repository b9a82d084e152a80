import { existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { describe, expect, test } from "vitest";
import {
  ask,
  eventually,
  execute,
  expectMembers,
  expectSame,
  later,
  numberOf,
  query,
  refusedStart,
  sharedCluster,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { freePort } from "../../support/free-port.ts";
import { longRaftTimeouts, raftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime } from "../../support/tier.ts";
import { noneInCi, variant } from "../../support/variants.ts";

const table = "CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT)";
const insert = "INSERT INTO foo(name) VALUES('fiona')";
const count = "SELECT count(*) FROM foo";
/** For tests that also wait for elections after a restart of several nodes. */
const rather = raftTimeouts("2s");

const recover = ({ dir }: MemberProcess, members: readonly MemberProcess[]): void =>
  writeFileSync(
    join(dir, "raft/peers.json"),
    JSON.stringify(members.map(({ id, raftAddress }) => ({ id, address: raftAddress }))),
  );

/** Adds larger rows, so that entries and checkpoints have different sizes. */
async function fill(node: MemberProcess): Promise<void> {
  await write(node, "DROP TABLE IF EXISTS foo", table);
  for (let row = 0; row < 20; row++) await write(node, insert, "UPDATE foo SET name = hex(randomblob(3000))");
}

describe("losing nodes", () => {
  test.each(noneInCi(["lost its quorum", "been removed"]))(
    "with -raft-cluster-remove-shutdown, a node that has %s fails to remove itself, and exits with 1",
    async (cause) => {
      const cluster = await startCluster([anyRuntime, anyRuntime], [...rather, "-raft-cluster-remove-shutdown"]);
      const [leader, follower] = [await cluster.leader(), await cluster.follower()];
      if (cause === "lost its quorum") await leader.kill();
      else await ask(leader, "/remove", { method: "DELETE", body: JSON.stringify({ id: follower.id }) });
      await eventually(async () => expect((await ask(follower, "/readyz")).text).toContain("leader does not exist"));
      expect(await follower.stop()).toBe(1);
      expect(follower.server.output).toMatch(
        /failed to remove this node from cluster before shutdown: timeout waiting for leader\n$/,
      );
    },
  );

  test("a write during which the leader loses its quorum reports an unknown outcome before its timeout", async () => {
    // With a shorter election timeout, the node itself would soon abandon the write.
    const timing = ["-raft-heartbeat-timeout", "4s", "-raft-leader-lease-timeout", "4s"];
    const cluster = await startCluster(threeNodes, [...timing, "-raft-election-timeout", "60s"]);
    const leader = await cluster.leader();
    await write(leader, table);
    for (const follower of await cluster.followers()) follower.pause();
    const { status, text } = await execute(leader, [insert], "?timeout=5s");
    const reason = "leadership lost while committing log; whether this request was carried out is unknown";
    expect([status, text]).toEqual([200, `{"results":[],"error":"${reason}"}`]);
  });
});

describe("crashes and restarts", () => {
  const shared = sharedCluster(threeNodes, rather);

  variant("the cluster stays writable after losing a minority, and restarted nodes catch up", async () => {
    const { cluster } = shared;
    await fill(await cluster.leader());
    const follower = await cluster.follower();
    await follower.kill();
    const leader = await cluster.leader();
    await write(leader, insert);
    await leader.kill();
    await follower.start();
    const next = await cluster.leader();
    expect(next).not.toBe(leader);
    await write(next, insert);
    await leader.start();
    await expectSame(cluster, ["n1", "n2", "n3"]);
    expect(await numberOf(leader, count, "?level=linearizable")).toBe(22);
  });

  test("without a quorum only level=none reads succeed, and writes resume when a majority returns", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    await fill(leader);
    const followers = await cluster.followers();
    await Promise.all(followers.map((node) => node.kill()));
    await eventually(async () => expect((await execute(leader, [insert], "?timeout=1s")).status).toBe(503));
    for (const level of ["weak", "linearizable", "strong", "auto"]) {
      const { status, text } = await query(leader, count, `?level=${level}&timeout=1s`);
      expect([level, status, text]).toEqual([level, 503, "leader not found\n"]);
    }
    expect((await query(leader, count, "?level=none")).text).toContain("values");
    expect((await ask(leader, "/readyz")).text).toBe("[+]node ok\n[+]leader does not exist");
    expect((await ask(leader, "/readyz?noleader")).status).toBe(200);
    await followers[0]?.start();
    await write(await cluster.leader(), insert);
    await followers[1]?.start();
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  test("acknowledged writes survive a simultaneous crash of all nodes", async () => {
    const { cluster } = shared;
    await fill(await cluster.leader());
    const views = async () => (await Promise.all(cluster.up.map((node) => node.view()))).map((view) => view?.term);
    const before = Math.max(...(await views()).map((term) => term ?? 0));
    await cluster.end();
    await Promise.all(cluster.nodes.map((node) => node.start()));
    const leader = await cluster.leader();
    expect(await numberOf(leader, count, "?level=strong")).toBe(20);
    expect(Math.max(...(await views()).map((term) => term ?? 0))).toBeGreaterThan(before);
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });
});

describe("recovering a quorum with raft/peers.json", () => {
  test("peers.json recovers a cluster from one surviving node", async () => {
    const cluster = await startCluster(threeNodes, rather);
    const leader = await cluster.leader();
    await fill(leader);
    const [follower, other] = await cluster.followers();
    if (follower === undefined || other === undefined) throw new Error("three nodes");
    await eventually(async () => expect(await numberOf(follower, count, "?level=none")).toBe(20));
    await cluster.end();
    recover(follower, [follower]);
    await follower.start();
    expect(existsSync(join(follower.dir, "raft/peers.json"))).toBe(false);
    expect(existsSync(join(follower.dir, "raft/peers.info"))).toBe(true);
    await expectMembers(follower, [follower.id]);
    expect(await numberOf(follower, count, "?level=strong")).toBe(20);
    await write(follower, insert);
    // The lost nodes are no members any more. With their old data directories they belong to another cluster.
    const { output } = await refusedStart(other, ["-join", follower.raftAddress, "-join-attempts", "1"]);
    expect(output).toMatch(/belongs to another cluster/);
    // With empty data directories they join like new nodes.
    for (const node of [leader, other]) {
      node.wipe();
      await node.start(["-join", follower.raftAddress]);
    }
    await expectSame(cluster, ["n1", "n2", "n3"]);
    expect(await numberOf(leader, count, "?level=none")).toBe(21);
    // A restart uses the new configuration instead of the file.
    await follower.stop();
    await follower.start();
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  variant("peers.json recovers a cluster from two surviving nodes at new addresses", async () => {
    const cluster = await startCluster(threeNodes, rather);
    const leader = await cluster.leader();
    await fill(leader);
    const survivors = await cluster.followers();
    await cluster.end();
    for (const node of survivors) node.ports = { http: await freePort(), raft: await freePort() };
    for (const node of survivors) recover(node, survivors);
    await Promise.all(survivors.map((node) => node.start()));
    const next = await cluster.leader();
    expect(await numberOf(next, count, "?level=strong")).toBe(20);
    await write(next, insert);
    await expectSame(cluster, survivors.map(({ id }) => id).sort());
    leader.wipe();
    await leader.start(["-join", next.raftAddress]);
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  variant("two empty nodes with peers.json wait for the node that has the data, even after a restart", async () => {
    const cluster = await startCluster(threeNodes, rather);
    const survivor = await cluster.leader();
    await fill(survivor);
    const lost = await cluster.followers();
    await cluster.end();
    for (const node of lost) {
      node.wipe();
      mkdirSync(join(node.dir, "raft"), { recursive: true });
    }
    for (const node of cluster.nodes) recover(node, cluster.nodes);
    for (let starts = 0; starts < 2; starts++) {
      await cluster.end();
      for (const node of lost) await (await node.launch()).ready("/readyz?noleader", 60_000);
      await later(6_000);
      for (const node of lost) expect((await ask(node, "/readyz")).status).toBe(503);
    }
    await survivor.start();
    expect(await numberOf(await cluster.leader(), count, "?level=strong")).toBe(20);
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  variant(
    "in a peers.json recovery, a node with unacknowledged writes saves a copy and follows the new leader",
    async () => {
      const cluster = await startCluster(threeNodes, raftTimeouts("1s"));
      const deposed = await cluster.leader();
      await write(deposed, table);
      await expectSame(cluster, ["n1", "n2", "n3"]);
      const others = await cluster.followers();
      for (const node of others) node.pause();
      const tail = Array.from({ length: 30 }, async (_, at) => {
        await later(10 * at);
        await execute(deposed, ["INSERT INTO foo(name) VALUES('never acknowledged')"]).catch(() => null);
      });
      await later(350);
      await cluster.end();
      await Promise.all(tail);
      await Promise.all(others.map((node) => node.start()));
      const newest = await cluster.leader();
      await write(newest, insert);
      await cluster.end();
      const survivors = [deposed, newest];
      for (const node of survivors) recover(node, survivors);
      // A node that discards its data must not take that for a reason to restore.
      const restoring = [`-restore-from=file://${join(deposed.dir, "no-replica")}`];
      await Promise.all(survivors.map((node) => node.start(restoring)));
      await eventually(async () => expect(await numberOf(deposed, count, "?level=linearizable")).toBe(1));
      await write(deposed, insert);
      await expectSame(cluster, survivors.map(({ id }) => id).sort());
      const copies = readdirSync(deposed.dir).filter((name) => name.startsWith("before-recovery"));
      const saved = new DatabaseSync(join(deposed.dir, ...copies));
      expect(saved.prepare("SELECT DISTINCT name FROM foo").all()).toEqual([{ name: "never acknowledged" }]);
      saved.close();
    },
  );

  variant("a change stream gets a reset event after each peers.json recovery, even with the same members", async () => {
    const node = (await startCluster(["bun"])).node(1);
    await write(node, table);
    /** Returns the first event of a stream that resumes after `id`. */
    const resume = async (id: string) => {
      const headers = { accept: "application/x-ndjson", "last-event-id": id };
      const { body } = await fetch(`${node.url}/db/changes`, { headers });
      for await (const chunk of body ?? []) return JSON.parse(Buffer.from(chunk).toString().split("\n")[0] ?? "");
    };
    let { id } = await resume("");
    for (const isRecovery of [true, true, false]) {
      await node.stop();
      if (isRecovery) recover(node, [node]);
      await node.start();
      const event = await resume(id);
      expect([event.type, event.reason]).toEqual(isRecovery ? ["reset", "cluster"] : ["position", undefined]);
      id = event.id;
    }
  });

  variant(
    "a node that joins a recovery late saves its database before a snapshot replaces it, or exits if it can't",
    async () => {
      const cluster = await startCluster(threeNodes, raftTimeouts("1s"));
      await fill(await cluster.leader());
      await expectSame(cluster, ["n1", "n2", "n3"]);
      await cluster.end();
      const [late, early] = [cluster.node(1), [cluster.node(2), cluster.node(3)]];
      recover(late, [late]);
      await late.start();
      await write(late, "INSERT INTO foo(name) VALUES(zeroblob(3000000))");
      await late.stop();
      for (const node of cluster.nodes) recover(node, cluster.nodes);
      await Promise.all(early.map((node) => node.start()));
      const leader = await cluster.leader();
      for (let row = 0; row < 20; row++) await write(leader, insert);
      // A checkpoint keeps no entries from before a load, not even for a follower that needs them.
      const body = new Uint8Array(await (await fetch(`${leader.url}/db/backup`)).arrayBuffer());
      expect((await ask(leader, "/db/load", { method: "POST", body })).status).toBe(200);
      await write(leader, insert);
      for (const node of early) await ask(node, "/snapshot", { method: "POST" });
      const obstacle = join(late.dir, "before-recovery.new");
      mkdirSync(obstacle);
      expect((await refusedStart(late, [])).output).toContain("failed to save this node's database");
      rmdirSync(obstacle);
      await late.start();
      await expectSame(cluster, ["n1", "n2", "n3"]);
      const copiesOf = ({ dir }: MemberProcess): readonly string[] =>
        readdirSync(dir).filter((name) => name.startsWith("before-recovery"));
      expect(cluster.nodes.map((node) => copiesOf(node).length)).toEqual([1, 0, 0]);
      const saved = new DatabaseSync(join(late.dir, ...copiesOf(late)));
      expect(saved.prepare(`SELECT (${count}) AS n, * FROM pragma_integrity_check`).all()).toEqual([
        { n: 21, integrity_check: "ok" },
      ]);
      saved.close();
    },
  );

  test("an invalid peers.json stops the node with the reason, and leaves its data unchanged", async () => {
    const cluster = await startCluster(["bun"]);
    const node = cluster.node(1);
    await fill(node);
    await node.stop();
    const path = join(node.dir, "raft/peers.json");
    const cases = [
      ["not JSON", /failed to open store: failed to read peers file: /],
      [`[{"id":"","address":"localhost:1"}]`, /failed to open store: failed to read peers file: /],
      [`[{"id":"n1","address":"http://localhost:1"}]`, /failed to recover node: protocol specified in address/],
      [`[{"id":"n1","address":"localhost:1","non_voter":true}]`, /failed to open store: /],
    ] as const;
    for (const [text, reason] of cases) {
      writeFileSync(path, text);
      const { code, output } = await refusedStart(node, []);
      expect([output, code]).toEqual([expect.stringMatching(reason), 1]);
    }
    recover(node, [node]);
    await node.start();
    expect(await numberOf(node, count, "?level=strong")).toBe(20);
  });
});

variant("a rolling restart under load fails no request to a running node", async () => {
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  await write(await cluster.leader(), table, insert);
  const open = new Set(cluster.nodes);
  const faults: string[] = [];
  let isOver = false;
  let written = 1;
  let slowestMs = 0;
  const client = async (): Promise<void> => {
    for (let turn = 0; !isOver; turn++) {
      const nodes = [...open];
      const node = nodes[turn % nodes.length];
      if (node === undefined) return;
      const startedMs = performance.now();
      try {
        const read = turn % 4 === 0 ? await query(node, count, "?level=linearizable") : null;
        const { text } = read ?? (await execute(node, [insert]));
        if (!text.includes(read === null ? `"rows_affected":1` : "values")) faults.push(`${node.id}: ${text}`);
        if (read === null) written++;
      } catch (error) {
        faults.push(`${node.id}: ${String(error)}`);
      }
      slowestMs = Math.max(slowestMs, performance.now() - startedMs);
      await later(5);
    }
  };
  const clients = Array.from({ length: 8 }, client);
  for (const node of cluster.nodes) {
    // As a load balancer does: no new requests first, then the stop.
    open.delete(node);
    await later(100);
    expect(await node.stop()).toBe(0);
    await node.start();
    await ask(node, "/readyz?sync");
    open.add(node);
    await later(300);
  }
  isOver = true;
  await Promise.all(clients);
  expect(faults).toEqual([]);
  expect(slowestMs).toBeLessThan(30_000);
  expect(await numberOf(await cluster.leader(), count, "?level=strong")).toBe(written);
  await expectSame(cluster, ["n1", "n2", "n3"]);
});

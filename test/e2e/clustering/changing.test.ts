import { describe, expect, test } from "vitest";
import {
  type Answer,
  ask,
  eventually,
  execute,
  expectMembers,
  expectSame,
  giveUpLeadership,
  idleCluster,
  membersOf,
  numberOf,
  query,
  sharedCluster,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { freePort } from "../../support/free-port.ts";
import { longRaftTimeouts, raftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";

const table = "CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT)";
const insert = "INSERT INTO foo(name) VALUES('fiona')";
const count = "SELECT count(*) FROM foo";
/** For tests that also wait until a node has noticed that it is alone. */
const rather = raftTimeouts("2s");

const remove = (node: MemberProcess, id: string): Promise<Answer> =>
  ask(node, "/remove", { method: "DELETE", body: JSON.stringify({ id }) });

describe("read replicas", () => {
  const shared = sharedCluster([anyRuntime, "bun"], rather);

  test("a read replica joins as a non-voter, serves reads, and forwards writes to the leader", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    await write(leader, table, insert);
    const replica = await cluster.add("bun");
    await replica.start(["-raft-non-voter", "-join", leader.raftAddress]);
    await expectSame(cluster, ["n1", "n2", "n3?"]);
    for (const level of ["none", "auto", "linearizable"]) {
      const read = await query(replica, count, `?level=${level}`);
      expect([read.text.includes("[[1]]"), read.servedBy]).toEqual([true, replica.httpAddress]);
    }
    for (const level of ["weak", "strong"])
      expect((await query(replica, count, `?level=${level}`)).servedBy).toBe(leader.raftAddress);
    const written = await execute(replica, [insert]);
    expect([written.text, written.servedBy]).toEqual([
      `{"results":[{"last_insert_id":2,"rows_affected":1}]}`,
      leader.raftAddress,
    ]);
    // A request with a write needs the leader at every level.
    expect((await ask(replica, "/db/request?level=auto", post([insert, count]))).servedBy).toBe(leader.raftAddress);
    const listed = async (parameters: string): Promise<string> => (await ask(leader, `/nodes${parameters}`)).text;
    expect(Object.keys(JSON.parse(await listed("")))).toEqual(["n1", "n2"]);
    expect(JSON.parse(await listed("?nonvoters")).n3).toMatchObject({ voter: false, reachable: true, leader: false });
  });

  test("a read replica becomes a voter by being removed and joining again", async () => {
    const { cluster } = shared;
    const [first, replica] = [cluster.node(1), cluster.node(3)];
    const change = async (flags: readonly string[], members: readonly string[]): Promise<void> => {
      expect((await remove(first, replica.id)).status).toBe(200);
      await replica.stop();
      await replica.start([...flags, "-join", first.raftAddress]);
      await expectSame(cluster, members);
    };
    await change([], ["n1", "n2", "n3"]);
    await change(["-raft-non-voter"], ["n1", "n2", "n3?"]);
  });

  test("a read replica's crash doesn't affect the quorum, and the replica catches up after a restart", async () => {
    const { cluster } = shared;
    const [first, replica] = [cluster.node(1), cluster.node(3)];
    await replica.kill();
    await write(first, insert);
    await replica.start(["-raft-non-voter"]);
    await expectSame(cluster, ["n1", "n2", "n3?"]);
  });

  variant("a read replica can't be the target of a leadership transfer, and is never elected", async () => {
    const { cluster } = shared;
    const { status, text } = await giveUpLeadership(await cluster.leader(), `{"id":"n3"}`);
    expect([status, text]).toEqual([500, '{"error":"target is not a voter"}']);
    const [leader, follower] = [await cluster.leader(), await cluster.follower()];
    await Promise.all([leader.kill(), follower.kill()]);
    const replica = cluster.node(3);
    await eventually(async () => expect((await query(replica, count, "?level=weak")).status).toBe(503));
    expect((await query(replica, count, "?level=auto")).text).toContain("values");
    await Promise.all([leader.start(), follower.start()]);
    await cluster.leader();
  });
});

describe("leadership", () => {
  const shared = sharedCluster(threeNodes, longRaftTimeouts);

  test("any node accepts a request to transfer leadership, with or without a named target", async () => {
    const { cluster } = shared;
    await write(await cluster.leader(), table, insert);
    const before = await cluster.leader();
    expect((await giveUpLeadership(before, null)).status).toBe(200);
    const after = await cluster.leader();
    expect(after).not.toBe(before);
    for (const target of cluster.nodes) {
      const leader = await cluster.leader();
      if (target === leader) continue;
      const follower = await cluster.follower();
      const answer = await giveUpLeadership(follower, JSON.stringify({ id: target.id }));
      expect([answer.status, answer.text, answer.servedBy]).toEqual([200, "", leader.raftAddress]);
      expect(await cluster.leader()).toBe(target);
      await write(before, insert);
    }
    // A follower forwards it without `wait`, too.
    const follower = await cluster.follower();
    const leader = await cluster.leader();
    expect((await giveUpLeadership(follower, JSON.stringify({ id: follower.id }), "")).status).toBe(200);
    await eventually(async () => expect(await cluster.leader()).toBe(follower));
    expect(follower).not.toBe(leader);
  });

  test("a leadership transfer to the current leader or to an unknown node is rejected", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    for (const node of cluster.nodes) {
      const same = await giveUpLeadership(node, JSON.stringify({ id: leader.id }));
      expect([same.status, same.text]).toEqual([500, '{"error":"cannot step down to the current Leader"}']);
      const unknown = await giveUpLeadership(node, `{"id":"n9"}`);
      expect([unknown.status, unknown.text]).toEqual([404, '{"error":"node not found in cluster"}']);
    }
    expect(await cluster.leader()).toBe(leader);
  });

  test("every node reports the leader in GET /leader, and is ready according to /readyz", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    for (const node of cluster.nodes) {
      expect(JSON.parse((await ask(node, "/leader")).text)).toMatchObject({
        id: leader.id,
        addr: leader.raftAddress,
        api_addr: `http://${leader.httpAddress}`,
        voter: true,
        leader: true,
      });
      expect((await ask(node, "/readyz?sync")).text).toBe(
        "[+]node ok\n[+]leader ok\n[+]store ok\n[+]sync ok\n[+]db ok",
      );
    }
  });
});

describe("shrinking a cluster", () => {
  test("DELETE /remove removes a member through the leader or a follower, but never the last voter", async () => {
    const cluster = await startCluster([...threeNodes, "bun"], rather);
    const leader = await cluster.leader();
    await write(leader, table, insert);
    const [first, second, third] = await cluster.followers();
    if (first === undefined || second === undefined || third === undefined) throw new Error("four nodes");
    await third.kill();
    const viaFollower = await remove(first, third.id);
    expect([viaFollower.status, viaFollower.text, viaFollower.servedBy]).toEqual([200, "", leader.raftAddress]);
    await expectSame(cluster, [leader.id, first.id, second.id].sort());
    const viaLeader = await remove(leader, second.id);
    expect([viaLeader.status, viaLeader.servedBy]).toEqual([200, leader.httpAddress]);
    // The removed node does not wait for data that will never come. A read of the latest data goes to the leader, if it
    // knows one.
    const askedMs = performance.now();
    expect((await query(second, count, "?level=linearizable&linearizable_timeout=60s&timeout=60s")).text).toMatch(
      /"values":\[\[1\]\]|leader not found/,
    );
    expect(performance.now() - askedMs).toBeLessThan(30_000);
    await expectMembers(first, [leader.id, first.id].sort());
    await write(first, insert);
    // Without heartbeats it soon has no leader, and keeps its old data.
    await eventually(async () => expect((await execute(second, [insert])).status).toBe(503));
    expect((await query(second, count, "?level=none")).text).toContain("values");
    // The other nodes no longer contact it, so it polls them for its membership.
    await eventually(() => expect(second.server.output).toContain("this node has been removed from its cluster"));
    // Removing a node twice or an unknown one is no error.
    expect((await remove(first, "n9")).status).toBe(200);
    // The removed node may join again, with or without its data.
    await second.stop();
    await second.start(["-join", first.raftAddress]);
    third.wipe();
    await third.start(["-join", first.raftAddress]);
    await expectSame(cluster, ["n1", "n2", "n3", "n4"]);
    // The leader can be removed, too.
    expect((await remove(leader, leader.id)).status).toBe(200);
    const next = await cluster.leader(() => [first, second, third]);
    await write(next, insert);
    await expectMembers(next, [first.id, second.id, third.id].sort());
    await leader.stop();
    const lone = await startCluster(["bun"]);
    const { status, text } = await remove(lone.node(1), "n1");
    expect([status, text]).toEqual([500, '{"error":"need at least one voter in configuration: {[]}"}']);
  });

  variant("a removed node that restarts with -join waits for a leader, and then rejoins", async () => {
    const cluster = await startCluster(threeNodes, rather);
    const leader = await cluster.leader();
    await write(leader, table, insert);
    const [removed, other] = await cluster.followers();
    if (removed === undefined || other === undefined) throw new Error("three nodes");
    await removed.kill();
    expect((await remove(other, removed.id)).status).toBe(200);
    await other.kill();
    // Until it has noticed, it can still add a third node, which makes a majority.
    await eventually(async () => expect((await leader.view())?.state).not.toBe("Leader"));
    const told = ["-join", leader.raftAddress, "-join-attempts", "2", "-join-interval", "100ms"];
    const server = await removed.launch(told);
    await eventually(() => expect(server.output).toContain("waits for a leader"));
    await other.start();
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  variant("a removed node that restarts with -join rejoins, even if the other members start later", async () => {
    const cluster = await startCluster(threeNodes, rather);
    const leader = await cluster.leader();
    const [removed, other] = await cluster.followers();
    if (removed === undefined || other === undefined) throw new Error("three nodes");
    await removed.kill();
    expect((await remove(other, removed.id)).status).toBe(200);
    await Promise.all([leader.kill(), other.kill()]);
    const server = await removed.launch(["-join", leader.raftAddress, "-join-attempts", "1"]);
    await eventually(() => expect(server.output).toContain("waits for a leader"));
    await Promise.all([leader.start(), other.start()]);
    await expectMembers(leader, ["n1", "n2", "n3"]);
  });

  test("a node that has lost its disk doesn't vote until it has rejoined the cluster", async () => {
    const cluster = await startCluster(threeNodes, rather);
    const leader = await cluster.leader();
    await write(leader, table, insert);
    const [behind, lost] = await cluster.followers();
    if (behind === undefined || lost === undefined) throw new Error("three nodes");
    // Only the leader and the node that loses its disk have the second row.
    await eventually(async () => expect(await numberOf(behind, count, "?level=none")).toBe(1));
    await behind.stop();
    await write(leader, insert);
    await Promise.all([leader.kill(), lost.kill()]);
    lost.wipe();
    await lost.launch(["-join", `${leader.raftAddress},${behind.raftAddress}`, "-join-attempts", "60"]);
    await behind.launch();
    await eventually(
      () => expect(behind.server.output).toMatch(new RegExp(`node ${lost.id}.* has a different data directory`)),
      30_000,
    );
    expect((await behind.view())?.leader).toBe("");
    await leader.start();
    await expectSame(cluster, ["n1", "n2", "n3"]);
    for (const node of cluster.nodes) expect(await numberOf(node, count, "?level=linearizable")).toBe(2);
  });

  variant(
    "wiped nodes with -bootstrap-expect don't bootstrap a new cluster while a member still has the old one",
    async () => {
      const cluster = await idleCluster(threeNodes);
      const { nodes } = cluster;
      const [first, second, kept] = [cluster.node(1), cluster.node(2), cluster.node(3)];
      const flags = ["-bootstrap-expect", "2", "-join", `${first.raftAddress},${second.raftAddress}`];
      await Promise.all([first.start(flags), second.start(flags)]);
      await kept.start(["-join", first.raftAddress]);
      await write(await cluster.leader(), table, insert);
      await eventually(async () => expect(await numberOf(kept, count, "?level=none")).toBe(1));
      // One of them returns by itself.
      await first.kill();
      first.wipe();
      await first.start(flags);
      await expectSame(cluster, ["n1", "n2", "n3"]);
      // Two lost disks are too many for a majority, and enough to found a cluster. The third node is not in their list.
      await cluster.end();
      for (const node of [first, second]) node.wipe();
      await (await kept.launch()).ready("/readyz?noleader");
      await Promise.all([first.launch(flags), second.launch(flags)]);
      for (const { server } of [first, second])
        await eventually(() =>
          expect(server.output).toContain(`n3 at ${kept.raftAddress} belongs to a cluster already`),
        );
      for (const node of nodes) expect((await node.view())?.leader).toBe("");
    },
  );

  test("-raft-cluster-remove-shutdown removes each node that stops, except the last one", async () => {
    const cluster = await startCluster(threeNodes, [...longRaftTimeouts, "-raft-cluster-remove-shutdown"]);
    await write(await cluster.leader(), table, insert);
    const follower = await cluster.follower();
    expect(await follower.stop()).toBe(0);
    const leader = await cluster.leader();
    const rest = cluster.up.map(({ id }) => id);
    await expectSame(cluster, rest);
    expect(await leader.stop()).toBe(0);
    const last = await cluster.leader();
    await write(last, insert);
    await expectSame(cluster, [last.id]);
    expect(await last.stop()).toBe(0);
    // As the only member, it elects itself after this timeout.
    await last.start(raftTimeouts("500ms"));
    expect(await numberOf(last, count)).toBe(2);
  });

  variant("a node that left the cluster on shutdown is ready only after it has rejoined and caught up", async () => {
    const cluster = await startCluster(threeNodes, [...longRaftTimeouts, "-raft-cluster-remove-shutdown"]);
    const leader = await cluster.leader();
    const follower = await cluster.follower();
    await write(leader, table);
    expect(await follower.stop()).toBe(0);
    for (let row = 0; row < 30; row++) await write(leader, "INSERT INTO foo(name) VALUES(hex(randomblob(500000)))");
    await follower.start(["-join", leader.raftAddress]);
    expect(Object.keys(JSON.parse((await ask(leader, "/nodes")).text))).toContain(follower.id);
    expect(await numberOf(follower, count, "?level=none")).toBe(30);
  });

  test("-raft-reap-node-timeout removes unreachable nodes automatically", async () => {
    const flags = [...longRaftTimeouts, "-raft-reap-node-timeout", "4s", "-raft-reap-read-only-node-timeout", "4s"];
    const cluster = await startCluster(threeNodes, flags);
    const leader = await cluster.leader();
    await write(leader, table, insert);
    const replica = await cluster.add("bun");
    await replica.start(["-raft-non-voter", "-join", leader.raftAddress]);
    await expectSame(cluster, ["n1", "n2", "n3", "n4?"]);
    const voter = await cluster.follower();
    await replica.kill();
    await eventually(async () => expect(await membersOf(leader)).toEqual([voter.id, ...others()].sort()));
    await voter.kill();
    await eventually(async () => expect(await membersOf(leader)).toEqual(others()));
    await write(leader, insert);
    const reaped = JSON.parse((await ask(leader, "/debug/vars")).text).store.nodes_reaped_ok;
    expect(reaped).toBe(2);

    function others(): readonly string[] {
      return cluster.nodes.filter((node) => node !== voter && node !== replica).map(({ id }) => id);
    }
  });
});

describe("advertised addresses", () => {
  variant("peers, /nodes and redirects use a node's advertised addresses", async () => {
    const cluster = await startCluster(["bun"], longRaftTimeouts);
    const first = cluster.node(1);
    await write(first, table, insert);
    const second = await cluster.add("bun");
    // Listens on all addresses and advertises one.
    const told = [`127.0.0.1:${second.ports.http}`, `127.0.0.1:${second.ports.raft}`];
    const flags = ["-http-addr", `0.0.0.0:${second.ports.http}`, "-http-adv-addr", told[0] ?? ""];
    const raftFlags = ["-raft-addr", `0.0.0.0:${second.ports.raft}`, "-raft-adv-addr", told[1] ?? ""];
    await second.start([...flags, ...raftFlags, "-without-cluster-key", "-join", first.raftAddress]);
    await eventually(async () => {
      const nodes = JSON.parse((await ask(first, "/nodes")).text);
      expect(nodes.n2).toMatchObject({ addr: told[1], api_addr: `http://${told[0]}`, reachable: true });
    });
    expect((await ask(first, "/leader", { method: "POST" })).status).toBe(200);
    await eventually(async () => expect(await cluster.leader()).toBe(second));
    expect((await execute(second, [insert])).servedBy).toBe(told[0]);
    expect((await execute(first, [insert])).servedBy).toBe(told[1]);
    const redirected = await execute(first, [insert], "?redirect");
    expect([redirected.status, redirected.location]).toEqual([301, `http://${told[0]}/db/execute?redirect`]);
  });

  test("a node refuses to start if its advertised Raft address is 0.0.0.0", async () => {
    const cluster = await startCluster(["bun"], longRaftTimeouts);
    const second = await cluster.add("bun");
    const server = await second.launch(["-raft-addr", `0.0.0.0:${await freePort()}`]);
    expect(await server.ended).toBe(1);
    expect(server.output).toContain("fatal: advertised Raft address is not routable (0.0.0.0)");
  });
});

function post(statements: readonly string[]): RequestInit {
  return { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(statements) };
}

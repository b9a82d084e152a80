import { describe, expect, test } from "vitest";
import {
  ask,
  eventually,
  execute,
  expectMembers,
  expectSame,
  handOver,
  idleCluster,
  later,
  numberOf,
  refusedStart,
  sharedCluster,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import { MemberProcess } from "../../support/cluster-process.ts";
import { freePort } from "../../support/free-port.ts";
import { longRaftTimeouts, raftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime } from "../../support/tier.ts";
import { firstInCi, variant } from "../../support/variants.ts";

const table = "CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT)";
const insert = "INSERT INTO foo(name) VALUES('fiona')";

describe("forming a cluster", () => {
  test("a first node that has lost its disk stops instead of serving a second cluster, until it is told to join", async () => {
    const cluster = await startCluster();
    const [first, second] = [cluster.node(1), cluster.node(2)];
    await write(first, table, insert);
    await first.kill();
    first.wipe();
    await eventually(() => numberOf(second, "SELECT count(*) FROM foo"));
    const stopped = await refusedStart(first, []);
    const restarted = await refusedStart(first, []);
    for (const { code, output } of [stopped, restarted]) {
      expect(output).toMatch(/knows it as a member of an existing one, .* start with -join localhost:\d+\./);
      expect(code).toBe(1);
    }
    expect(restarted.output).not.toContain("leads in term");
    first.wipe();
    await first.start(["-join", second.raftAddress]);
    expect(await numberOf(first, "SELECT count(*) FROM foo", "?level=linearizable")).toBe(1);
  });

  test("one node bootstraps a cluster, two join it, and every node serves requests", async () => {
    const cluster = await startCluster();
    const { nodes } = cluster;
    await write(cluster.node(1), table);
    for (const node of nodes) await write(node, insert);
    for (const node of nodes) expect(await numberOf(node, "SELECT count(*) FROM foo", "?level=strong")).toBe(3);
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  test("nodes with -bootstrap-expect and the same -join list form one cluster", async () => {
    const cluster = await idleCluster([...threeNodes, "bun"]);
    const founders = cluster.nodes.slice(0, 3);
    const flags = ["-bootstrap-expect", "3", "-join", founders.map(({ raftAddress }) => raftAddress).join(",")];
    await Promise.all(founders.map((node) => node.start(flags)));
    const leader = await cluster.leader();
    await write(leader, table);
    await expectSame(cluster, ["n1", "n2", "n3"]);
    // Another node with the same flags joins. The founders restart with the flags that they had.
    await cluster.node(4).start(flags);
    await expectSame(cluster, ["n1", "n2", "n3", "n4"]);
    await cluster.node(1).stop();
    await cluster.node(1).start(flags);
    await expectSame(cluster, ["n1", "n2", "n3", "n4"]);
  });

  test("nodes with -bootstrap-expect exit after the timeout if an expected node never starts", async () => {
    const cluster = await idleCluster([anyRuntime, "bun"]);
    const [first, second] = [cluster.node(1), cluster.node(2)];
    const absent = `localhost:${await freePort()}`;
    const join = [first.raftAddress, second.raftAddress, absent].join(",");
    const flags = ["-bootstrap-expect", "3", "-bootstrap-expect-timeout", "2s", "-join", join];
    const ends = await Promise.all([refusedStart(first, flags), refusedStart(second, flags)]);
    for (const { code, output } of ends) {
      expect(output).toMatch(/clustering failure: boot timeout/);
      expect(code).toBe(1);
    }
  });
});

describe("growing a cluster", () => {
  const shared = sharedCluster([anyRuntime, "bun"]);

  test("a new node can join through a follower", async () => {
    const { cluster } = shared;
    const follower = await cluster.follower();
    await write(await cluster.leader(), table, insert);
    const third = await cluster.add("bun");
    await third.start(["-join", follower.raftAddress]);
    await expectSame(cluster, ["n1", "n2", "n3"]);
    await write(third, insert);
  });

  test("restarting a member with -join leaves the membership unchanged", async () => {
    const { cluster } = shared;
    const [first, second] = [cluster.node(1), cluster.node(2)];
    for (let time = 0; time < 2; time++) {
      expect(await second.stop()).toBe(0);
      await second.start(["-join", first.raftAddress]);
      await eventually(() => expect(second.server.output).toMatch(/successfully joined cluster at/));
    }
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  test("-join skips addresses where no node is listening", async () => {
    const { cluster } = shared;
    const fourth = await cluster.add("bun");
    const leader = await cluster.leader();
    await fourth.start(["-join", `localhost:${await freePort()},${leader.raftAddress}`]);
    await expectSame(cluster, ["n1", "n2", "n3", "n4"]);
  });

  test("a member that restarts at a new address updates that address on every node", async () => {
    const { cluster } = shared;
    const second = cluster.node(2);
    await second.stop();
    const leader = await cluster.leader();
    second.ports = { http: await freePort(), raft: await freePort() };
    const counted = async (): Promise<readonly [number, number]> => {
      const { num_joins: joins, num_removed_before_joins: removed } = JSON.parse(
        (await ask(leader, "/debug/vars")).text,
      ).store;
      return [joins, removed];
    };
    const [joins, removed] = await counted();
    await second.start(["-join", leader.raftAddress]);
    await expectSame(cluster, ["n1", "n2", "n3", "n4"]);
    expect(await counted()).toEqual([joins + 1, removed + 1]);
    for (const node of cluster.nodes)
      await eventually(async () => {
        const moved = (await node.view())?.members.find(({ id }) => id === "n2");
        expect(moved?.addr).toBe(second.raftAddress);
      });
    // A changed HTTP address needs no `-join`.
    await second.stop();
    second.ports = { ...second.ports, http: await freePort() };
    await second.start();
    // `/nodes` waits only a moment for each member.
    await eventually(async () => {
      const { n2 } = JSON.parse((await ask(await cluster.leader(), "/nodes")).text);
      expect(n2).toMatchObject({ api_addr: `http://${second.httpAddress}`, reachable: true });
    });
  });

  test.each(
    firstInCi([
      ["bootstrapped the cluster alone", []],
      ["bootstrapped with -bootstrap-expect 1", ["-bootstrap-expect", "1"]],
      ["is the last node of a larger cluster", ["shrunk"]],
    ]),
  )("the only member of a cluster can change its address and accept joins if it %s", async (_, [flag, ...values]) => {
    const cluster = await idleCluster([anyRuntime, "bun"]);
    const [first, second] = [cluster.node(1), cluster.node(2)];
    const founding = (): readonly string[] =>
      flag === "-bootstrap-expect" ? [flag, ...values, "-join", first.raftAddress] : [];
    await first.start(founding());
    if (flag === "shrunk") {
      await second.start(["-join", first.raftAddress, "-raft-cluster-remove-shutdown"]);
      await second.stop();
      second.wipe();
    }
    await first.stop();
    first.ports = { http: await freePort(), raft: await freePort() };
    await first.start(founding());
    expect((await first.view())?.members).toMatchObject([{ id: "n1", addr: first.raftAddress }]);
    await second.start(["-join", first.raftAddress]);
    await expectMembers(second, ["n1", "n2"]);
    await write(second, "CREATE TABLE foo(id)");
  });

  variant("a read replica that was down finds the only voter at its new address", async () => {
    const cluster = await idleCluster([anyRuntime, "bun"]);
    const [voter, replica] = [cluster.node(1), cluster.node(2)];
    await voter.start();
    await replica.start(["-raft-non-voter", "-join", voter.raftAddress]);
    await Promise.all([replica.stop(), voter.stop()]);
    voter.ports = { http: await freePort(), raft: await freePort() };
    await voter.start();
    await write(voter, table, insert);
    await replica.start(["-raft-non-voter"]);
    await expectSame(cluster, ["n1", "n2?"]);
  });

  variant("a two-node cluster recovers after one or both nodes change their addresses", async () => {
    const cluster = await startCluster([anyRuntime, "bun"]);
    await write(await cluster.leader(), table, insert);
    const move = async (...moved: readonly MemberProcess[]): Promise<void> => {
      await Promise.all(moved.map((node) => node.stop()));
      for (const node of moved) node.ports = { http: await freePort(), raft: await freePort() };
      await Promise.all(
        moved.map((node) => {
          const others = cluster.nodes.filter((other) => other !== node).map(({ raftAddress }) => raftAddress);
          return node.start(["-join", others.join(",")]);
        }),
      );
      await write(await cluster.leader(), insert);
      const addresses = cluster.nodes.map(({ raftAddress }) => raftAddress);
      for (const node of cluster.nodes)
        await eventually(async () => expect((await node.view())?.members.map(({ addr }) => addr)).toEqual(addresses));
      await expectSame(cluster, ["n1", "n2"]);
    };
    await move(await cluster.follower());
    await move(await cluster.leader());
    await move(...cluster.nodes);
  });

  variant(
    "a two-node cluster recovers if the second node moves before it learns the first node's new address",
    async () => {
      const cluster = await startCluster([anyRuntime, anyRuntime]);
      await write(await cluster.leader(), table);
      await Promise.all(cluster.nodes.map((node) => node.stop()));
      const move = async (node: MemberProcess, other: MemberProcess): Promise<void> => {
        node.ports = { http: await freePort(), raft: await freePort() };
        const server = await node.launch(["-join", other.raftAddress, "-join-attempts", "1"]);
        await server.ready("/readyz?noleader");
      };
      await move(cluster.node(1), cluster.node(2));
      await move(cluster.node(2), cluster.node(1));
      const addresses = cluster.nodes.map(({ raftAddress }) => raftAddress);
      for (const node of cluster.nodes)
        await eventually(async () => expect((await node.view())?.members.map(({ addr }) => addr)).toEqual(addresses));
      await write(await cluster.leader(), insert);
      await expectSame(cluster, ["n1", "n2"]);
    },
  );

  variant(
    "a node of a two-node cluster can return to its old address after advertising an unreachable one",
    async () => {
      const cluster = await startCluster([anyRuntime, anyRuntime]);
      const [first, second] = [cluster.node(1), cluster.node(2)];
      await second.stop();
      await eventually(async () => expect((await ask(first, "/readyz")).text).toContain("leader does not exist"));
      const { ports } = second;
      const wrong = `localhost:${await freePort()}`;
      second.ports = { ...ports, raft: await freePort() };
      await second.launch(["-join", first.raftAddress, "-raft-adv-addr", wrong]);
      await eventually(async () => expect(first.server.output).toContain(`can't reach node n2 at ${wrong}`));
      await second.kill();
      second.ports = ports;
      await second.start(["-join", first.raftAddress]);
      await write(await cluster.leader(), table);
      await expectSame(cluster, ["n1", "n2"]);
    },
  );

  test("a node that joins with a new ID replaces the member that had its address", async () => {
    const { cluster } = shared;
    const third = cluster.node(3);
    await third.stop();
    third.wipe();
    const leader = await cluster.leader();
    const renamed = await cluster.add("bun");
    renamed.ports = third.ports;
    await renamed.start(["-join", leader.raftAddress]);
    await expectSame(cluster, ["n1", "n2", "n4", "n5"]);
  });

  test("a node refuses to start if -node-id differs from the ID in its data directory", async () => {
    const { cluster } = shared;
    const fourth = cluster.node(4);
    await fourth.stop();
    const { code, output } = await refusedStart(fourth, ["-node-id", "other"]);
    expect(output).toMatch(/node ID is other, but this data directory belongs to node n4: use -node-id n4/);
    expect(code).toBe(1);
    await fourth.start();
  });
});

describe("rejected joins", () => {
  const shared = sharedCluster([anyRuntime, "bun"]);
  const attempts = ["-join-attempts", "2", "-join-interval", "200ms"];

  test("joining through a node's HTTP port fails with a message that explains the mistake", async () => {
    const { cluster } = shared;
    const third = await cluster.add("bun");
    const leader = await cluster.leader();
    const { code, output } = await refusedStart(third, ["-join", leader.httpAddress]);
    const reason = `clustering failure: join address ${leader.httpAddress} appears to be serving HTTP when it should be Raft`;
    expect(output).toContain(reason);
    expect(code).toBe(1);
  });

  test("a node exits after -join-attempts failed attempts to reach the join address", async () => {
    const { cluster } = shared;
    const third = await cluster.add("bun");
    const port = await freePort();
    const { code, output } = await refusedStart(third, ["-join", `localhost:${port}`, ...attempts]);
    const fault = `failed to join via node at localhost:${port}: dial tcp 127.0.0.1:${port}: connect: connection refused`;
    expect(output.split(fault)).toHaveLength(3);
    expect(output).toMatch(/clustering failure: failed to join cluster: failed to join cluster\n/);
    expect(code).toBe(1);
  });

  variant("a member of another cluster can't join", async () => {
    const { cluster } = shared;
    const others = await startCluster([anyRuntime, "bun"]);
    const second = others.node(2);
    await second.stop();
    const leader = await cluster.leader();
    const { code, output } = await refusedStart(second, ["-join", leader.raftAddress, ...attempts]);
    expect(output).toContain(`clustering failure: this node belongs to another cluster than ${leader.raftAddress}`);
    expect(code).toBe(1);
    await expectMembers(leader, ["n1", "n2"]);
    await second.start();
    await others.leader();
  });

  test("the only node of a single-node cluster refuses to join another cluster, and keeps its data", async () => {
    const { cluster } = shared;
    const lone = await startCluster(["bun"]);
    const only = lone.node(1);
    await write(only, table, insert);
    await only.stop();
    const leader = await cluster.leader();
    const { code, output } = await refusedStart(only, ["-join", leader.raftAddress]);
    expect(output).toContain(
      "clustering failure: node is the only node in a single-node cluster, joining other clusters not supported",
    );
    expect(code).toBe(1);
    await only.start();
    expect(await numberOf(only, "SELECT count(*) FROM foo")).toBe(1);
  });

  test("a node refuses to join itself, or to start as a non-voter without -join", async () => {
    const { cluster } = shared;
    const third = await cluster.add("bun");
    const itself = await refusedStart(third, ["-join", third.raftAddress]);
    expect(itself.output).toContain("fatal: node cannot join with itself unless bootstrapping");
    expect(itself.code).toBe(1);
    const alone = await refusedStart(third, ["-raft-non-voter"]);
    expect(alone.output).toContain("cannot create a new non-voting node without joining it to an existing cluster");
    expect(alone.code).toBe(1);
  });

  test("a new node can't join with the ID of a running member", async () => {
    const { cluster } = shared;
    const leader = await cluster.leader();
    const { id, raftAddress } = await cluster.follower();
    const other = await MemberProcess.create({ id, runtime: "bun", tempDir: `${cluster.tempDir}/other` });
    const { code, output } = await refusedStart(other, ["-join", leader.raftAddress, ...attempts]);
    expect(output).toContain(
      `node ${id} is running at ${raftAddress} with a different data directory: choose another -node-id`,
    );
    expect(code).toBe(1);
    const { members = [] } = (await leader.view()) ?? {};
    expect(members.map(({ addr }) => addr)).toContain(raftAddress);
  });

  test("a join fails if the leader can't resolve the advertised address", async () => {
    const { cluster } = shared;
    const third = await cluster.add("bun");
    const leader = await cluster.leader();
    const flags = ["-raft-adv-addr", "nowhere.invalid:4002", "-join", leader.raftAddress, ...attempts];
    const { code, output } = await refusedStart(third, flags);
    expect(output).toMatch(/failed to resolve nowhere\.invalid:4002: /);
    expect(code).toBe(1);
  });

  variant("a join from an unreachable address fails without interrupting writes on a single-node cluster", async () => {
    // A leader waits for a new node for a number of ticks. These flags make that short.
    const times = ["-raft-heartbeat-timeout", "300ms", "-raft-election-timeout", "300ms"];
    const cluster = await startCluster(["bun"], [...times, "-raft-leader-lease-timeout", "50ms"]);
    const lone = cluster.node(1);
    await write(lone, table);
    const second = await cluster.add("bun");
    const server = await second.launch([
      "-raft-adv-addr",
      `localhost:${await freePort()}`,
      "-join",
      lone.raftAddress,
      "-join-attempts",
      "1",
    ]);
    let isRefused = false;
    server.ended.then(() => {
      isRefused = true;
    });
    const endMs = performance.now() + 20_000;
    let written = 0;
    while (!isRefused && performance.now() < endMs) {
      expect((await execute(lone, [insert], "?timeout=5s")).text).toContain(`"rows_affected":1`);
      written++;
    }
    expect(isRefused, server.output).toBe(true);
    expect(await server.ended).toBe(1);
    expect(server.output).toMatch(/failed to join via node at .*: /);
    await expectMembers(lone, ["n1"]);
    expect(await numberOf(lone, "SELECT count(*) FROM foo", "?level=strong")).toBe(written);
  });
});

variant("a joining node reports a leader only once it is ready", async () => {
  const cluster = await idleCluster([anyRuntime, anyRuntime]);
  const [first, second] = [cluster.node(1), cluster.node(2)];
  await first.start();
  // The new node knows the leader while it catches up, and is a member only afterwards.
  await write(first, "CREATE TABLE foo AS SELECT randomblob(20000000)");
  const started = second.start(["-join", first.raftAddress]);
  while (!(await second.view())?.leader) await later(1);
  expect((await ask(second, "/readyz")).status).toBe(200);
  await started;
});

variant(
  "a leader that crashed while removing itself stays up after a failed join, so that its peer can be elected",
  async () => {
    const cluster = await startCluster([anyRuntime, anyRuntime], longRaftTimeouts);
    const [other, leaver] = [cluster.node(1), cluster.node(2)];
    await handOver(cluster, leaver);
    await write(leaver, table, insert);
    await other.kill();
    const removal = ask(leaver, "/remove", { method: "DELETE", body: '{"id":"n2"}' }).catch(() => null);
    await eventually(async () => expect((await leaver.view())?.members).toHaveLength(1));
    // The status shows the entry before it is on the disk.
    await later(300);
    await leaver.kill();
    await removal;

    await leaver.launch([...raftTimeouts("1s"), "-join", other.raftAddress, "-join-attempts", "1"]);
    await eventually(() => expect(leaver.server.output).toMatch(/may need its vote|clustering failure/));
    expect(leaver.server.output).not.toContain("clustering failure");
    await other.start(raftTimeouts("1s"));
    await eventually(async () => expect(await numberOf(other, "SELECT count(*) FROM foo", "?level=strong")).toBe(1));
  },
);

import { describe, expect, test, vi } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { formationPlan } from "../../../../src/core/cluster/membership/formation.ts";
import { type Configuration, noConfiguration } from "../../../../src/core/consensus/raft/mod.ts";
import { configFrom, formed, type Machine, Machines, replica, voter } from "./formation-fixture.ts";

test("a joining node keeps joining when the replicated log lists an earlier node with the same ID", async () => {
  const machines = new Machines();
  const n1 = await machines.add("n1", "");
  const n4 = await machines.add("n4", "-join n1:4002 -join-attempts 100");
  n1.isOpen = false;
  n4.run();
  await machines.harness.run(1_000);
  const earlier: Configuration = { members: [voter("n1"), { ...replica("n4"), dataDirId: "lost" }] };
  const latest = { index: logIndex(1), configuration: earlier };
  n4.cluster.setConfiguration({ type: "tell-configuration", latest, joining: null });
  n4.cluster.setRole({ type: "tell-role", role: "follower", term: term(1), leader: nodeId("n1"), ticking: true });
  await machines.harness.run(10_000);
  expect(n4.end).toBeNull();
  machines.lead(nodeId("n1"), { members: [voter("n1")] });
  n1.isOpen = true;
  await machines.harness.run(10_000);
  expect([n4.end, n1.joined.map(({ id, dataDirId }) => `${id} ${dataDirId}`)]).toEqual([formed, ["n4 n4"]]);
  n4.stop.abort();
});

test("a node that restores from a backup keeps trying to join while the first node is still downloading", async () => {
  const machines = new Machines();
  const n1 = await machines.add("n1", "");
  const n2 = await machines.add("n2", "-join n1:4002");
  n2.isRestoring = () => true;
  n2.run();
  await machines.harness.run(120_000);
  expect(n2.end).toBeNull();
  machines.lead(nodeId("n1"), { members: [voter("n1")] });
  await machines.harness.run(10_000);
  expect([n2.end, n1.joined.length]).toEqual([formed, 1]);
  n2.stop.abort();
});

describe("a node that must not create a cluster", () => {
  const refused = { type: "failed", reason: "there is a backup" };
  const refuse = async (): Promise<string> => refused.reason;

  test.each(["", "-bootstrap-expect 1 -join n1:4002"])(
    "gives up with the reason, with the flags '%s'",
    async (flags) => {
      const machines = new Machines();
      const n1 = await machines.add("n1", flags);
      n1.foundingRefusal = refuse;
      n1.run();
      await machines.harness.run(30_000);
      expect([n1.end, n1.clusterIds]).toEqual([refused, []]);
    },
  );

  test("doesn't register as the first leader", async () => {
    const machines = new Machines();
    const n1 = await machines.add("n1", "-disco-mode consul-kv");
    const claim = vi.fn(async () => true);
    Object.assign(n1.joinAddresses, { isVacant: true, claim });
    n1.foundingRefusal = refuse;
    n1.run();
    await machines.harness.run(30_000);
    expect([n1.end, claim.mock.calls]).toEqual([refused, []]);
  });

  test.each(["-join n1:4002", "-bootstrap-expect 2 -join n1:4002,n2:4002"])(
    "joins one that exists, with %s",
    async (flags) => {
      const machines = new Machines();
      await machines.add("n1", "");
      machines.lead(nodeId("n1"), { members: [voter("n1")] });
      const n2 = await machines.add("n2", flags);
      n2.foundingRefusal = refuse;
      n2.run();
      await machines.harness.run(30_000);
      expect(n2.end).toEqual(formed);
      n2.stop.abort();
    },
  );
});

describe("the cluster formation plan", () => {
  const alone: Configuration = { members: [voter("n1")] };
  const three: Configuration = { members: ["n1", "n2", "n3"].map(voter) };
  test.each([
    ["", noConfiguration, "alone"],
    ["", alone, "nothing"],
    ["", three, "nothing"],
    ["-raft-non-voter", three, "nothing"],
    ["-bootstrap-expect 3", noConfiguration, "alone"],
    ["-join a:1", noConfiguration, "join"],
    ["-join a:1 -raft-non-voter", noConfiguration, "join"],
    ["-join a:1", three, "join"],
    ["-join a:1", { members: [voter("n2")] }, "join"],
    ["-join a:1 -bootstrap-expect 3", noConfiguration, "boot"],
    ["-join a:1 -bootstrap-expect 3", three, "boot"],
  ])(
    'whether a node bootstraps or joins follows from the flags "%s" and the stored membership %o: "%s"',
    (flags, known, type) => {
      expect(formationPlan(configFrom(`-node-id n1 ${flags}`), nodeId("n1"), known)).toEqual({ type });
    },
  );
  test("a read replica can't bootstrap alone, and a single-node cluster can't join another cluster", () => {
    expect(formationPlan(configFrom("-raft-non-voter"), nodeId("n1"), noConfiguration)).toEqual({
      type: "refused",
      reason: "cannot create a new non-voting node without joining it to an existing cluster",
    });
    expect(formationPlan(configFrom("-join a:1"), nodeId("n1"), alone)).toEqual({
      type: "refused",
      reason: "node is the only node in a single-node cluster, joining other clusters not supported",
    });
  });
});

test("a node without -join bootstraps a single-node cluster, and becomes its leader", async () => {
  const machines = new Machines();
  const n1 = await machines.add("n1", "");
  n1.run();
  await machines.harness.run(100);
  expect(n1.end).toEqual(formed);
  expect(n1.cluster.role).toBe("leader");
  expect(n1.clusterIds).toEqual([expect.stringMatching(/^[0-9a-f]{16}$/)]);
});

describe("joining", () => {
  test("a joining node tries each -join address in order, and follows the redirect to the leader", async () => {
    const machines = new Machines();
    await machines.add("n1", "");
    await machines.add("n2", "");
    machines.lead(nodeId("n1"), { members: [voter("n1"), voter("n2")] });
    const n3 = await machines.add("n3", "-join n9:4002,n2:4002");
    n3.run();
    await machines.harness.run(100);
    expect(n3.end).toEqual(formed);
    expect(n3.cluster.leader).toBe("n1");
    expect(n3.output).toEqual([
      "explicit join addresses are: n9:4002, n2:4002",
      "failed to join via node at n9:4002: dial tcp n9:4002: connect: connection refused",
      "successfully joined cluster at n2:4002",
    ]);
  });

  test("a joining node gives up after -join-attempts rounds", async () => {
    const machines = new Machines();
    await machines.add("n2", "");
    const n1 = await machines.add("n1", "-join n2:4002 -join-attempts 3 -join-interval 2s");
    n1.run();
    await machines.harness.run(3_900);
    expect(n1.end).toBeNull();
    await machines.harness.run(200);
    expect(n1.end).toEqual({ type: "failed", reason: "failed to join cluster: failed to join cluster" });
    expect(n1.output.filter((line) => line.includes("no leader"))).toHaveLength(3);
  });

  test("attempts to join don't count while the node is downloading the database", async () => {
    const machines = new Machines();
    await machines.add("n2", "");
    const n1 = await machines.add("n1", "-join n2:4002 -join-attempts 3 -join-interval 2s");
    n1.isDownloading = () => true;
    n1.run();
    await machines.harness.run(20_000);
    expect(n1.end).toBeNull();
    n1.isDownloading = () => false;
    await machines.harness.run(7_000);
    expect(n1.end).toMatchObject({ type: "failed" });
  });

  test("a joining node without credentials suggests -cluster-key if its connection is reset", async () => {
    const machines = new Machines();
    const { harness } = machines;
    const received = () => harness.pairs[0]?.dialler.finish("read: connection reset by peer");
    harness.listen("n2:4002", () => ({ received, drained: () => {}, closed: () => {} }));
    const n1 = await machines.add("n1", "-join n2:4002 -join-attempts 1");
    n1.run();
    await harness.run(100);
    expect(n1.output.join()).toContain("reset by peer (if it uses TLS, set -cluster-key or -node-cert)");
  });

  test("a join succeeds once the node is a member with a leader, even if no join request succeeded", async () => {
    const machines = new Machines();
    await machines.add("n2", "");
    const members = [voter("n1"), voter("n2")];
    const n1 = await machines.add("n1", "-join n2:4002 -join-interval 2s", { members });
    n1.run();
    await machines.harness.run(1_000);
    machines.lead(nodeId("n2"), { members });
    n1.network.close();
    await machines.harness.run(1_100);
    expect(n1.end).toEqual(formed);
  });

  test("a join fails with a clear error if the -join address serves HTTP", async () => {
    const machines = new Machines();
    machines.harness.listen("web:80", (socket) => ({
      received: () => socket.send(new TextEncoder().encode("HTTP/1.1 400 Bad Request\r\n\r\n")),
      drained: () => {},
      closed: () => {},
    }));
    const n1 = await machines.add("n1", "-join web:80");
    n1.run();
    await machines.harness.run(500);
    expect(n1.end).toEqual({
      type: "failed",
      reason: "join address web:80 appears to be serving HTTP when it should be Raft",
    });
  });

  test("a join counts as successful if the node stops after it was added but before it got the response", async () => {
    const machines = new Machines();
    const n1 = await machines.add("n1", "-join nowhere:4002");
    n1.run();
    await machines.harness.run(1_000);
    machines.lead(nodeId("n2"), { members: ["n1", "n2"].map(voter) });
    n1.stop.abort();
    await machines.harness.run(1);
    expect(n1.end).toEqual(formed);
  });

  test("a join is canceled by an abort signal", async () => {
    const machines = new Machines();
    const n1 = await machines.add("n1", "-join n2:4002");
    n1.run();
    await machines.harness.run(100);
    n1.stop.abort();
    await machines.harness.run(0);
    expect(n1.end).toEqual({ type: "failed", reason: "join operation canceled" });
  });
});

describe.each([
  ["a leader whose own removal is not committed", [voter("n1")]],
  ["a voter that has caught up, but lacks the entry that adds it", [voter("n1"), voter("n3")]],
  ["a member at a new address", [voter("n1"), { ...voter("n2"), address: "former:4002" }]],
])("a restarted node: %s", (_, members) => {
  test.each(["-join n1:4002", "-join n1:4002,n2:4002 -bootstrap-expect 2 -bootstrap-expect-timeout 9s"])(
    "a node with existing Raft state survives failed joins, and joins once there is a leader: %s",
    async (flags) => {
      const machines = new Machines();
      const n2 = await machines.add("n2", flags, { members });
      n2.run();
      await machines.harness.run(60_000);
      expect(n2.end).toEqual(formed);
      const n1 = await machines.add("n1", "", { members });
      await machines.harness.run(10_000);
      n1.cluster.setRole({ type: "tell-role", role: "leader", term: term(2), leader: nodeId("n1"), ticking: true });
      await machines.harness.run(10_000);
      expect(n2.cluster).toMatchObject({ leader: "n1", own: { address: "n2:4002" } });
      n2.stop.abort();
    },
  );

  test("a node with existing Raft state gives up joining if the leader rejects it", async () => {
    const machines = new Machines();
    const n1 = await machines.add("n1", "");
    machines.lead(nodeId("n1"), { members: [voter("n1")] });
    n1.refusal = "new voter did not catch up";
    const n2 = await machines.add("n2", "-join n1:4002", { members });
    n2.run();
    await machines.harness.run(60_000);
    expect(n2.end).toMatchObject({ type: "failed" });
  });
});

describe("bootstrapping with -bootstrap-expect", () => {
  const flags = "-bootstrap-expect 3 -join n1:4002,n2:4002,n3:4002";

  test("bootstrapping starts once all expected nodes are up, with one cluster ID and one configuration", async () => {
    const machines = new Machines();
    const nodes = [await machines.add("n1", flags), await machines.add("n2", flags)];
    for (const node of nodes) node.run();
    await machines.harness.run(10_000);
    expect(nodes.map(({ end }) => end)).toEqual([null, null]);
    const n3 = await machines.add("n3", flags);
    n3.run();
    await machines.harness.run(10_000);
    const all = [...nodes, n3];
    expect(all.map(({ end }) => end)).toEqual([formed, formed, formed]);
    const ids = new Set(all.flatMap(({ clusterIds }) => clusterIds));
    expect(ids.size).toBe(1);
    expect(n3.cluster.configuration.members).toEqual(
      ["n1", "n2", "n3"].map((name) => ({ ...voter(name), dataDirId: name })),
    );
  });

  test("two wiped nodes don't bootstrap a new cluster with a node that already belongs to one", async () => {
    const machines = new Machines();
    const members = ["n1", "n2", "n3"].map(voter);
    const n1 = await machines.add("n1", flags, { members });
    n1.clusterId = () => "0123456789abcdef";
    const wiped = [await machines.add("n2", flags), await machines.add("n3", flags)];
    for (const node of [n1, ...wiped]) node.run();
    await machines.harness.run(10_000);
    expect(wiped.map(({ clusterIds }) => clusterIds)).toEqual([[], []]);
    const text = "n1 at n1:4002 belongs to a cluster already, which has to be joined";
    expect(wiped.map(({ output }) => output.filter((line) => line === text))).toEqual([[text], [text]]);
  });

  describe("after the initial members of a larger cluster lose their disks together", () => {
    /**
     * Starts the nodes of `of` that still have their data. They keep dialling the others. `leader`: they are a majority
     * and have a leader.
     */
    async function living(
      machines: Machines,
      names: readonly string[],
      of: readonly string[],
      leader: string | null,
    ): Promise<readonly Machine[]> {
      const members = of.map((name) => ({ ...voter(name), dataDirId: `${name}, once` }));
      const kept = members.map((member) => (names.includes(member.id) ? { ...member, dataDirId: member.id } : member));
      const nodes: Machine[] = [];
      for (const name of names) {
        const node = await machines.add(name, "", { members: kept });
        node.clusterId = () => "0123456789abcdef";
        node.network.setMembers(kept);
        nodes.push(node);
      }
      if (leader !== null) machines.lead(nodeId(leader), { members: kept });
      const look = (): void => {
        const { harness } = machines;
        for (const { cluster, network } of nodes)
          for (const { id: to } of cluster.others)
            network.send({ type: "timeout-now", from: cluster.id, to, term: term(3) }, null);
        harness.later(1_000 + harness.prng.below(1_000), look);
      };
      look();
      await machines.harness.run(10_000);
      return nodes;
    }

    const five = ["n1", "n2", "n3", "n4", "n5"];

    async function startAnew(machines: Machines, startFlags: string): Promise<readonly Machine[]> {
      const nodes = [];
      for (const name of ["n1", "n2", "n3"]) nodes.push(await machines.add(name, startFlags));
      for (const node of nodes) node.run();
      await machines.harness.run(20_000);
      return nodes;
    }

    test("wiped initial members don't bootstrap again when survivors outside their -join list contact them", async () => {
      const machines = new Machines();
      await living(machines, ["n4", "n5"], five, null);
      const wiped = await startAnew(machines, flags);
      expect(wiped.map(({ clusterIds }) => clusterIds)).toEqual([[], [], []]);
      expect(wiped[0]?.output.join()).toMatch(
        /n[45] at n[45]:4002 belongs to a cluster already, which has to be joined/,
      );
    });

    test("wiped initial members don't bootstrap again when a survivor contacts only one of them", async () => {
      const machines = new Machines();
      await living(machines, ["n4"], ["n3", "n4"], null);
      const wiped = await startAnew(machines, flags);
      expect(wiped.map(({ clusterIds }) => clusterIds)).toEqual([[], [], []]);
    });

    test.each([
      ["in their -join list", ",r1:4002"],
      ["that contacts them", ""],
    ])("wiped initial members don't bootstrap again when the only survivor is a read replica %s", async (_, more) => {
      const machines = new Machines();
      const members = [...five.map((name) => ({ ...voter(name), dataDirId: `${name}, once` })), replica("r1")];
      const r1 = await machines.add("r1", "-raft-non-voter", { members });
      r1.clusterId = () => "0123456789abcdef";
      if (more === "") {
        r1.network.setMembers(members);
        r1.run();
      }
      const wiped = await startAnew(machines, `${flags}${more}`);
      expect(wiped.map(({ clusterIds }) => clusterIds)).toEqual([[], [], []]);
    });

    test("wiped initial members rejoin their cluster if the survivors form a majority", async () => {
      const machines = new Machines();
      const [n4] = await living(machines, ["n4", "n5", "n6", "n7"], [...five, "n6", "n7"], "n4");
      const wiped = await startAnew(machines, flags);
      expect(wiped.map(({ clusterIds }) => clusterIds)).toEqual([[], [], []]);
      expect(n4?.joined.map(({ id }) => id).sort()).toEqual(["n1", "n2", "n3"]);
    });
  });

  test("a node with -bootstrap-expect that starts after the bootstrap joins the existing cluster", async () => {
    const machines = new Machines();
    const nodes = [];
    for (const name of ["n1", "n2", "n3"]) nodes.push(await machines.add(name, flags));
    for (const node of nodes) node.run();
    await machines.harness.run(10_000);
    const n4 = await machines.add("n4", flags);
    n4.run();
    await machines.harness.run(3_000);
    expect(n4.end).toEqual(formed);
    expect(n4.clusterIds).toEqual([]);
    expect(n4.cluster.configuration.members).toHaveLength(4);
  });

  test.each([
    ["gave up adding it", []],
    ["added it without committing the change", [voter("n1"), voter("n4")]],
  ])("a node with -bootstrap-expect keeps trying to join after it hears from a leader that %s", async (_, members) => {
    const machines = new Machines();
    const n1 = await machines.add("n1", flags);
    machines.lead(nodeId("n1"), { members: [voter("n1")] });
    n1.isOpen = false;
    const n4 = await machines.add("n4", flags);
    const latest = { index: logIndex(2), configuration: { members } };
    n4.cluster.setConfiguration({ type: "tell-configuration", latest, joining: null });
    n4.cluster.setRole({ type: "tell-role", role: "follower", term: term(1), leader: nodeId("n1"), ticking: true });
    n4.run();
    await machines.harness.run(10_000);
    expect(n4.end).toBeNull();
    n1.isOpen = true;
    await machines.harness.run(3_000);
    expect([n4.end, n1.joined.map(({ id }) => id)]).toEqual([formed, ["n4"]]);
  });

  test("bootstrapping waits until the store of every expected node is open", async () => {
    const machines = new Machines();
    const n1 = await machines.add("n1", "-bootstrap-expect 2 -join n1:4002,n2:4002");
    const n2 = await machines.add("n2", "-bootstrap-expect 2 -join n1:4002,n2:4002");
    n2.isOpen = false;
    n1.run();
    await machines.harness.run(5_000);
    expect(n1.end).toBeNull();
    n2.isOpen = true;
    n2.run();
    await machines.harness.run(5_000);
    expect([n1.end, n2.end]).toEqual([formed, formed]);
  });

  test("bootstrapping fails after -bootstrap-expect-timeout, and can be canceled", async () => {
    const machines = new Machines();
    const n1 = await machines.add("n1", `${flags} -bootstrap-expect-timeout 5s`);
    const n2 = await machines.add("n2", flags);
    n1.run();
    n2.run();
    await machines.harness.run(4_900);
    expect(n1.end).toBeNull();
    await machines.harness.run(200);
    expect(n1.end).toEqual({ type: "failed", reason: "boot timeout" });
    n2.stop.abort();
    await machines.harness.run(0);
    expect(n2.end).toEqual({ type: "failed", reason: "boot canceled" });
  });
});

test.each(["-join n1:4002,n2:4002", "-disco-mode dns"])(
  "founders that overflow the member list say so, and found nothing (%s)",
  async (flags) => {
    const machines = new Machines();
    machines.listed.push("n1:4002", "n2:4002");
    for (const name of ["n1", "n2"])
      await machines.add(
        name,
        `-node-id ${name.repeat(500)} -bootstrap-expect 2 -bootstrap-expect-timeout 20s ${flags}`,
      );
    for (const node of machines.nodes.values()) node.run();
    await machines.harness.run(21_000);
    for (const { clusterIds, output, end } of machines.nodes.values()) {
      expect([clusterIds, end?.type]).toEqual([[], "failed"]);
      expect(output.join()).toContain("cluster bootstrap failed: the member list would take");
    }
  },
);

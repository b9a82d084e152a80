import { describe, expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import type { Configuration, Member } from "../../../../src/core/consensus/raft/mod.ts";
import { formed, type Machine, Machines, replica, voter } from "./formation-fixture.ts";

test("a member whose data directory ID is missing from the configuration registers it with the leader", async () => {
  const machines = new Machines();
  const members = [voter("n1"), voter("n2")];
  const n1 = await machines.add("n1", "", { members });
  const n2 = await machines.add("n2", "", { members });
  n2.run();
  await machines.harness.run(3_000);
  machines.lead(nodeId("n1"), { members });
  await machines.harness.run(1_100);
  expect(n1.joined).toEqual([{ ...voter("n2"), dataDirId: "n2" }]);
  machines.lead(nodeId("n1"), { members: [voter("n1"), { ...voter("n2"), dataDirId: "n2" }] });
  await machines.harness.run(5_000);
  expect(n1.joined).toHaveLength(1);
});

test("a member with a new address keeps announcing it until the change is committed", async () => {
  const machines = new Machines();
  const moved = { ...voter("n1"), dataDirId: "n1" };
  const before = { members: [{ ...moved, address: "n1:4001" }, voter("n2")] };
  const n1 = await machines.add("n1", "-join n2:4002", before);
  const n2 = await machines.add("n2", "", before);
  machines.lead(nodeId("n1"), before);
  n1.run();
  await machines.harness.run(500);
  expect(n1.end).toEqual(formed);
  // It loses leadership while only its own log has the new address.
  const latest = { index: logIndex(2), configuration: { members: [moved, voter("n2")] } };
  n1.cluster.setConfiguration({ type: "tell-configuration", latest, joining: null });
  n1.cluster.setRole({ type: "tell-role", role: "follower", term: term(1), leader: null, ticking: true });
  n2.cluster.setRole({ type: "tell-role", role: "leader", term: term(2), leader: n2.cluster.id, ticking: true });
  await machines.harness.run(2_000);
  expect(n2.joined).toEqual([moved]);
  n1.stop.abort();
});

describe("one of two voters that restarts while only its own log has its new address", () => {
  const moved = { ...voter("n1"), dataDirId: "n1" };
  const before = { members: [{ ...moved, address: "n1:4001" }, voter("n2")] };

  async function restart(committed = before, members = [moved, voter("n2")]) {
    const machines = new Machines();
    const n1 = await machines.add("n1", "-join n2:4002 -join-attempts 1", committed);
    const latest = { index: logIndex(2), configuration: { members } };
    n1.cluster.setConfiguration({ type: "tell-configuration", latest, joining: null });
    n1.run();
    await machines.harness.run(10_000);
    expect(n1.end).toEqual(formed);
    const n2 = await machines.add("n2", "", before);
    n2.cluster.setRole({ type: "tell-role", role: "leader", term: term(2), leader: n2.cluster.id, ticking: true });
    return { machines, n1, n2 };
  }

  test("a restarted voter announces its uncommitted new address when the only other voter returns", async () => {
    const { machines, n1, n2 } = await restart();
    await machines.harness.run(10_000);
    expect(n2.joined).toEqual([moved]);
    n1.stop.abort();
  });

  test("a restarted voter doesn't rejoin if the uncommitted membership entry doesn't change its address", async () => {
    const { machines, n1, n2 } = await restart({ members: [moved] });
    await machines.harness.run(10_000);
    expect(n2.joined).toEqual([]);
    n1.stop.abort();
  });

  test("a restarted read replica doesn't rejoin to announce an uncommitted new address", async () => {
    const { machines, n1, n2 } = await restart(before, [{ ...moved, voter: false }, voter("n2"), voter("n3")]);
    await machines.harness.run(10_000);
    expect(n2.joined).toEqual([]);
    n1.stop.abort();
  });

  test("a restarted voter abandons a join attempt if its new address is committed meanwhile", async () => {
    const { machines, n1, n2 } = await restart();
    n1.joinAddresses.update = async () => {
      n1.commitIndex = () => logIndex(2);
    };
    await machines.harness.run(10_000);
    expect([n1.commitIndex(), n2.joined]).toEqual([2, []]);
    n1.stop.abort();
  });

  test("a restarted voter stops rejoining once its new address is committed, so that a later removal lasts", async () => {
    const { machines, n1, n2 } = await restart();
    n1.commitIndex = () => logIndex(2);
    await machines.harness.run(10_000);
    expect(n2.joined).toEqual([]);
    n1.stop.abort();
  });
});

test("a removed node logs its removal as soon as it loses its leader", async () => {
  const machines = new Machines();
  const members = [voter("n1"), replica("r1")];
  const n1 = await machines.add("n1", "", { members });
  const r1 = await machines.add("r1", "-raft-non-voter", { members });
  machines.lead(nodeId("n1"), { members });
  r1.run();
  await machines.harness.run(7_000);
  n1.removed.add("r1");
  r1.cluster.setRole({ type: "tell-role", role: "follower", term: term(1), leader: null, ticking: true });
  await machines.harness.run(100);
  expect(r1.output.at(-1)).toMatch(/^this node has been removed from its cluster/);
  expect(r1.copy.problem).toBe(r1.output.at(-1));
  r1.stop.abort();
});

interface JoiningReplica {
  readonly machines: Machines;
  readonly members: readonly Member[];
  readonly n1: Machine;
  readonly r1: Machine;
}

/** Starts a replica that joins `n1`, and is removed before it hears that it has. */
async function removedWhileJoining(): Promise<JoiningReplica> {
  const machines = new Machines();
  const members = [voter("n1")];
  const n1 = await machines.add("n1", "", { members });
  machines.lead(nodeId("n1"), { members });
  n1.removesNext = 1;
  const r1 = await machines.add("r1", "-raft-non-voter -join n1:4002");
  r1.run();
  return { machines, members, n1, r1 };
}

test("a read replica that was removed before it learned of its join joins again", async () => {
  const { machines, n1, r1 } = await removedWhileJoining();
  await machines.harness.run(1_000);
  expect([n1.joined.length, r1.cluster.own]).toEqual([1, null]);
  await machines.harness.run(30_000);
  expect([n1.joined.length, r1.cluster.own?.id]).toEqual([2, "r1"]);
  r1.stop.abort();
});

test("a node that is removed right after it rejoined stays removed", async () => {
  const { machines, members, n1, r1 } = await removedWhileJoining();
  while (n1.joined.length < 2) await machines.harness.run(100);
  expect(r1.cluster.leader).toBe("n1");
  const latest = { index: logIndex(2), configuration: { members } };
  r1.cluster.setConfiguration({ type: "tell-configuration", latest, joining: null });
  r1.cluster.setRole({ type: "tell-role", role: "follower", term: term(1), leader: null, ticking: true });
  await machines.harness.run(30_000);
  expect([n1.joined.length, r1.cluster.own]).toEqual([2, null]);
  r1.stop.abort();
});

test("a member without -join logs soon after its start that it was removed while it was down", async () => {
  const machines = new Machines();
  const members = ["n1", "n2", "n3"].map((name) => ({ ...voter(name), dataDirId: name }));
  const n1 = await machines.add("n1", "", { members });
  const n3 = await machines.add("n3", "", { members });
  n1.removed.add("n3");
  n3.run();
  await machines.harness.run(15_000);
  expect(n3.output.at(-1)).toMatch(/^this node has been removed from its cluster/);
  n3.stop.abort();
});

describe("a member that started with -join while there was no leader", () => {
  const members = ["n1", "n2", "n3"].map((name) => ({ ...voter(name), dataDirId: name }));
  const rest: Configuration = { members: members.slice(0, 2) };

  test("a member with -join that is removed after its start stays removed", async () => {
    const machines = new Machines();
    const n1 = await machines.add("n1", "", { members });
    const n3 = await machines.add("n3", "-join n1:4002 -join-attempts 2 -join-interval 1s", { members });
    n3.run();
    await machines.harness.run(10_000);
    expect([n3.end, n1.joined]).toEqual([formed, []]);
    machines.lead(nodeId("n1"), rest);
    n1.removed.add("n3");
    await machines.harness.run(30_000);
    expect(n1.joined).toEqual([]);
    expect(n3.output.at(-1)).toMatch(/^this node has been removed from its cluster/);
    n3.stop.abort();
  });

  test("a member with -join that was removed before its start joins again", async () => {
    const machines = new Machines();
    const n1 = await machines.add("n1", "", rest);
    const n3 = await machines.add("n3", "-join n1:4002 -join-attempts 2 -join-interval 1s", { members });
    n3.run();
    await machines.harness.run(10_000);
    machines.lead(nodeId("n1"), rest);
    await machines.harness.run(30_000);
    expect(n1.joined.map(({ id }) => id)).toEqual(["n3"]);
    n3.stop.abort();
  });

  test("a removed member with -join joins again even if the other nodes start after it", async () => {
    const machines = new Machines();
    const n3 = await machines.add("n3", "-join n1:4002 -join-attempts 2 -join-interval 1s", { members });
    n3.run();
    await machines.harness.run(30_000);
    const n1 = await machines.add("n1", "", rest);
    await machines.harness.run(10_000);
    machines.lead(nodeId("n1"), rest);
    await machines.harness.run(30_000);
    expect(n1.joined.map(({ id }) => id)).toEqual(["n3"]);
    n3.stop.abort();
  });
});

import { describe, expect, test } from "vitest";
import { createHasher, logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { foundedClusterId } from "../../../../src/core/cluster/identity/identity.ts";
import { Founders } from "../../../../src/core/cluster/membership/formation.ts";
import { decideJoin, mayFollow, readOnlyJoinError } from "../../../../src/core/cluster/membership/join-decision.ts";
import { findSilentMember } from "../../../../src/core/cluster/membership/reaper.ts";
import type { Member, RaftStatus } from "../../../../src/core/consensus/raft/mod.ts";

/** Parses a member. `n1` is a voter at n1:4002, `n1@a:1` has another address, and `r1` is a read replica. */
function member(text: string): Member {
  const [name = "", address = `${name}:4002`] = text.split("@");
  return { id: nodeId(name), address, voter: name.startsWith("n") };
}

const configurationOf = (text: string) => ({ members: text.split(" ").map(member) });

test.each([
  ["a new replica", "r2", "new", null],
  ["a replica that has lost its disk", "r1", "new", null],
  ["a replica at the address of another", "r2@r1:4002", "new", null],
  ["a voter that returns unchanged", "n2", "own", null],
  ["an empty node with a voter's ID", "n2@b:1", "new", "n2"],
  ["an empty node at a voter's address", "r2@n2:4002", "new", "n2"],
  ["a voter at a new address", "n2@b:1", "own", "n2"],
  ["a node with the ID of a voter whose data directory is unknown", "n3", "new", "n3"],
])("the permission join-read-only and %s", (_, joiner, dataDirId, protectedVoter) => {
  const members = [member("n1"), { ...member("n2"), dataDirId: "own" }, member("n3"), member("r1")];
  const error = readOnlyJoinError({ members }, { ...member(joiner), voter: false, dataDirId });
  expect(error?.match(/^node (\w+) .* needs the permission join/)?.[1] ?? error).toBe(protectedVoter);
});

describe("a join request", () => {
  const nobody = { found: null, isRunning: false };
  const decide = (joiner: string, found: string | null = null) =>
    decideJoin(configurationOf("n1 n2 r1"), nodeId("n1"), member(joiner), {
      found: found === null ? null : nodeId(found),
      isRunning: false,
    });

  test.each(["n2", "r1"])("a join request from the existing member %s changes nothing", (joiner) => {
    expect(decide(joiner)).toEqual({ type: "member" });
  });
  test("a read replica that rejoins as a voter stays a read replica", () => {
    const voter = { ...member("r1"), voter: true };
    expect(decideJoin(configurationOf("n1 r1"), nodeId("n1"), voter, nobody)).toEqual({ type: "member" });
    const moved = { ...voter, address: "b:1" };
    expect(decideJoin(configurationOf("n1 r1"), nodeId("n1"), moved, nobody)).toEqual({
      type: "change",
      change: { type: "put", member: member("r1@b:1") },
    });
  });
  test.each(["n3", "r2", "n2@a:1"])("a join request from %s adds the node or updates its address", (joiner) => {
    expect(decide(joiner)).toEqual({ type: "change", change: { type: "put", member: member(joiner) } });
  });
  test("a node that joins with a member's ID but another data directory replaces that member, unless it leads", () => {
    const members = [member("n1"), { ...member("n2"), dataDirId: "a" }, member("n3")];
    const join = (joiner: Member) => decideJoin({ members }, nodeId("n1"), joiner, nobody);
    const removed = { type: "replace", change: { type: "remove", id: "n2" } };
    expect(join({ ...member("n2"), dataDirId: "b" })).toEqual(removed);
    expect(join({ ...member("n2@b:1"), dataDirId: "b" })).toEqual(removed);
    expect(join({ ...member("n2"), dataDirId: "a" })).toEqual({ type: "member" });
    // The data directory ID of n3 was unknown.
    const known = { ...member("n3"), dataDirId: "c" };
    expect(join(known)).toEqual({ type: "change", change: { type: "put", member: known } });
    const leader = { ...member("n1"), dataDirId: "a" };
    expect(decideJoin({ members: [leader] }, nodeId("n1"), { ...leader, dataDirId: "b" }, nobody)).toEqual({
      type: "refused",
      reason: "node n1 leads, and has a different data directory",
    });
  });
  test.each(["n2", "n2@b:1"])(
    "a join by %s is rejected while a member with that ID is running with another data directory",
    (text) => {
      const members = [member("n1"), { ...member("n2"), dataDirId: "a" }, member("n3")];
      const running = { found: nodeId("n2"), isRunning: true };
      expect(decideJoin({ members }, nodeId("n1"), { ...member(text), dataDirId: "b" }, running)).toEqual({
        type: "refused",
        reason:
          "node n2 is running at n2:4002 with a different data directory: choose another -node-id, or stop it first",
      });
    },
  );
  test("a joining node replaces the member that used to be at its address", () => {
    expect(decide("n3@n2:4002", "n3")).toEqual({ type: "replace", change: { type: "remove", id: "n2" } });
    expect(decide("n2@r1:4002", "n2")).toEqual({ type: "replace", change: { type: "remove", id: "r1" } });
  });
  test.each([
    ["n3@n2:4002", "n2"],
    ["n3@n2:4002", null],
    ["n3@n1:4002", "n1"],
    ["n3@n1:4002", "n3"],
  ])("a join by %s is rejected as a duplicate address when the node that responds there is %s", (joiner, found) => {
    const [, address] = joiner.split("@");
    expect(decide(joiner, found)).toEqual({
      type: "refused",
      reason: `found duplicate address in configuration: ${address}`,
    });
  });
});

test.each([
  ["n1 n2", "n2@b:1", true],
  ["n1 n2 r1", "n2@b:1", true],
  ["n1 n2 n3", "n2@b:1", false],
  ["n1 n2 r1", "r1@b:1", false],
  ["n2 n3", "n2@b:1", false],
  ["n1 n2", "n1@b:1", false],
  ["n1 n2", "n3@b:1", false],
])(
  "without a leader, node n1 of the cluster [%s] accepts a member's move to the address %s: %s",
  (members, joiner, follows) => {
    const known = { members: configurationOf(members).members.map((one) => ({ ...one, dataDirId: one.id })) };
    const moved = member(joiner);
    expect(mayFollow(known, nodeId("n1"), { ...moved, dataDirId: moved.id })).toBe(follows);
    // A node that has lost its disk counts as a different node.
    expect(mayFollow(known, nodeId("n1"), { ...moved, dataDirId: "new" })).toBe(false);
    expect(mayFollow(configurationOf(members), nodeId("n1"), moved)).toBe(false);
  },
);

describe("the initial members of a cluster", () => {
  const founder = (id: string, address = `${id}:4002`, nonce = "0") => ({ id: nodeId(id), address, nonce });
  const list = ["n1:4002", "n2:4002", "n3:4002"];

  test("the bootstrap member list is complete at the expected count, and is sorted by node ID", () => {
    const founders = new Founders(3, list);
    expect(founders.add(founder("n3"))).toBeNull();
    expect(founders.add(founder("n3"))).toBeNull();
    expect(founders.add(founder("n1"))).toBeNull();
    expect(founders.add(founder("n2"))?.map(({ id }) => id)).toEqual(["n1", "n2", "n3"]);
  });
  test("bootstrap members may advertise other addresses than those in the -join list", () => {
    const founders = new Founders(2, ["10.0.0.1:4002", "10.0.0.2:4002"]);
    founders.add(founder("n1"));
    expect(founders.add(founder("n2"))).not.toBeNull();
  });
  test("with more -join addresses than expected nodes, only the first ones bootstrap, so two clusters can't form", () => {
    const founders = new Founders(2, list);
    expect(founders.add(founder("n3"))).toBeNull();
    expect(founders.add(founder("n1"))).toBeNull();
    expect(founders.add(founder("n2"))?.map(({ id }) => id)).toEqual(["n1", "n2"]);
  });
  test("a node that restarts during the bootstrap counts only once", () => {
    const founders = new Founders(2, list.slice(0, 2));
    founders.add(founder("old", "n1:4002"));
    expect(founders.add(founder("n1", "n1:4002"))).toBeNull();
    founders.add(founder("n1", "n1:4002", "1"));
    expect(founders.add(founder("n2"))?.map(({ nonce }) => nonce)).toEqual(["1", "0"]);
  });
  test("the cluster ID depends on all bootstrap members, but not on their order", async () => {
    const hasher = await createHasher();
    const [n1, n2] = [founder("n1"), founder("n2")];
    const id = foundedClusterId([n1, n2], hasher);
    expect(id).toMatch(/^[0-9a-f]{16}$/);
    expect(foundedClusterId([n2, n1], hasher)).toBe(id);
    expect(foundedClusterId([n1, { ...n2, nonce: "1" }], hasher)).not.toBe(id);
    expect(foundedClusterId([n1], hasher)).not.toBe(id);
  });
});

describe("reaping", () => {
  const status = (silent: Readonly<Record<string, number>>, role: RaftStatus["role"] = "leader"): RaftStatus => ({
    id: nodeId("n1"),
    role,
    hardState: { term: term(1), votedFor: null },
    leader: nodeId("n1"),
    base: { index: logIndex(0), term: term(0) },
    last: { index: logIndex(1), term: term(1) },
    durableIndex: logIndex(1),
    commitIndex: logIndex(1),
    latest: { index: logIndex(1), configuration: configurationOf("n1 n2 n3 r1") },
    committed: { index: logIndex(1), configuration: configurationOf("n1 n2 n3 r1") },
    joining: null,
    peers: Object.entries(silent).map(([id, silentTicks]) => ({
      id: nodeId(id),
      state: "replicate",
      matchIndex: logIndex(1),
      nextIndex: logIndex(2),
      windowMessages: 0,
      windowBytes: 0,
      silentTicks,
      isSilent: false,
    })),
  });
  const limits = { reapTimeoutMs: 1_000, reapReadOnlyTimeoutMs: 200 };
  const whom = (silent: Readonly<Record<string, number>>, of = limits, role: RaftStatus["role"] = "leader") =>
    findSilentMember(status(silent, role), 10, of)?.id ?? null;

  test("the leader picks a long-unreachable member for removal, with separate timeouts for voters and read replicas", () => {
    expect(whom({ n2: 100, n3: 101, r1: 5 })).toBe("n3");
    expect(whom({ n2: 100, n3: 100, r1: 21 })).toBe("r1");
    expect(whom({ n2: 100, n3: 100, r1: 20 })).toBeNull();
  });
  test("a reap timeout of 0 disables the automatic removal of unreachable members of that kind", () => {
    expect(whom({ n2: 999, r1: 999 }, { reapTimeoutMs: 0, reapReadOnlyTimeoutMs: 0 })).toBeNull();
    expect(whom({ n2: 999, r1: 999 }, { reapTimeoutMs: 0, reapReadOnlyTimeoutMs: 200 })).toBe("r1");
  });
  test("only the leader removes unreachable nodes, and only those in the current configuration", () => {
    expect(whom({ n2: 999 }, limits, "follower")).toBeNull();
    expect(whom({ gone: 999 })).toBeNull();
  });
});

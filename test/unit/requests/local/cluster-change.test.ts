import { expect, test } from "vitest";
import { nodeId, term } from "../../../../src/core/base/mod.ts";
import { ClusterState } from "../../../../src/core/consensus/node/cluster-state.ts";
import { membersOutcome, stepdownError, stepdownOutcome } from "../../../../src/core/requests/local/cluster-change.ts";

const members = ["n1", "n2", "r1"].map((id) => ({ id: nodeId(id), address: `${id}:4002`, voter: id !== "r1" }));

test.each([
  [null, null],
  ["n2", null],
  ["n1", "cannot step down to the current Leader"],
  ["n7", "node not found in cluster"],
  ["r1", "target is not a voter"],
])("validating a leadership transfer to the target %s returns the error %j", (target, fault) => {
  const cluster = new ClusterState(nodeId("n2"), { members });
  cluster.setRole({ type: "tell-role", role: "follower", term: term(1), leader: nodeId("n1"), ticking: true });
  expect(stepdownError(cluster, target)).toBe(fault);
});

test("a membership change is postponed during another one, and until the term's first entry is committed", () => {
  for (const reason of ["configuration change in progress", "term not begun"] as const)
    expect(membersOutcome({ type: "declined", reason })).toBe("later");
  expect(membersOutcome({ type: "declined", reason: "leadership lost" })).toEqual({ type: "not-leader" });
  expect(membersOutcome({ type: "declined", reason: "undecided" })).toMatchObject({ type: "undecided" });
});

test("a failed leadership transfer is reported only to clients that wait for it", () => {
  const end = { type: "declined", reason: "no other voter" } as const;
  expect(stepdownOutcome(end, true)).toEqual({ type: "refused", reason: "cannot find peer" });
  expect(stepdownOutcome(end, false)).toEqual({ type: "done" });
  expect(stepdownOutcome({ type: "declined", reason: "not leader" }, false)).toEqual({ type: "not-leader" });
});

test("the removal of the last voter is refused in exactly rqlite's words", () => {
  const reason = "need at least one voter in configuration: {[]}";
  expect(membersOutcome({ type: "declined", reason: "no voter left" })).toEqual({ type: "refused", reason });
});

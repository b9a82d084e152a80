import { expect, test } from "vitest";
import { isSecondCluster } from "../../../src/core/server/second-cluster.ts";

test.each([
  ["another cluster's leader", {}, "old", "leader", true],
  ["another cluster's leader, after a restore", { isRestored: true }, "old", "leader", true],
  ["a voter without a quorum", {}, "old", "candidate", true],
  ["a voter without a quorum, after a restore", { isRestored: true }, "old", "candidate", false],
  ["a read replica of a lost cluster", {}, "old", "other", false],
  ["another cluster's leader, after others have joined", { memberCount: 2 }, "old", "leader", false],
  ["a node that was removed from this cluster", {}, "new", "candidate", false],
] as const)("whether a new single node stops when it is called by %s", (_, own, clusterId, role, stops) => {
  expect(isSecondCluster({ id: "new", memberCount: 1, isRestored: false, ...own }, { clusterId, role })).toBe(stops);
});

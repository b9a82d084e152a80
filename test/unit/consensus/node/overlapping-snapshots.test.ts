import { expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { NodeHarness, self } from "./node-harness.ts";

const leader = nodeId("n2");

/** Returns a follower that has fetched snapshots at 75 and 83, and whose engine has installed only the first. */
function betweenSnapshots() {
  const harness = new NodeHarness({ members: [self, leader, nodeId("n3")] });
  const configuration = { index: logIndex(0), configuration: { members: [] } };
  for (const index of [75, 83]) {
    const snapshot = { index: logIndex(index), term: term(2), configuration };
    harness.receive({ from: leader, to: self, term: term(2), type: "install-snapshot", snapshot });
    harness.give({ type: "snapshot-fetched", snapshot });
  }
  const [first, second] = harness.all("restore");
  harness.give({ type: "restored", jobId: first?.jobId ?? 0 });
  return { harness, secondJobId: second?.jobId ?? 0 };
}

test("a snapshot keeps its pages and its term if a second one arrives during its installation", () => {
  const { harness } = betweenSnapshots();
  expect(harness.all("restore")).toMatchObject([{ truncateFrom: 1 }, { truncateFrom: 76 }]);
  expect([harness.node.commitIndex, harness.node.commitTerm]).toEqual([75, 2]);
});

test("a snapshot that is installed during a checkpoint gets its own, which saves its receipts", () => {
  const { harness, secondJobId } = betweenSnapshots();
  harness.give({ type: "restored", jobId: secondJobId });
  harness.give({ type: "checkpoint-planned", index: null });
  expect(harness.all("plan-checkpoint")).toMatchObject([{ upTo: 75 }, { upTo: 83 }]);
});

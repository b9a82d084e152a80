import { expect, test } from "vitest";
import { logIndex, nodeId } from "../../../../src/core/base/mod.ts";
import { CopyAge } from "../../../../src/core/cluster/copy/copy-age.ts";
import { ClusterState } from "../../../../src/core/consensus/node/mod.ts";
import { configuration } from "../../../../src/core/consensus/raft/mod.ts";
import type { CommitMark } from "../../../../src/core/storage/files/mod.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

function copyOn(id: "hub" | "device") {
  const members = configuration(
    ["hub", "device"].map((name) => ({ id: nodeId(name), address: name, voter: name === "hub" })),
  );
  if (!members.ok) throw new Error(members.error);
  const time = new VirtualTime();
  const wall = { offsetMs: 1_000_000 };
  const clock = { nowMs: () => time.nowMs() + wall.offsetMs, monotonicMs: () => time.monotonicMs() };
  const node = { commitIndex: logIndex(0), currentMs: 0 };
  const marks: CommitMark[] = [];
  const cluster = new ClusterState(nodeId(id), members.value);
  const copy = new CopyAge({ node, cluster, saveMark: (mark) => marks.push(mark) }, { clock, timers: time });
  const commit = (index: number): void => {
    node.commitIndex = logIndex(index);
    copy.committed();
  };
  return { time, wall, node, marks, copy, commit };
}

test("commits share one save, of which one runs at a time, and heartbeats cause none", async () => {
  const { time, node, marks, copy, commit } = copyOn("device");
  for (const index of [1, 2, 3]) commit(index);
  await time.pass(1_000);
  commit(4);
  await time.pass(5_000);
  expect(marks).toMatchObject([{ index: 3 }]);
  copy.saved();
  await time.pass(1_000);
  copy.saved();
  node.currentMs = time.monotonicMs();
  copy.heard();
  await time.pass(60_000);
  expect(marks).toMatchObject([{ index: 3 }, { index: 4 }]);
  copy.close();
  expect(marks.at(-1)).toEqual({ index: 4, currentAtMs: 1_007_000 });
});

test("a sole voter saves no mark", async () => {
  const { time, marks, copy, commit } = copyOn("hub");
  commit(1);
  await time.pass(5_000);
  copy.close();
  expect(marks).toEqual([]);
});

test.for([
  [400_000, 600_000],
  [2_000_000, null],
  [null, null],
] as const)("a copy that was current at %s has the age %s after a restart", ([currentAtMs, ageMs]) => {
  const { copy } = copyOn("device");
  copy.recovered({ index: logIndex(1), currentAtMs });
  expect(copy.ms).toBe(ageMs);
});

test("the age includes the machine's sleep, and a clock that is set back doesn't lower it", async () => {
  const { time, wall, copy, commit } = copyOn("device");
  commit(1);
  await time.pass(500);
  wall.offsetMs += 9_000;
  expect(copy.ms).toBe(9_500);
  wall.offsetMs = 0;
  expect(copy.ms).toBe(500);
});

import { describe, expect, test } from "vitest";
import { Prng } from "../../../../src/core/base/mod.ts";
import { lastOfLog } from "../../../simulation/raft/model-log.ts";
import { RecoveringCluster, type Remains } from "../../../simulation/raft/recovering-cluster.ts";

const empty: Remains = { index: 0, term: 0 };
const newest: Remains = { index: 100, term: 3 };
const older: Remains = { index: 90, term: 3 };
const oldest: Remains = { index: 40, term: 2 };

const ordersOf = (items: readonly number[]): readonly (readonly number[])[] =>
  items.length === 0
    ? [[]]
    : items.flatMap((first) => ordersOf(items.filter((item) => item !== first)).map((rest) => [first, ...rest]));

/** Expects that these nodes have one log, which continues `from`. */
function expectContinued(cluster: RecoveringCluster, from: Remains, positions: readonly number[]): void {
  const nodes = cluster.nodes.filter((_node, at) => positions.includes(at));
  const ends = nodes.map(({ engine }) => lastOfLog(engine.durable).index);
  expect(new Set(ends).size).toBe(1);
  expect(ends[0]).toBeGreaterThan(from.index);
  for (const { raft } of nodes) expect(raft?.commitIndex).toBe(ends[0]);
}

describe("the first election after a quorum recovery, in any start order and with crashes", () => {
  test.each<[string, readonly Remains[], number]>([
    ["one survivor and two empty nodes", [newest, empty, empty], 100],
    ["two logs of different lengths and an empty node", [newest, older, empty], 12],
    ["two logs of different terms and an empty node", [newest, oldest, empty], 12],
    ["three different logs", [newest, older, oldest], 4],
    ["two different logs and two empty nodes", [newest, older, empty, empty], 6],
    ["two different logs and three empty nodes", [newest, oldest, empty, empty, empty], 4],
  ])("quorum recovery elects the node with the newest log, given %s", (_name, remains, pauseTimeouts) => {
    for (const [seed, order] of ordersOf([...remains.keys()]).entries()) {
      const cluster = new RecoveringCluster(seed, remains);
      const rng = new Prng(seed);
      for (const [count, at] of order.entries()) {
        cluster.start(at);
        cluster.pass(pauseTimeouts / 2);
        if (rng.chance(1, 2)) cluster.start(order[rng.below(count + 1)] ?? at);
        cluster.pass(pauseTimeouts / 2);
      }
      cluster.pass(30);
      expect([order, [...cluster.leaders][0], [...cluster.leftOut]]).toEqual([order, 0, []]);
      expectContinued(cluster, newest, order);
    }
  });
});

function started(remains: readonly Remains[], positions: readonly number[], timeouts: number): RecoveringCluster {
  const cluster = new RecoveringCluster(1, remains);
  for (const at of positions) cluster.start(at);
  cluster.pass(timeouts);
  return cluster;
}

test("in a quorum recovery, empty nodes form a cluster only once all of them have started", () => {
  const cluster = started([empty, empty, empty], [0, 1], 100);
  expect(cluster.leaders.size).toBe(0);
  cluster.start(2);
  cluster.pass(15);
  expectContinued(cluster, empty, [0, 1, 2]);
});

test("in a quorum recovery, empty voters don't overwrite a read replica's data, and an empty replica doesn't block them", () => {
  expect(started([empty, empty, { ...newest, isReplica: true }], [0, 1, 2], 100).leaders.size).toBe(0);
  expectContinued(started([empty, empty, { ...empty, isReplica: true }], [0, 1, 2], 15), empty, [0, 1, 2]);
});

test.each<[string, Remains, number]>([
  ["another survivor", older, 10],
  ["an empty node", empty, 30],
])(
  "in a quorum recovery, a survivor and %s elect a leader after a grace period for the missing node",
  (_name, second, grace) => {
    const cluster = started([newest, second, empty], [0, 1], grace - 1);
    expect(cluster.leaders.size).toBe(0);
    cluster.pass(15);
    expectContinued(cluster, newest, [0, 1]);
  },
);

test("in a quorum recovery, empty nodes that started long ago don't shorten the grace period for other survivors", () => {
  const cluster = started([newest, older, empty, empty, empty], [2, 3, 4], 40);
  cluster.start(1);
  cluster.pass(6);
  cluster.start(0);
  cluster.pass(30);
  expectContinued(cluster, newest, [0, 1, 2, 3, 4]);
});

test("a quorum recovery waits indefinitely for a survivor with the newest log that made contact and then crashed", () => {
  const cluster = started([newest, older, empty], [0, 2], 8);
  cluster.nodes[0]?.crash(() => 0);
  cluster.start(1);
  cluster.pass(100);
  expect(cluster.leaders.size).toBe(0);
});

test.each<[string, Remains, Remains]>([
  ["has more entries", newest, older],
  ["has entries of the next term", { index: 100, term: 4 }, older],
  ["has entries of a later term", { index: 100, term: 9 }, oldest],
  ["has higher terms from an earlier recovery", { index: 100, term: 2 ** 40 }, older],
  ["has uncommitted entries of an earlier term", { index: 120, term: 2 }, newest],
])("a node that joins a quorum recovery late and %s is excluded, and keeps its log", (_name, late, early) => {
  const cluster = started([late, early, empty], [1, 2], 45);
  cluster.start(0);
  cluster.pass(15);
  expect([[...cluster.leftOut], cluster.leaders.has(0)]).toEqual([[0], false]);
  expect(cluster.nodes.map(({ engine }) => lastOfLog(engine.durable))[0]).toMatchObject(late);
  expectContinued(cluster, early, [1, 2]);
});

test("a recovered cluster does not elect a late node that has higher terms from an earlier recovery", () => {
  const cluster = started([{ index: 100, term: 2 ** 40 }, older, empty], [1, 2], 45);
  cluster.nodes[1]?.crash(() => 0);
  cluster.start(0);
  cluster.pass(60);
  expect([[...cluster.leaders], [...cluster.leftOut]]).toEqual([[1, 2], [0]]);
});

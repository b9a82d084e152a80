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

describe("the newest survivor leads first, in every order of starts and with crashes in between", () => {
  test.each<[string, readonly Remains[], number]>([
    ["one survivor", [newest, empty, empty], 100],
    ["two ages and an empty node", [newest, older, empty], 12],
    ["two terms and an empty node", [newest, oldest, empty], 12],
    ["three ages", [newest, older, oldest], 4],
    ["two ages among four", [newest, older, empty, empty], 6],
    ["two ages among five", [newest, oldest, empty, empty, empty], 4],
  ])("%s", (_name, remains, pauseTimeouts) => {
    for (const [seed, order] of ordersOf([...remains.keys()]).entries()) {
      const cluster = new RecoveringCluster(seed, remains);
      const dice = new Prng(seed);
      for (const [count, at] of order.entries()) {
        cluster.start(at);
        cluster.pass(pauseTimeouts / 2);
        if (dice.chance(1, 2)) cluster.start(order[dice.below(count + 1)] ?? at);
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

test("empty nodes form a cluster once all of them have started", () => {
  const cluster = started([empty, empty, empty], [0, 1], 100);
  expect(cluster.leaders.size).toBe(0);
  cluster.start(2);
  cluster.pass(15);
  expectContinued(cluster, empty, [0, 1, 2]);
});

test("empty voters don't replace the data of a read replica, and an empty replica doesn't block them", () => {
  expect(started([empty, empty, { ...newest, isReplica: true }], [0, 1, 2], 100).leaders.size).toBe(0);
  expectContinued(started([empty, empty, { ...empty, isReplica: true }], [0, 1, 2], 15), empty, [0, 1, 2]);
});

test.each<[string, Remains, number]>([
  ["another survivor", older, 10],
  ["an empty node", empty, 30],
])("a survivor and %s go on without a node that never starts", (_name, second, grace) => {
  const cluster = started([newest, second, empty], [0, 1], grace - 1);
  expect(cluster.leaders.size).toBe(0);
  cluster.pass(15);
  expectContinued(cluster, newest, [0, 1]);
});

test("empty nodes that have waited long don't cut short a survivor's grace period", () => {
  const cluster = started([newest, older, empty, empty, empty], [2, 3, 4], 40);
  cluster.start(1);
  cluster.pass(6);
  cluster.start(0);
  cluster.pass(30);
  expectContinued(cluster, newest, [0, 1, 2, 3, 4]);
});

test("a survivor that has been heard is waited for, however long it is down", () => {
  const cluster = started([newest, older, empty], [0, 2], 8);
  cluster.nodes[0]?.crash(() => 0);
  cluster.start(1);
  cluster.pass(100);
  expect(cluster.leaders.size).toBe(0);
});

test.each<[string, Remains, Remains]>([
  ["has more entries", newest, older],
  ["has entries of the very next term", { index: 100, term: 4 }, older],
  ["has entries of a later term", { index: 100, term: 9 }, oldest],
  ["has entries of an earlier recovery, with higher terms", { index: 100, term: 2 ** 40 }, older],
  ["has uncommitted entries of an earlier term", { index: 120, term: 2 }, newest],
])("a late survivor that %s is contradicted by the leader, and neither log changes", (_name, late, early) => {
  const cluster = started([late, early, empty], [1, 2], 45);
  cluster.start(0);
  cluster.pass(15);
  expect([[...cluster.leftOut], cluster.leaders.has(0)]).toEqual([[0], false]);
  expect(cluster.nodes.map(({ engine }) => lastOfLog(engine.durable))[0]).toMatchObject(late);
  expectContinued(cluster, early, [1, 2]);
});

test("a late survivor with the higher terms of an earlier recovery is not elected by nodes that have gone on", () => {
  const cluster = started([{ index: 100, term: 2 ** 40 }, older, empty], [1, 2], 45);
  cluster.nodes[1]?.crash(() => 0);
  cluster.start(0);
  cluster.pass(60);
  expect([[...cluster.leaders], [...cluster.leftOut]]).toEqual([[1, 2], [0]]);
});

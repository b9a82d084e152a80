import { expect, test } from "vitest";
import {
  conditionOf,
  decideCapacity,
  needsWatching,
  type PoolFacts,
  type ThreadCondition,
  type ThreadFacts,
} from "../../../../src/core/storage/threads/reader-checks.ts";

const idle: ThreadFacts = {
  calls: "idle",
  state: "idle",
  isExtra: false,
  isReserved: false,
  inactiveMs: 30_001,
  isStuck: true,
  hasSessions: false,
  hasStreams: false,
  hasPageRequests: false,
};

test.each<[facts: Partial<ThreadFacts>, condition: ThreadCondition, isWatched: boolean]>([
  [{}, "idle", false],
  [{ calls: "slow" }, "hung", false],
  [{ calls: "slow", hasSessions: true }, "idle", true],
  [{ calls: "slow", hasStreams: true }, "idle", true],
  [{ calls: "stuck", hasSessions: true }, "hung", false],
  [{ state: "starting" }, "starting", false],
  [{ state: "starting", isExtra: true, isReserved: true, hasSessions: true }, "reserved", true],
  [{ state: "busy", inactiveMs: 49 }, "working", true],
  [{ state: "busy", inactiveMs: 150, isStuck: false }, "delayed", true],
  [{ state: "busy", inactiveMs: 50 }, "stuck", true],
  [{ state: "busy", inactiveMs: 150 }, "stuck-for-long", true],
  [{ isExtra: true, inactiveMs: 30_000 }, "spare", true],
  [{ isExtra: true }, "expired", false],
  [{ isExtra: true, hasPageRequests: true }, "spare", true],
  [{ isExtra: true, hasSessions: true }, "idle", true],
])("a thread with %j is %s", (changes, condition, isWatched) => {
  const facts = { ...idle, ...changes };
  expect(conditionOf(facts)).toBe(condition);
  expect(needsWatching(facts, condition)).toBe(isWatched);
});

test.each<[conditions: ThreadCondition[], next: PoolFacts["nextLongRead"], startsThread: boolean, mayPreempt: boolean]>(
  [
    [["idle", "stuck-for-long"], "none", false, false],
    [["delayed", "delayed"], "none", false, false],
    [["stuck", "stuck-for-long"], "none", false, true],
    [["reserved", "stuck-for-long"], "none", true, true],
    [["reserved", "stuck-for-long", "stuck-for-long"], "none", false, true],
    [["idle", "stuck"], "waiting", true, false],
    [["starting", "stuck"], "waiting", false, true],
    [["idle", "idle"], "waiting", false, false],
    [["idle", "idle"], "shut-out", true, false],
  ],
)(
  "a pool of at most three threads has %j, and its next long read is %s",
  (conditions, nextLongRead, startsThread, mayPreempt) => {
    const facts = {
      conditions,
      threads: conditions.length,
      threadsMax: 3,
      spareCores: 1,
      canPreempt: true,
      nextLongRead,
    };
    expect(decideCapacity(facts)).toEqual({ startsThread, preempts: mayPreempt ? "greedier" : "none" });
  },
);

test.each<[third: ThreadCondition, spareCores: number, canPreempt: boolean, startsThread: boolean, preempts: string]>([
  ["idle", 0, true, false, "none"],
  ["stuck-for-long", 0, true, true, "greedier"],
  ["stuck-for-long", -1, true, false, "any"],
  ["stuck-for-long", -1, false, true, "greedier"],
])(
  "two threads have long reads and a third is %s, with %i spare cores (can preempt: %s)",
  (third, spareCores, canPreempt, startsThread, preempts) => {
    const conditions = ["stuck-for-long", "stuck-for-long", third] as const;
    const facts: PoolFacts = { conditions, threads: 3, threadsMax: 9, spareCores, canPreempt, nextLongRead: "waiting" };
    expect(decideCapacity(facts)).toEqual({ startsThread, preempts });
  },
);

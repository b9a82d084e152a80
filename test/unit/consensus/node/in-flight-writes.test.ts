import { beforeEach, describe, expect, test } from "vitest";
import { type LogIndex, logIndex, requestId, type Term, term } from "../../../../src/core/base/mod.ts";
import { InFlightWrites } from "../../../../src/core/consensus/node/in-flight-writes.ts";
import type { NodeEffect } from "../../../../src/core/consensus/node/mod.ts";

/** Terms of the log's entries, from index 1 on. Tests change them to what the next leader has. */
let log: number[];
let flights: InFlightWrites;
let effects: NodeEffect[];

const termAt = (index: LogIndex): Term | null => {
  const found = log[index - 1];
  return found === undefined ? null : term(found);
};

beforeEach(() => {
  log = [1, 1, 1, 1];
  flights = new InFlightWrites(termAt);
  effects = [];
});

/** Adds a group of this leader (term 2) with this number of entries at the log's end. */
function flown(jobId: number, entries: number): void {
  flights.add("group", jobId, [requestId(jobId)]);
  if (entries > 0) flights.logged(jobId, logIndex(log.length + 1), term(2));
  for (let entry = 0; entry < entries; entry++) log.push(2);
  flights.executed(jobId, logIndex(log.length));
}

const settle = (through: number): readonly NodeEffect[] => {
  effects.length = 0;
  flights.settle(logIndex(through), effects);
  return effects;
};

const lost = (jobId: number) => ({ type: "lose", jobId, reason: "leadership-lost" });
const dropped = (jobId: number) => [
  { type: "drop", jobId },
  { type: "refuse", request: jobId, reason: "no-leader" },
];

describe("in-flight writes on a stable leader", () => {
  test("a group commit responds once its last log entry commits, or once the preceding entries do if it has none", () => {
    flown(1, 2);
    flown(2, 0);
    expect(settle(5)).toEqual([]);
    expect(settle(6)).toEqual([
      { type: "release", jobId: 1 },
      { type: "release", jobId: 2 },
    ]);
    expect(flights.length).toBe(0);
  });

  test("strong reads run when their no-op entry commits", () => {
    flights.add("noop", 1, [requestId(7)]);
    expect([flights.hasStrongNoop, flights.groupsRunning]).toEqual([true, 0]);
    flights.logged(1, logIndex(5), term(2));
    log.push(2);
    flights.executed(1, logIndex(5));
    expect(flights.hasStrongNoop).toBe(false);
    expect(settle(5)).toEqual([{ type: "run-read", request: 7, strongIndex: 5 }]);
  });

  test("a group commit doesn't respond before the storage engine has finished it, even if its log entry is committed", () => {
    flights.add("group", 1, [requestId(1)]);
    flights.logged(1, logIndex(5), term(2));
    log.push(2);
    expect(settle(5)).toEqual([]);
    expect(flights.groupsRunning).toBe(1);
  });
});

describe("in-flight writes after leadership is lost", () => {
  test("on losing leadership, a node rejects strong reads but lets in-flight writes wait for the next leader's log", () => {
    flown(1, 1);
    flights.add("noop", 2, [requestId(2)]);
    flights.orphan(effects);
    expect(effects).toEqual([{ type: "refuse", request: 2, reason: "no-leader" }]);
    expect([flights.hasOrphans, flights.hasStrongNoop, flights.length]).toEqual([true, false, 1]);
    // The engine still reports jobs that it had before.
    flights.executed(2, logIndex(6));
    expect(settle(5)).toEqual([{ type: "release", jobId: 1 }]);
  });

  test("an in-flight write is rejected once a new leader commits different entries at its indexes", () => {
    flown(1, 2);
    flown(2, 0);
    flights.orphan(effects);
    log.splice(4, 2, 3);
    expect(settle(4)).toEqual([]);
    expect(settle(5)).toEqual(dropped(1));
    log.push(3);
    expect(settle(6)).toEqual(dropped(2));
  });

  test("an in-flight write succeeds if its entries were truncated but later restored and committed", () => {
    flown(1, 2);
    flights.orphan(effects);
    log.splice(4, 2, 3);
    log.splice(4, 1, 2, 2);
    expect(settle(6)).toEqual([{ type: "release", jobId: 1 }]);
  });

  test("a group commit's outcome is unknown if only its first log entries survive a leader change", () => {
    flown(1, 2);
    flights.orphan(effects);
    log.splice(5, 1, 3);
    expect(settle(6)).toEqual([lost(1)]);
  });

  test("a group commit that a leader change cut short has an unknown outcome, even if its first entries are compacted", () => {
    flown(1, 2);
    flights.orphan(effects);
    expect(settle(5)).toEqual([]);
    log.splice(5, 1, 3);
    log[4] = Number.NaN;
    expect(settle(6)).toEqual([lost(1)]);
  });

  test("a deposed leader rejects an unreplicated write only after it is truncated from disk", () => {
    flown(1, 1);
    flights.add("group", 2, [requestId(2)]);
    flights.orphan(effects);
    flights.truncateUnsent(9);
    flights.executed(2, logIndex(6));
    expect(settle(8)).toEqual([{ type: "release", jobId: 1 }]);
    effects.length = 0;
    flights.truncated(8, effects);
    expect(effects).toEqual([]);
    flights.truncated(9, effects);
    expect(effects).toEqual(dropped(2));
    expect([flights.hasOrphans, flights.groupsRunning]).toEqual([false, 0]);
  });

  test("a deposed leader reports an in-flight write's outcome as unknown after a timeout", () => {
    flown(1, 1);
    flights.orphan(effects);
    flown(2, 1);
    for (const nowMs of [1000, 5999]) flights.expire(nowMs, 5000, effects);
    expect(effects).toEqual([]);
    flights.expire(6000, 5000, effects);
    expect(effects).toEqual([lost(1)]);
    expect([flights.hasOrphans, flights.length]).toEqual([false, 1]);
  });

  test("late results from the storage engine are ignored for writes whose outcome was already reported as unknown", () => {
    flights.add("install", 1, [requestId(1)]);
    flights.add("group", 2, [requestId(2)]);
    flights.orphan(effects);
    flights.loseOrphans(effects);
    expect(effects).toEqual([lost(1), lost(2)]);
    expect(flights.groupsRunning).toBe(0);
    flights.refused(1, "no room", effects);
    flights.executed(2, logIndex(5));
    expect(effects).toHaveLength(2);
    expect(flights.groupsRunning).toBe(0);
  });
});

test("a database load that storage rejects is reported to its client with the reason", () => {
  flights.add("install", 1, [requestId(1)]);
  flights.refused(1, "no room", effects);
  expect(effects).toEqual([{ type: "refuse-install", request: 1, reason: "no room" }]);
  expect([flights.length, flights.groupsRunning]).toEqual([0, 0]);
});

test("shutdown reports in-flight writes as having an unknown outcome, and rejects waiting strong reads", () => {
  flown(1, 1);
  flights.add("noop", 2, [requestId(2)]);
  flights.abandon(effects);
  expect(effects).toEqual([
    { type: "lose", jobId: 1, reason: "shutdown" },
    { type: "refuse", request: 2, reason: "stopping" },
  ]);
});

import { expect, test } from "vitest";
import { type BatchEnd, flowingLane, isLastTry, nextLaneState } from "../../../../src/core/edge/outbox/lane-state.ts";

const ran = { type: "answered", hasAdvanced: true, settledBytes: 100, refusedBytes: 0, obstacle: null } as const;
const stuck = { ...ran, hasAdvanced: false, settledBytes: 0, refusedBytes: 100 };
const cut: BatchEnd = { type: "failed", reason: "no link", refusedBytes: 0 };
const held: BatchEnd = { type: "held", reason: "gone", refusedBytes: 100 };
const full: BatchEnd = { ...stuck, obstacle: { message: "full", isSuspect: false } };
const slow = { ...stuck, obstacle: { message: "slow", isSuspect: true } };
const times = (count: number, end: BatchEnd): BatchEnd[] => Array(count).fill(end);

test.each<[string, BatchEnd[], object]>([
  ["a failure makes the next batch small", [cut], { problem: "no link", pauseMs: 100, batchBytesMax: 0 }],
  ["batches grow again", [cut, ...times(5, ran)], { ...flowingLane }],
  ["they shrink if the hub stops early", [{ ...ran, settledBytes: 5_000, refusedBytes: 1 }], { batchBytesMax: 10_000 }],
  ["a large write is repeated rarely", times(50, { ...full, refusedBytes: 100_000 }), { pauseMs: 250_000 }],
  ["but not after a short wait", times(3, { ...full, refusedBytes: 100_000 }), { pauseMs: 400 }],
  ["a shortage never leads to a last try", times(50, full), { pauseMs: 10_000, isLast: false }],
  ["three timeouts don't either", times(3, slow), { pauseMs: 16_000, isLast: false }],
  ["the fifth try is the last", times(4, slow), { pauseMs: 32_000, isLast: true }],
  ["a lost link doesn't count as a try", [...times(3, slow), cut, cut], { isLast: false }],
  [
    "the next write begins with its first try",
    [...times(4, slow), { ...slow, hasAdvanced: true }],
    { suspectCount: 1 },
  ],
  ["a full disk is said to be the hub's", [full], { problem: "the hub can't run them now: full" }],
  ["so is a timeout", [slow], { problem: "the hub can't run them now: slow" }],
  ["a lane is held", [held], { isHeld: true, problem: expect.stringMatching(/^gone.*DELETE \/outbox\/held/) }],
  ["only the last answer holds a lane", [held, cut], { isHeld: false }],
])("%s", (_, ends, expected) => {
  const state = ends.reduce(nextLaneState, flowingLane);
  expect({ ...state, isLast: isLastTry(state.suspectCount) }).toMatchObject(expected);
});

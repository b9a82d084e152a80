import { expect, test } from "vitest";
import {
  type BatchEnd,
  flowingLane,
  isLastTry,
  nextLaneState,
} from "../../../../src/core/cluster/outbox/lane-state.ts";

const ran: BatchEnd = { type: "answered", hasAdvanced: true, obstacle: null };
const cut: BatchEnd = { type: "failed", reason: "no link" };
const held: BatchEnd = { type: "held", reason: "gone" };
const full: BatchEnd = { type: "answered", hasAdvanced: false, obstacle: { message: "full", isSuspect: false } };
const slow = { type: "answered", hasAdvanced: false, obstacle: { message: "slow", isSuspect: true } } as const;
const times = (count: number, end: BatchEnd): BatchEnd[] => Array(count).fill(end);

test.each<[string, BatchEnd[], object]>([
  ["a failure makes the next batch small", [cut], { problem: "no link", pauseMs: 100, batchBytesMax: 4096 }],
  ["batches grow again", [cut, ran, ran, ran, ran], { ...flowingLane }],
  ["a shortage never leads to a last try", times(50, full), { pauseMs: 10_000, isLast: false }],
  ["three timeouts don't either", times(3, slow), { pauseMs: 16_000, isLast: false }],
  ["the fifth try is the last", times(4, slow), { pauseMs: 32_000, isLast: true }],
  ["a lost link doesn't count as a try", [...times(3, slow), cut, cut], { isLast: false }],
  [
    "the next write begins with its first try",
    [...times(4, slow), { ...slow, hasAdvanced: true }],
    { suspectCount: 1 },
  ],
  ["a lane is held", [held], { isHeld: true }],
  ["only the last answer holds a lane", [held, cut], { isHeld: false }],
])("%s", (_, ends, expected) => {
  const state = ends.reduce(nextLaneState, flowingLane);
  expect({ ...state, isLast: isLastTry(state) }).toMatchObject(expected);
});

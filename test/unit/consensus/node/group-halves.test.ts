import { expect, test } from "vitest";
import { NodeHarness } from "./node-harness.ts";

/** Returns an idle node without followers. */
function loneNode(): NodeHarness {
  const harness = new NodeHarness({ groupRequestsMax: 512, queueRequestsMax: 1000 });
  harness.settle();
  return harness;
}

const write = (harness: NodeHarness, count: number): unknown => Array.from({ length: count }, () => harness.write(1));
const sizesOf = (harness: NodeHarness): number[] => harness.all("run-group").map(({ requests }) => requests.length);

test("concurrent writes from 64 clients settle into two alternating group commits of 32 writes", () => {
  const harness = loneNode();
  write(harness, 64);
  harness.endTurn();
  expect(sizesOf(harness)).toEqual([20, 20]);
  for (let round = 0; round < 8; round++) {
    const answered = sizesOf(harness)[round] ?? 0;
    harness.stepEngine();
    write(harness, answered);
  }
  expect(sizesOf(harness).slice(2)).toEqual(Array(8).fill(32));
});

test("a write that just misses a group commit starts as soon as that group commit finishes", () => {
  const harness = loneNode();
  write(harness, 8);
  harness.endTurn();
  write(harness, 1);
  harness.endTurn();
  expect([sizesOf(harness), harness.node.isDelayingGroup]).toEqual([[8], false]);
  harness.stepEngine();
  expect(sizesOf(harness)).toEqual([8, 1]);
});

test("a single write after a burst starts at the end of the event loop tick, without further delay", () => {
  const harness = loneNode();
  write(harness, 64);
  harness.endTurn();
  harness.settle();
  write(harness, 1);
  expect(harness.endTurn()).toMatchObject([{ type: "run-group" }]);
});

test("embedded library writes from one event loop tick share one group commit instead of being split", () => {
  const harness = loneNode();
  for (let count = 0; count < 64; count++)
    harness.give({ type: "write", request: harness.newRequest(), bodyBytes: 1, isDirect: true, nowMs: 0 });
  harness.endTurn();
  expect(sizesOf(harness)).toEqual([64]);
});

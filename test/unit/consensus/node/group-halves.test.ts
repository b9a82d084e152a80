import { expect, test } from "vitest";
import { NodeWorld } from "./node-harness.ts";

/** Returns an idle node without followers. */
function loneNode(): NodeWorld {
  const world = new NodeWorld({ groupRequestsMax: 512, queueRequestsMax: 1000 });
  world.settle();
  return world;
}

const write = (world: NodeWorld, count: number): unknown => Array.from({ length: count }, () => world.write(1));
const sizesOf = (world: NodeWorld): number[] => world.all("run-group").map(({ requests }) => requests.length);

test("writes from 64 clients settle into two alternating groups of 32", () => {
  const world = loneNode();
  write(world, 64);
  world.endTurn();
  expect(sizesOf(world)).toEqual([20, 20]);
  for (let round = 0; round < 8; round++) {
    const answered = sizesOf(world)[round] ?? 0;
    world.stepEngine();
    write(world, answered);
  }
  expect(sizesOf(world).slice(2)).toEqual(Array(8).fill(32));
});

test("a late write waits for more writes only until the running group finishes", () => {
  const world = loneNode();
  write(world, 8);
  world.endTurn();
  write(world, 1);
  world.endTurn();
  expect([sizesOf(world), world.node.isDelayingGroup]).toEqual([[8], false]);
  world.stepEngine();
  expect(sizesOf(world)).toEqual([8, 1]);
});

test("a single write after a burst starts at the end of the event loop tick, without further delay", () => {
  const world = loneNode();
  write(world, 64);
  world.endTurn();
  world.settle();
  write(world, 1);
  expect(world.endTurn()).toMatchObject([{ type: "run-group" }]);
});

test("the embedded library's direct writes from one event loop tick stay in one group", () => {
  const world = loneNode();
  for (let count = 0; count < 64; count++)
    world.give({ type: "write", request: world.newRequest(), bodyBytes: 1, isDirect: true, nowMs: 0 });
  world.endTurn();
  expect(sizesOf(world)).toEqual([64]);
});

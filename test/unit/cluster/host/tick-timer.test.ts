import { expect, test } from "vitest";
import { TickTimer } from "../../../../src/core/cluster/host/tick-timer.ts";
import { Loopback } from "../../peers/transport/loopback.ts";

/** A node that records its ticks, on a simulated clock. */
class TickingNode {
  readonly harness = new Loopback();
  suspendedMs = 0;
  /** Number of ticks that may be delivered in one batch. */
  atOnce = 1;
  readonly ticks: number[] = [];
  readonly timer = new TickTimer(
    {
      timers: this.harness.timers,
      clock: { nowMs: () => 0, monotonicMs: () => this.harness.clock.monotonicMs() + this.suspendedMs },
    },
    { tickMs: 50, stallTicks: 20 },
    { ticks: (count) => this.ticks.push(count), ticksAtOnce: () => this.atOnce },
  );
}

test("after a process suspension, the Raft timer delivers the missed ticks once, in a single batch", async () => {
  const node = new TickingNode();
  const { harness, timer, ticks } = node;
  timer.turn(true);
  await harness.run(160);
  timer.catchUp();
  expect(ticks).toEqual([1, 1, 1]);
  await harness.run(1);
  // A short stall doesn't count as a suspension.
  node.suspendedMs = 900;
  timer.catchUp();
  expect(ticks).toEqual([1, 1, 1]);
  await harness.run(1);
  node.suspendedMs = 5_000;
  timer.catchUp();
  expect(ticks).toEqual([1, 1, 1, 21]);
  await harness.run(50);
  expect(ticks).toEqual([1, 1, 1, 21, 1]);
});

test("the Raft tick timer batches idle ticks, and delivers the elapsed ones before an event", async () => {
  const node = new TickingNode();
  const { harness, timer, ticks } = node;
  node.atOnce = 10;
  timer.turn(true);
  await harness.run(499);
  expect(ticks).toEqual([]);
  await harness.run(1);
  expect(ticks).toEqual([10]);
  await harness.run(120);
  timer.catchUp();
  expect(ticks).toEqual([10, 2]);
  // The event does not change the wait.
  timer.adjust();
  await harness.run(379);
  expect(ticks).toEqual([10, 2]);
  await harness.run(1);
  expect(ticks).toEqual([10, 2, 8]);
});

test("the Raft tick timer fires earlier when an event needs the next tick, and never after it is stopped", async () => {
  const node = new TickingNode();
  const { harness, timer, ticks } = node;
  node.atOnce = 10;
  timer.turn(true);
  await harness.run(120);
  timer.catchUp();
  node.atOnce = 1;
  timer.adjust();
  await harness.run(29);
  expect(ticks).toEqual([2]);
  await harness.run(1);
  expect(ticks).toEqual([2, 1]);
  timer.stop();
  timer.turn(true);
  await harness.run(1_000);
  expect(ticks).toEqual([2, 1]);
});

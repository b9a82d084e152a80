import { expect, test } from "vitest";
import { Sampler } from "../../../../src/core/server/samples/mod.ts";

/** A sampler whose one metric counts the refreshes. */
class Sampled {
  nowMs = 0;
  refreshes = 0;
  readonly timers: (() => void)[] = [];
  readonly sampler = new Sampler({
    clock: { nowMs: () => this.nowMs, monotonicMs: () => 0 },
    timers: {
      after: (_, run) => {
        this.timers.push(run);
        return () => undefined;
      },
      soon: () => undefined,
    },
    node: { startedMs: 0, hasWebhook: false },
    metrics: [{ namespace: "a", name: "b", type: "counter", unit: "", description: "", read: () => this.refreshes }],
    refresh: async () => void this.refreshes++,
  });

  /** Fires the timers, with the clock moved by `stepMs` each time. */
  async tick(count: number, stepMs = 10_000): Promise<void> {
    for (let ticks = 0; ticks < count; ticks++) {
      this.nowMs += stepMs;
      for (const run of this.timers.splice(0)) run();
      await new Promise(setImmediate);
    }
  }

  async times(): Promise<readonly number[]> {
    return (await this.sampler.retained()).map(({ timeMs }) => timeMs);
  }
}

test("the first sample waits for the first interval or the first reader, and readers add no others", async () => {
  const node = new Sampled();
  expect(node.refreshes).toBe(0);
  const [samples] = await Promise.all([node.sampler.retained(), node.sampler.retained()]);
  expect(samples).toEqual([{ timeMs: 0, values: [1] }]);
  await node.tick(2);
  expect(await node.times()).toEqual([0, 10_000, 20_000]);
  expect([node.refreshes, node.timers.length]).toEqual([3, 1]);
});

test("a sampler keeps at most 180 samples, and none older than half an hour", async () => {
  const node = new Sampled();
  await node.tick(400, 1000);
  expect(await node.times()).toHaveLength(180);
  node.nowMs += 30 * 60_000;
  expect(await node.times()).toEqual([400_000]);
});

test("a sampler drops the samples from the future when the clock is set back", async () => {
  const node = new Sampled();
  await node.tick(4);
  node.nowMs = 15_000;
  expect(await node.times()).toEqual([10_000]);
  await node.tick(2);
  expect(await node.times()).toEqual([10_000, 20_000, 25_000, 35_000]);
});

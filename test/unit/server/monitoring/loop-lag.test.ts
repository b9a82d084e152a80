import { expect, test } from "vitest";
import { prometheusText, Registry } from "../../../../src/core/metrics/mod.ts";
import { LoopLag } from "../../../../src/core/server/monitoring/monitoring.ts";
import { Loopback } from "../../peers/transport/loopback.ts";

test("event loop lag is sampled twice a second under load, and rarely while the node is idle", async () => {
  const harness = new Loopback();
  const registry = new Registry();
  let cpuShare = 0.5;
  let cpuMs = 0;
  let measuredMs = harness.nowMs;
  const system = {
    cpuMs: () => {
      cpuMs += (harness.nowMs - measuredMs) * cpuShare;
      measuredMs = harness.nowMs;
      return cpuMs;
    },
  };
  new LoopLag(registry, { clock: harness.clock, timers: harness.timers, process: system }).watch();
  const measuredIn = async (spanMs: number): Promise<number> => {
    const count = (): number => Number(/_count (\d+)/.exec(prometheusText(registry.collect()))?.[1] ?? 0);
    const before = count();
    await harness.run(spanMs);
    return count() - before;
  };
  expect(await measuredIn(10_000)).toBe(20);
  cpuShare = 0.01;
  await harness.run(60_000);
  expect(await measuredIn(160_000)).toBe(10);
  cpuShare = 0.5;
  await harness.run(16_000);
  expect(await measuredIn(10_000)).toBe(20);
});

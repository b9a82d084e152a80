import { expect, test } from "vitest";
import { Latencies } from "../../../../src/core/cli/bench/run-bench.ts";

test("the benchmark's latency percentiles are within one percent of the exact values", () => {
  const durations = Array.from({ length: 10_000 }, (_, n) => 0.05 * 1.001 ** ((n * 7919) % 10_000));
  const latencies = new Latencies();
  for (const duration of durations) latencies.add(duration);
  const sorted = durations.toSorted((a, b) => a - b);
  for (const share of [0.01, 0.5, 0.9, 0.99]) {
    const exact = sorted[Math.ceil(sorted.length * share) - 1] ?? Number.NaN;
    expect(Math.abs(latencies.percentileMs(share) / exact - 1)).toBeLessThan(0.01);
  }
  expect(latencies.maxMs).toBe(sorted.at(-1));
});

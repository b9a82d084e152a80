import { expect, test } from "vitest";
import { prometheusText, Registry } from "../../../src/core/metrics/mod.ts";

test("a histogram counts a value in the first bucket that fits, and exports cumulative buckets", () => {
  const registry = new Registry();
  const sizes = registry.histogram("quolite_things", "Things", [1, 2.5, 10]);
  for (const size of [0, 1, 1.5, 10, 10.5, 1e9]) sizes.observe(size);
  expect(sizes.counts).toEqual([2, 1, 1, 2]);
  expect(prometheusText(registry.collect())).toBe(
    `# HELP quolite_things Things
# TYPE quolite_things histogram
quolite_things_bucket{le="1"} 2
quolite_things_bucket{le="2.5"} 3
quolite_things_bucket{le="10"} 4
quolite_things_bucket{le="+Inf"} 6
quolite_things_sum ${0 + 1 + 1.5 + 10 + 10.5 + 1e9}
quolite_things_count 6
`,
  );
});

test("metrics are read at collection time, and families without samples are omitted", () => {
  const registry = new Registry();
  let seen = 0;
  registry.counter("b_total", "Grows", () => seen);
  registry.gauge("c", "Not there yet", () => null);
  registry.gauge("a", 'Odd "words"\nand \\', () => [
    { labels: { node: 'n"1\\\n', zone: "ü" }, value: Number.NaN },
    { labels: { node: "n2" }, value: -Infinity },
  ]);
  seen = 3;
  expect(prometheusText(registry.collect())).toBe(
    `# HELP a Odd "words"\\nand \\\\
# TYPE a gauge
a{node="n\\"1\\\\\\n",zone="ü"} NaN
a{node="n2"} -Inf
# HELP b_total Grows
# TYPE b_total counter
b_total 3
`,
  );
});

test("a labelled histogram is exported only once it has an observation", () => {
  const registry = new Registry();
  const family = registry.histograms("t_seconds", "Times", [1]);
  family.with({ route: "/a" });
  family.with({ route: "/b" }).observe(0.5);
  // Two routes may have the same path.
  family.with({ route: "/b" }).observe(0.5);
  registry.histogram("u_seconds", "Times", [1]);
  const names = prometheusText(registry.collect())
    .split("\n")
    .filter((line) => line.includes("_count"));
  expect(names).toEqual(['t_seconds_count{route="/b"} 2', "u_seconds_count 0"]);
});

test("the metrics registry rejects a duplicate name, and a counter whose name lacks _total", () => {
  const registry = new Registry();
  registry.gauge("a", "A", () => 1);
  expect(() => registry.gauge("a", "A", () => 1)).toThrow("one name, one family");
  expect(() => registry.counter("a_count", "A", () => 1)).toThrow("is a total");
});

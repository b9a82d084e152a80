import { counterNames } from "./counters.ts";

/**
 * All counters of one node: `metrics.http.executions++`. They are plain numbers, so that counting is cheap and a
 * misspelt name does not compile.
 */
export type Metrics = {
  readonly [Map in keyof typeof counterNames]: { [Counter in (typeof counterNames)[Map][number]]: number };
};

/** Name of a counter in the map `http`. */
export type HttpCounter = (typeof counterNames)["http"][number];

/** Creates the counters of a node, all 0. */
export function createMetrics(): Metrics {
  const maps: Record<string, Record<string, number>> = {};
  for (const [map, counters] of Object.entries(counterNames)) {
    maps[map] = Object.fromEntries(counters.map((counter) => [counter, 0]));
  }
  return maps as Metrics;
}

/** Amounts by which counters have changed in another thread. */
export type MetricChanges = readonly (readonly [map: string, counter: string, change: number])[];

type Counters = Record<string, Record<string, number>>;

/** Returns the non-zero counters and resets them. */
export function takeChanges(metrics: Metrics): MetricChanges {
  return Object.entries(metrics as Counters).flatMap(([map, counters]) => {
    const changed = Object.entries(counters).filter(([, change]) => change !== 0);
    for (const [counter] of changed) counters[counter] = 0;
    return changed.map(([counter, change]) => [map, counter, change] as const);
  });
}

/** Adds what `takeChanges` has returned in another thread. */
export function addChanges(metrics: Metrics, changes: MetricChanges): void {
  for (const [map, counter, change] of changes) {
    const counters = (metrics as Counters)[map] ?? {};
    counters[counter] = (counters[counter] ?? 0) + change;
  }
}

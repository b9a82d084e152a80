import type { SqlAggregate } from "../sqlite/mod.ts";

// The state is the count of the numbers, their mean, and the sum of the squared distances from it (Welford's method).

const countOf = (state: Float64Array): number => state[0] ?? 0;

function add(state: Float64Array, value: number): void {
  const count = countOf(state) + 1;
  const before = state[1] ?? 0;
  const mean = before + (value - before) / count;
  state[0] = count;
  state[1] = mean;
  state[2] = (state[2] ?? 0) + (value - before) * (value - mean);
}

function remove(state: Float64Array, value: number): void {
  const count = countOf(state) - 1;
  if (count === 0) {
    state.fill(0);
    return;
  }
  const before = state[1] ?? 0;
  const mean = before - (value - before) / count;
  state[0] = count;
  state[1] = mean;
  state[2] = Math.max(0, (state[2] ?? 0) - (value - before) * (value - mean));
}

/** Returns the variance of a sample (`fewer` = 1) or of a whole population (`fewer` = 0). */
const variance =
  (fewer: 0 | 1) =>
  (state: Float64Array): number | null =>
    countOf(state) > fewer ? (state[2] ?? 0) / (countOf(state) - fewer) : null;

const deviation = (fewer: 0 | 1) => (state: Float64Array) => {
  const found = variance(fewer)(state);
  return found === null ? null : Math.sqrt(found);
};

const define = (names: string, result: SqlAggregate["result"]): readonly SqlAggregate[] =>
  names.split(" ").map((name) => ({ name, add, remove, result }));

export const statsFunctions: readonly SqlAggregate[] = [
  ...define("stats_stddev stats_stddev_samp stddev stddev_samp", deviation(1)),
  ...define("stats_stddev_pop stddev_pop", deviation(0)),
  ...define("stats_var stats_var_samp variance var_samp", variance(1)),
  ...define("stats_var_pop var_pop", variance(0)),
];

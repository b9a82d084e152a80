import { expect, test } from "vitest";
import { RandomNodes } from "./random-nodes.ts";

/** `npm run stress -- raft-sim --nodes --seed n` prints the events of one seed. */
const seeds = 60;
const ticks = 200;

function run(seed: number): ReturnType<RandomNodes["run"]> {
  try {
    return new RandomNodes(seed).run(ticks);
  } catch (error) {
    throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : error}`, { cause: error });
  }
}

test("simulated cluster nodes keep their guarantees under random faults, and make progress once the faults end", {
  timeout: 600_000,
}, () => {
  const total: Record<string, number> = {};
  for (let seed = 1; seed <= seeds; seed++) {
    for (const [event, count] of Object.entries(run(seed).counts)) total[event] = (total[event] ?? 0) + count;
  }
  // Runs without events would prove nothing.
  for (const [event, count] of Object.entries(total)) expect(count, `${event} in ${seeds} seeds`).toBeGreaterThan(0);
});

test("the cluster node simulation is deterministic for a given seed", () => {
  for (const seed of [3, 14, 15]) expect(run(seed)).toEqual(run(seed));
});

import { expect, test } from "vitest";
import { strideFor } from "../../../support/tier.ts";
import { StorageSchedule } from "./storage-schedule.ts";

test("storage matches a simple versioned model under random schedules of transactions, checkpoints and crashes", () => {
  const total: Record<string, number> = {};
  const step = strideFor(3);
  const isEnough = (): boolean => Object.values(total).every((count) => count > 20 / step);
  // A part of the seeds may have too few of the rare events. Later seeds make up for them.
  for (let seed = 1; seed <= (isEnough() ? 100 : 200); seed += step) {
    const schedule = new StorageSchedule(seed);
    try {
      schedule.run(120);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
    for (const [what, count] of Object.entries(schedule.counts)) total[what] = (total[what] ?? 0) + count;
  }
  for (const [what, count] of Object.entries(total)) expect(count, what).toBeGreaterThan(20 / step);
});

import { expect, test } from "vitest";
import { strideFor } from "../../../support/tier.ts";
import { ReplicaSchedule } from "./replica-schedule.ts";

test("two replicas hold identical data at the same log index despite leader changes, crashes and truncations", () => {
  const total: Record<string, number> = {};
  const step = strideFor(3);
  for (let seed = 1; seed <= 80; seed += step) {
    const schedule = new ReplicaSchedule(seed);
    try {
      schedule.run(150);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
    for (const [what, count] of Object.entries(schedule.counts)) total[what] = (total[what] ?? 0) + count;
  }
  for (const [what, count] of Object.entries(total)) expect(count, what).toBeGreaterThan(20 / step);
});

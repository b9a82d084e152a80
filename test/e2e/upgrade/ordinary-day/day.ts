/**
 * An ordinary day: one script that uses a build as the manual recommends, and records what responses don't show. It uses only what
 * the last release has. Steps wait for events instead of durations, so that a busy machine gets the same counts.
 */
import { differencesBetween } from "./comparison.ts";
import { runDeliveries } from "./deliveries.ts";
import type { Loss } from "./mocks.ts";
import type { Build, Day } from "./site.ts";
import { runTenants } from "./tenants.ts";

export async function runDay(build: Build, tenantCount: number, loss: Loss): Promise<Day> {
  const day: Day = { data: {}, plans: {}, counts: {}, costsMs: {}, costsMb: {} };
  await runTenants(build, day, tenantCount);
  await runDeliveries(build, day, loss);
  return day;
}

/** Runs a small day that waits for no timeout on both builds, and returns what is worse in the second. */
export async function compareDays(baseline: Build, build: Build): Promise<readonly string[]> {
  const before = runDay(baseline, 12, "reset");
  const after = runDay(build, 12, "reset");
  // If one fails, the other still has to end its node.
  await Promise.allSettled([before, after]);
  return differencesBetween(await before, await after);
}

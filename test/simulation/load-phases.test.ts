import { expect, test } from "vitest";
import { Simulation } from "./harness/simulation.ts";
import { Trace } from "./harness/trace.ts";
import { LoadPhases } from "./load-phases.ts";

/** Returns the duration of this much busy time from a moment on. */
async function delayAt(nowMs: number, busyMs: number): Promise<number> {
  const sim = new Simulation(1, new Trace());
  const loadPhases = new LoadPhases(sim, { busyMs: 10, calmMs: 90 });
  loadPhases.start();
  await sim.run(() => false, nowMs);
  return loadPhases.delay(busyMs);
}

test("a simulated client's delay counts only busy load phases, and is extended by the idle phases between them", async () => {
  expect(await delayAt(0, 5)).toBe(5);
  expect(await delayAt(3, 6)).toBe(6);
  expect(await delayAt(3, 8)).toBe(98);
  expect(await delayAt(3, 28)).toBe(298);
  expect(await delayAt(50, 0)).toBe(50);
  expect(await delayAt(50, 4)).toBe(54);
  expect(await delayAt(103, 6)).toBe(6);
});

test("a simulated client's delay is unchanged if the load has no idle phases", () => {
  const sim = new Simulation(1, new Trace());
  expect(new LoadPhases(sim, { busyMs: 10, calmMs: 0 }).delay(1_234)).toBe(1_234);
});

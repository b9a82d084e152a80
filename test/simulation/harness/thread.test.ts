import { expect, test } from "vitest";
import { Simulation } from "./simulation.ts";
import { Thread } from "./thread.ts";
import { Trace } from "./trace.ts";

test("a timer that has expired while its simulated thread was busy can still be cancelled, as a real one can", async () => {
  const sim = new Simulation(1, new Trace());
  const thread = new Thread(sim, "main", (error) => sim.fail(error));
  const fired: string[] = [];
  thread.pause(10);
  const cancel = thread.at(2, () => fired.push("cancelled"));
  thread.at(1, cancel);
  thread.at(3, () => fired.push("kept"));
  await sim.run(() => false, 20);
  expect(fired).toEqual(["kept"]);
});

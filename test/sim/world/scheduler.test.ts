import { expect, test } from "vitest";
import { timeAfter } from "./scheduler.ts";
import { Trace } from "./trace.ts";
import { World } from "./world.ts";

test("a run in which time stands still fails instead of hanging", async () => {
  const world = new World(1, new Trace());
  const repeat = () => void world.after(0, repeat);
  repeat();
  await expect(world.run(() => false, 1_000)).rejects.toThrow("without letting time pass");
});

test("a timer for a rounding error lets time pass", () => {
  expect(timeAfter(86_400_000, 1e-12)).toBeGreaterThan(86_400_000);
  expect([timeAfter(5, 0), timeAfter(5, 0.25)]).toEqual([5, 5.25]);
});

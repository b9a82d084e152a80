import { expect, test } from "vitest";
import { timeAfter } from "./scheduler.ts";

test("a timer for a rounding error lets time pass", () => {
  expect(timeAfter(86_400_000, 1e-12)).toBeGreaterThan(86_400_000);
  expect([timeAfter(5, 0), timeAfter(5, 0.25)]).toEqual([5, 5.25]);
});

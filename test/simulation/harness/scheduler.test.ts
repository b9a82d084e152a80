import { expect, test } from "vitest";
import { timeAfter } from "./scheduler.ts";

test("a timer's delay advances simulated time even if it is below floating-point precision", () => {
  expect(timeAfter(86_400_000, 1e-12)).toBeGreaterThan(86_400_000);
  expect([timeAfter(5, 0), timeAfter(5, 0.25)]).toEqual([5, 5.25]);
});

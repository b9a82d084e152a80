import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { GuestProgress } from "../../../../src/core/edge/hub/guest.ts";

test("a guest that stays a minute behind shows a steady lag, and none once it has caught up", () => {
  const progress = new GuestProgress();
  const lagsMs = Array.from({ length: 600 }, (_, second) => {
    progress.index = logIndex(Math.max(0, second - 60));
    return progress.measureLagMs(logIndex(second), second * 1000);
  }).slice(60);
  expect(Math.min(...lagsMs)).toBeGreaterThan(50_000);
  expect(Math.max(...lagsMs)).toBeLessThanOrEqual(60_000);
  progress.index = logIndex(600);
  expect(progress.measureLagMs(logIndex(600), 600_000)).toBe(0);
  expect(progress.measureLagMs(logIndex(601), 900_000)).toBe(0);
});

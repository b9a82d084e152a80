import { expect, test } from "vitest";
import { goDuration, goTime } from "../../../src/core/base/go-time.ts";

test("times and durations are formatted as Go formats them", () => {
  expect(goTime(0)).toBe("0001-01-01T00:00:00Z");
  expect(goTime(Date.UTC(2026, 0, 5, 10, 30))).toBe("2026-01-05T10:30:00Z");
  expect(goTime(Date.UTC(2026, 0, 5, 10, 30, 0, 120))).toBe("2026-01-05T10:30:00.12Z");
  expect(goDuration(62_500)).toBe("1m2.5s");
});

import { expect, test } from "vitest";
import { redialDelayMs } from "../../../../src/core/edge/device/redial.ts";

const dayMs = 86_400_000;

test.for([
  ["unreached", 0, 0, [250, 500]],
  ["unreached", 20_000, 0, [1_000, 2_000]],
  ["unreached", dayMs, 0, [2_500, 5_000]],
  ["broken", 20_000, 0, [1_000, 2_000]],
  ["broken", dayMs, 0, [30_000, 60_000]],
  ["refused", 0, 0, [250, 500]],
  ["refused", 20_000, 0, [10_000, 20_000]],
  ["refused", dayMs, 0, [30_000, 60_000]],
  ["broken", 0, 10_000, [250, 10_250]],
  ["broken", dayMs, dayMs, [30_000, 60_000]],
] as const)("%s for %i ms, with a spread of %i ms, pauses for %j ms", ([type, durationMs, spreadMs, range]) => {
  expect([0, 1].map((random) => redialDelayMs({ type, durationMs, spreadMs }, random))).toEqual(range);
});

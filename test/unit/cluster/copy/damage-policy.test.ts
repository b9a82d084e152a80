import { expect, test } from "vitest";
import { nextDamagePolicy } from "../../../../src/core/cluster/copy/damage-policy.ts";

const dayMs = 24 * 3_600_000;
const copying = { isDamage: false, hasLostCopy: true, durationMs: 0 };
const failing = { isDamage: true, hasLostCopy: false, durationMs: 0 };

test.for([
  ["the first damage is repaired at once", 0, failing, 0, false],
  ["a second copy has to wait", 0, copying, 2_000, true],
  ["each further one waits longer", 2_000, copying, 8_000, true],
  ["there are four copies a day in the end", dayMs / 4, copying, dayMs / 4, true],
  ["a copy that fails soon keeps the pause", 8_000, failing, 8_000, false],
  ["one that lasts for a day ends it", 8_000, { ...failing, durationMs: dayMs }, 0, false],
] as const)("%s", ([, lastMs, run, copyPauseMs, copiesAgain]) => {
  expect(nextDamagePolicy({ copiesAgain: true, copyPauseMs: lastMs }, run)).toEqual({ copiesAgain, copyPauseMs });
});

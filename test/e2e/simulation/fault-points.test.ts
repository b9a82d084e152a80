/** The full tier tries every point, in steps of its own. */
import { expect, test } from "vitest";
import { faults } from "../../simulation/fault-points/faults.ts";
import { sampleSeries } from "../../simulation/fault-points/sample.ts";
import { catchMutant } from "../../simulation/mutants/catch-mutant.ts";
import { faultPointMutants } from "../../simulation/mutants/fault-point-mutants.ts";

test("a write gets a true answer wherever a fault of any kind strikes it", { timeout: 1_800_000 }, async () => {
  const { failures, reached } = await sampleSeries(31, 170, 8);
  expect(failures).toEqual([]);
  expect(faults.filter(({ kind }) => !reached.has(`fault point: ${kind}`))).toEqual([]);
});

test.each(faultPointMutants)("failing the nth operation catches the mutant $name", async (mutant) => {
  expect((await catchMutant(mutant)).caught).not.toBeNull();
});

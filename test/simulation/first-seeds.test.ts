/** A few seeds for `npm test`. CI runs more of them, in test/e2e/simulation. */
import { devNull } from "node:os";
import { expect, test } from "vitest";
import { sampleSeries } from "./fault-points/sample.ts";
import { buildSimulator } from "./mutants/build-simulator.ts";
import type { SeedResult } from "./seed-runner.ts";
import { runInProcess } from "./sim-process.ts";
import { compareSeeds } from "./sql/seeds.ts";

const options = { msMax: Number.MAX_SAFE_INTEGER, shows: "nothing", checksDeterminism: false } as const;

test("simulated clusters of three nodes violate no property under the faults of two seeds", async () => {
  const violations: SeedResult["violation"][] = [];
  const seeds = { first: 1, count: 2, stride: 1, overrides: { voters: 3, replicas: 0 } };
  await runInProcess(await buildSimulator(null), { ...seeds, ...options }, ({ violation }) => {
    violations.push(violation);
    return "go on";
  });
  expect(violations, "npm run sim -- --seeds 2 --voters 3 --replicas 0").toEqual([null, null]);
});

test("a simulator that ends without its seeds is an error", async () => {
  const range = { first: 1, count: 2, stride: 1, overrides: { voters: 3, replicas: 0 }, ...options };
  await expect(runInProcess(devNull, range, () => "go on")).rejects.toThrow("after 0 of 2 seeds");
});

test("the generated SQL of three seeds gets the answers of plain SQLite", { timeout: 300_000 }, async () => {
  const { failures, statementCount } = await compareSeeds({ first: 1, count: 3, checksDeterminism: false });
  expect(failures).toEqual([]);
  expect(statementCount).toBeGreaterThan(3000);
});

test("a write that meets a limit or a shortage gets a true answer, at a sample of its points", async () => {
  const { failures, pointCount } = await sampleSeries(1, 30, 6);
  expect(failures).toEqual([]);
  expect(pointCount).toBeGreaterThan(100);
});

import { buildSimulator } from "../mutants/build-simulator.ts";
import { besidePlainSqlite } from "../mutants/mutant.ts";
import type { SeedRange, SeedResult } from "../seed-runner.ts";
import { runInProcess } from "../sim-process.ts";

/** Compares seeds in another process. Each failure begins with the command that shrinks it. */
export async function compareSeeds(seeds: Pick<SeedRange, "first" | "count" | "checksDeterminism">) {
  const results: SeedResult[] = [];
  const options = {
    stride: 1,
    msMax: Number.MAX_SAFE_INTEGER,
    shows: "nothing",
    overrides: besidePlainSqlite,
  } as const;
  await runInProcess(await buildSimulator(null), { ...options, ...seeds }, (result) => {
    results.push(result);
    return "go on";
  });
  return {
    failures: results.flatMap(({ seed, violation }) =>
      violation === null ? [] : `npm run sim -- --sql --seed ${seed}: ${violation.property}\n${violation.message}`,
    ),
    statementCount: results.reduce((sum, { operations }) => sum + operations, 0),
    reached: new Set(results.flatMap(({ coverage }) => coverage.map(([name]) => name))),
  };
}

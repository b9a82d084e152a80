import { buildSimulator } from "../mutants/build-simulator.ts";
import type { SeedResult } from "../seed-runner.ts";
import { runInProcess } from "../sim-process.ts";

/** Tries a few points of `count` series in another process. Each failure begins with the command that repeats it. */
export async function sampleSeries(first: number, count: number, pointsEach: number) {
  const results: SeedResult[] = [];
  const overrides = { voters: null, replicas: null, faultPoints: { words: "", pointsEach } };
  const options = { stride: 1, msMax: Number.MAX_SAFE_INTEGER, shows: "nothing", checksDeterminism: false } as const;
  await runInProcess(await buildSimulator(null), { ...options, first, count, overrides }, (result) => {
    results.push(result);
    return "go on";
  });
  const command = `npm run sim -- --fault-points "" --points ${pointsEach} --seed`;
  return {
    failures: results.flatMap(({ seed, violation }) =>
      violation === null ? [] : `${command} ${seed}: ${violation.property}\n${violation.message}`,
    ),
    pointCount: results.reduce((sum, { operations }) => sum + operations, 0),
    reached: new Set(results.flatMap(({ coverage }) => coverage.flatMap(([name, hits]) => (hits > 0 ? name : [])))),
  };
}

/**
 * Compares what an ordinary day costs two builds: the node's CPU time and memory, and the time to retry after a lost answer. Both run
 * at the same time, so that other work on the machine affects them alike. Exits with 1 if a cost is 1.5 times worse. Needs Linux.
 * `npm run bench -- ordinary-day --baseline DIR [--build dist/npm --tenants 300 --turns 1]`, where each directory is a built npm package.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { differencesBetween, worseFactor } from "../../test/e2e/upgrade/ordinary-day/comparison.ts";
import { runDay } from "../../test/e2e/upgrade/ordinary-day/day.ts";
import type { Build, Day } from "../../test/e2e/upgrade/ordinary-day/site.ts";
import { median, type Result, table, type Unit } from "./report.ts";

const { values } = parseArgs({
  options: {
    baseline: { type: "string", default: "" },
    build: { type: "string", default: "dist/npm" },
    tenants: { type: "string", default: "300" },
    turns: { type: "string", default: "1" },
  },
});
/** The compiler and the garbage collector may add this much to any step. */
const noiseMs = 200;
/** The system counts CPU time in these steps, so a cheap step may get 0, which has no ratio. */
const tickMs = 10;

function refuse(option: keyof typeof values, expected: string): never {
  console.error(`--${option}: expected ${expected}, found ${values[option] || "none"}`);
  process.exit(2);
}

function buildOf(option: "baseline" | "build"): Build {
  const program = resolve(values[option], "quolite.js");
  if (!existsSync(program)) refuse(option, "a built package, such as dist/npm after npm run build");
  return { program: [process.execPath, program], client: resolve(values[option], "client.js") };
}

function countOf(option: "tenants" | "turns", least: number): number {
  const count = Number(values[option]);
  return Number.isInteger(count) && count >= least ? count : refuse(option, `an integer of at least ${least}`);
}

const baseline = buildOf("baseline");
const build = buildOf("build");
const tenantCount = countOf("tenants", 3);
const turnCount = countOf("turns", 1);
const turns: (readonly [after: Day, before: Day])[] = [];
while (turns.length < turnCount) {
  console.error(`an ordinary day: turn ${turns.length + 1} of ${turnCount}`);
  turns.push(await Promise.all([runDay(build, tenantCount, "silence"), runDay(baseline, tenantCount, "silence")]));
}

const resultsOf = (costs: "costsMs" | "costsMb", unit: Unit, least = 0): readonly Result[] =>
  Object.keys(turns[0]?.[0][costs] ?? {}).map((name) => ({
    name,
    unit,
    turns: [0, 1].map((side) => turns.map((days) => Math.max(least, days[side]?.[costs][name] ?? Number.NaN))),
  }));

function isWorse({ unit, turns }: Result): boolean {
  const [after = 0, before = 0] = turns.map(median);
  return after >= worseFactor * before && (unit !== " ms" || after > before + noiseMs);
}

const results = [...resultsOf("costsMs", " ms", tickMs), ...resultsOf("costsMb", " MB")];
console.log(`${table(["an ordinary day", values.build, values.baseline], results)}\n`);
for (const difference of new Set(turns.flatMap(([after, before]) => differencesBetween(before, after))))
  console.log(`differs: ${difference}`);
for (const { name } of results.filter(isWorse)) console.log(`worse: ${name}`);
process.exitCode = Number(results.some(isWorse));

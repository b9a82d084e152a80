/**
 * Crashes a simulated node at every file operation of each procedure that replaces or empties its copy, and prints the outcomes.
 * `node scripts/stress/crash-points.ts [PROCEDURE…]`
 *
 * --checkout DIR   runs the source of another clone, which needs its dependencies
 * --first N        begins at that operation
 * --stride N       tries only every nth operation
 * --seed N         changes the timing, and what a power cut loses
 * --trace          prints the timelines
 * --save DIR       saves the disks with each mark instead, for later releases to open
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { type CrashJob, runCrashJob } from "../../test/simulation/crash-points/crash-job.ts";
import { procedureNames } from "../../test/simulation/crash-points/procedures.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    checkout: { type: "string" },
    first: { type: "string", default: "1" },
    stride: { type: "string", default: "1" },
    seed: { type: "string", default: "1" },
    trace: { type: "boolean", default: false },
    save: { type: "string" },
  },
});
const task: CrashJob["task"] =
  values.save === undefined
    ? { type: "crash", first: Number(values.first), stride: Number(values.stride) }
    : { type: "save", dir: resolve(values.save) };
const checkout = values.checkout === undefined ? undefined : resolve(values.checkout);

const counts = new Map<string, number>();
for (const procedure of positionals.length > 0 ? positionals : procedureNames) {
  const rows = await runCrashJob(
    { procedures: [procedure], task, seed: Number(values.seed), showsTrace: values.trace },
    checkout,
  );
  for (const { point, operation, violations } of rows) {
    const violated = [...new Set(violations.map(({ property }) => property))];
    const outcome = violated.length === 0 ? "ok" : `VIOLATED: ${violated.join("; ")}`;
    console.log([procedure, point.padEnd(13), (operation ?? "no crash").padEnd(64), outcome].join("  "));
    for (const { message } of violations) console.log(`    ${message}`);
    if (violations.length > 0) process.exitCode = 1;
    const group = `${procedure}: ${outcome}`;
    counts.set(group, (counts.get(group) ?? 0) + 1);
  }
}
console.log("\nTrials by outcome");
for (const [group, count] of counts) console.log(`${String(count).padStart(5)}  ${group}`);

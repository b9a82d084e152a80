/**
 * Sends the statements of the comparison with plain SQLite to the executable. `npm run stress -- compare --statements 1000000`
 *
 *   --statements N   stops after the seed that reaches this number (5000)
 *   --seed S         first seed (1)
 *   --binary FILE    the executable (dist/quolite)
 *
 * Exits with 1 if any answer differs. A seed repeats its requests, but not their timing.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { compareExecutable } from "../../test/stress/sql/real-comparison.ts";

const { values } = parseArgs({
  options: {
    statements: { type: "string", default: "5000" },
    seed: { type: "string", default: "1" },
    binary: { type: "string" },
  },
});
const failuresMax = 10;
const seedsPerReport = 25;
const binary = values.binary && resolve(values.binary);

let statements = 0;
let seeds = 0;
let failures = 0;
while (statements < Number(values.statements) && failures < failuresMax) {
  const { statementCount, failure } = await compareExecutable(Number(values.seed) + seeds++, binary);
  statements += statementCount;
  if (failure !== null) {
    failures++;
    console.log(`FAILED ${failure}\n`);
  }
  if (seeds % seedsPerReport === 0) console.log(`${statements} statements in ${seeds} seeds so far`);
}
console.log(
  `${statements} statements in ${seeds} seeds from ${values.seed}, of which ${failures} differed from plain SQLite`,
);
process.exitCode = failures === 0 ? 0 : 1;

/**
 * The checks that need nothing but the installed packages. `npm test`
 * The last line of the output is `N passed, N failed, N skipped`.
 *
 *   --only a,b,…     these steps
 *   --forbid-skips   counts a skipped test as a failed one
 */
import { parseArgs } from "node:util";
import { chosenNames, lint, type Phases, performPhases, sourceChecks, summarize, tests, vitest } from "./steps.ts";

const { values } = parseArgs({
  options: { only: { type: "string" }, "forbid-skips": { type: "boolean", default: false } },
});
// The environment must not change what is checked.
delete process.env.QUOLITE_TIER;
delete process.env.QUOLITE_SEED;

const project = (name: string) =>
  tests(`${name} tests`, ["node", ...vitest, `--project=${name}`], { forbidsSkips: values["forbid-skips"] });

const phases: Phases = [[[project("quick")], [project("smoke"), lint, ...sourceChecks]]];
const chosen = chosenNames(phases.flat(2), values.only);
summarize(await performPhases(phases, ({ name }) => chosen.has(name)));

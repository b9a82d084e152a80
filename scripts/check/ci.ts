/**
 * The checks that every commit must pass, always the same ones: `npm test`, the builds and the end-to-end tests. `npm run test:ci`
 * The last line of the output is `N passed, N failed, N skipped`.
 *
 *   --only a,b,…     these steps
 *   --shard I/N      the Ith of N parts of the steps and test files, for N machines
 *   --forbid-skips   counts a skipped test as a failed one
 *   --await-input    starts the tests with real processes once the standard input has ended. CI holds it open while it
 *                    installs their tools
 */
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { isFresh } from "../../test/support/compiled-program.ts";
import {
  buildChecks,
  builds,
  chosenNames,
  type Phases,
  performPhases,
  root,
  type Step,
  script,
  shardOf,
  smokeTests,
  summarize,
  summarized,
  tests,
  vitest,
} from "./steps.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    shard: { type: "string", default: "1/1" },
    "forbid-skips": { type: "boolean", default: false },
    "await-input": { type: "boolean", default: false },
  },
});
const input = values["await-input"] ? text(process.stdin) : Promise.resolve("");
// The environment must not change what is checked.
delete process.env.QUOLITE_TIER;
delete process.env.QUOLITE_SEED;

const forbidsSkips = values["forbid-skips"];
const runner = ["node", ...vitest, `--shard=${values.shard}`];
const local = summarized("npm test", "npm", "test", "--silent", "--", ...(forbidsSkips ? ["--forbid-skips"] : []));
const heavy = tests("heavy tests", ["env", "VITEST_MAX_WORKERS=1", ...runner, "--project=heavy"], { forbidsSkips });
const endToEnd = tests("end-to-end tests", [...runner, "--project=slow"], {
  forbidsSkips,
});
const afterInstall: Step = {
  name: endToEnd.name,
  async run(output) {
    console.log(await input);
    return endToEnd.run(output);
  },
};

/** `npm ci` builds the package too. */
const isBuilt = values.only === undefined && isFresh(join(root, "dist/npm/start.js"));

const phases: Phases = [
  [[local]],
  [builds.filter(({ name }) => name !== "build" || !isBuilt), buildChecks],
  // The heavy tests only compute, so a single worker for them fills the time in which the others wait.
  [[afterInstall], [heavy]],
  [
    [script("nemesis", "stress/nemesis", "--runtime", "mixed", "--minutes", "0.5", "--seed", "1")],
    [
      script("96 MB of memory", "stress/small-machine", "--seconds", "1"),
      script("greedy clients", "stress/greedy-clients", "--only", "bodies,queued"),
      script("the executable beside plain SQLite", "stress/compare"),
      ...smokeTests,
    ],
  ],
];

const steps = phases.flat(2);
const inEveryShard = [...builds, afterInstall, heavy];
const inOneShard = steps.filter((step) => !inEveryShard.includes(step));
const own = new Set([...inEveryShard, ...shardOf(inOneShard, values.shard)]);
const chosen = chosenNames(steps, values.only);
summarize(await performPhases(phases, (step) => own.has(step) && chosen.has(step.name)));

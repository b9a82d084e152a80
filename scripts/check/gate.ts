/**
 * The gate: the checks that every commit must pass, always the same ones. `npm test`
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
import { gateFiles } from "../../test/support/gate-files.ts";
import {
  buildChecks,
  builds,
  chosenNames,
  lint,
  perform,
  type Result,
  root,
  type Step,
  script,
  shardOf,
  smokeTests,
  sourceChecks,
  summarize,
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
// The environment must not change what the gate checks.
delete process.env.QUOLITE_TIER;
delete process.env.QUOLITE_SEED;

const forbidsSkips = values["forbid-skips"];
const runner = ["node", ...vitest, `--shard=${values.shard}`];
/** These tests mostly compute, so they use the time in which the others wait. A lower priority would starve their embedded nodes. */
const quick = tests("quick tests", [...runner, "--project=quick"], { forbidsSkips });
/** Without the list, vitest would import every file in order to find its tags. */
const slowFiles = ["--project=slow", "--project=alone", ...gateFiles()];
const tagged = tests("gate tests", [...runner, ...slowFiles], { tag: "gate", forbidsSkips });
const afterInstall: Step = {
  name: tagged.name,
  async run(output) {
    console.log(await input);
    return tagged.run(output);
  },
};

/** `npm ci` builds the package too. */
const isBuilt = values.only === undefined && isFresh(join(root, "dist/npm/start.js"));

/** The lanes of a phase run side by side, and the steps of a lane one after another. Only the first lane prints as it runs. */
const phases: readonly (readonly (readonly Step[])[])[] = [
  [sourceChecks, [lint, ...builds.filter(({ name }) => name !== "build" || !isBuilt), ...buildChecks]],
  [[afterInstall], [quick]],
  [
    [script("nemesis", "stress/nemesis", "--runtime", "mixed", "--minutes", "0.5", "--seed", "1")],
    [
      script("128 MB of memory", "stress/small-machine", "--seconds", "1"),
      script("greedy clients", "stress/greedy-clients", "--only", "bodies,queued"),
      ...smokeTests,
    ],
  ],
];

const steps = phases.flat(2);
const inEveryShard = [...builds, quick, afterInstall];
const inOneShard = steps.filter((step) => !inEveryShard.includes(step));
const own = new Set([...inEveryShard, ...shardOf(inOneShard, values.shard)]);
const chosen = chosenNames(steps, values.only);
const results = new Map<string, Result>();
for (const lanes of phases) {
  const runLane = async (lane: readonly Step[], place: number): Promise<void> => {
    for (const step of lane) results.set(step.name, await perform(step, place === 0 ? "live" : "buffered"));
  };
  const ownLanes = lanes.map((lane) => lane.filter((step) => own.has(step) && chosen.has(step.name)));
  await Promise.all(ownLanes.filter((lane) => lane.length > 0).map(runLane));
}
summarize(results);

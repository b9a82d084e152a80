/**
 * The gate: the checks that every commit must pass, always the same ones. `npm test [-- --only types,lint,…]`
 * With `--await-input`, the tests with real processes begin once the standard input has ended. CI holds it open while it installs
 * their tools. The last line of the output is `N passed, N failed`.
 */
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { isFresh } from "../../test/process/compiled-program.ts";
import {
  builds,
  chosenNames,
  lint,
  perform,
  type Result,
  root,
  type Step,
  script,
  smokeTests,
  sourceChecks,
  summarize,
  tests,
  vitest,
} from "./steps.ts";

const { values } = parseArgs({ options: { only: { type: "string" }, "await-input": { type: "boolean" } } });
const input = values["await-input"] === true ? text(process.stdin) : Promise.resolve("");
// The environment must not change what the gate checks.
delete process.env.QUOLITE_TIER;
delete process.env.QUOLITE_SEED;

const tagged = tests("gate tests", "node", ...vitest, "--project=slow", "--project=alone", "--tagsFilter=gate");
const afterInstall: Step = {
  name: tagged.name,
  async run(output) {
    console.log(await input);
    return tagged.run(output);
  },
};

/** `npm ci` builds the package too. */
const isBuilt = values.only === undefined && isFresh(join(root, "dist/npm/start.js"));

/** The lanes of a phase run side by side, and the steps of a lane one after another. */
const phases: readonly (readonly (readonly Step[])[])[] = [
  [sourceChecks, [lint, ...builds.filter(({ name }) => name !== "build" || !isBuilt)]],
  [[tests("quick tests", "node", ...vitest, "--project=quick"), afterInstall]],
  [
    [script("nemesis", "stress/nemesis", "--runtime", "mixed", "--minutes", "0.5", "--seed", "1")],
    [
      script("128 MB of memory", "stress/small-machine", "--seconds", "1"),
      script("greedy clients", "stress/greedy-clients", "--only", "bodies,queued"),
      ...smokeTests,
    ],
  ],
];

const chosen = chosenNames(phases.flat(2), values.only);
const results = new Map<string, Result>();
for (const lanes of phases) {
  const runLane = async (lane: readonly Step[]): Promise<void> => {
    for (const step of lane)
      if (chosen.has(step.name)) results.set(step.name, await perform(step, lanes.length > 1 ? "buffered" : "live"));
  };
  await Promise.all(lanes.map(runLane));
}
summarize(results);

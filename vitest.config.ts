import { globSync } from "node:fs";
import { defineConfig } from "vitest/config";
import { draw, drawnSteps } from "./test/drawn.ts";
import { LongestFirst } from "./test/support/longest-first.ts";
import { roomyHeap } from "./test/support/roomy-heap.ts";

/** Nodes that a test starts without credentials for a store must not search them outside of this machine. */
const env = {
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_ENDPOINT_URL: "http://127.0.0.1:9",
  GCE_METADATA_HOST: "127.0.0.1:9",
};

/** All runtimes load TypeScript themselves. Vite's transforms would cost time for each file, and make each use of an import a call. */
const experimental = { viteModuleRunner: false, nodeLoader: false };

/** Options of all projects. A worker runs one file after another, so that it loads and optimizes their common code once. */
const common = { env: { ...env, QUOLITE_DRAW: draw }, experimental, execArgv: [...roomyHeap], isolate: false };

/** Slow tests that compare durations, keep the disk busy, or write generated source that others run. */
const alone = ["test/process/{release,streaming}.test.ts", "test/cluster/catching-up.test.ts"];

/** Slow tests that have no short first test. docs/contributing/testing.md says what covers them. */
const long = [
  ...["release", "deploying", "examples", "small-memory", "under-fire", "streaming", "real-input", "full-disk"].map(
    (name) => `process/${name}`,
  ),
  ...["catching-up", "damage", "disaster", "exactly-once", "runtimes"].map((name) => `cluster/${name}`),
  ...["browser/looks", "releases/row-changes"],
].map((name) => `test/${name}.test.ts`);

const withProcesses = "test/{contract,browser,process,crash,cluster,clients,releases}/**/*.test.ts";
const notLong = globSync(withProcesses, { cwd: import.meta.dirname }).filter((file) => !long.includes(file));
const { first, step } = drawnSteps(10, "/test/whole");
/** Every tenth file, so that all commits have about the same work. Neighbours, such as the browser's files, are never drawn together. */
const drawnWhole = [...long, ...notLong.sort()].filter((_, place) => place % step === first);

/** Returns the files that a run leaves out. `npm test` has the mode `short`. */
const leftOut = (mode: string): string[] => long.filter((file) => mode === "short" && !drawnWhole.includes(file));

/** Options of all tests that start real processes. The limits only end what hangs: a busy machine takes many times as long. */
const slow = (mode: string) => ({
  ...common,
  provide: { drawnWhole },
  globalSetup: "test/support/node-program.ts",
  setupFiles: [
    "test/support/failure-logs.ts",
    "test/support/own-environment.ts",
    ...(mode === "short" ? ["test/short-run.ts"] : []),
  ],
  testTimeout: 300_000,
  hookTimeout: 300_000,
  expect: { poll: { timeout: 60_000 } },
});

const simulator = "test/sim/sim.test.ts";

// `quick` is what one runs while writing: rooms, one by one, in this process. The others start real processes on all three
// runtimes. `slow` often waits for them, so three files run side by side. `alone` runs one file at a time.
export default defineConfig(({ mode }) => ({
  test: {
    experimental,
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        test: {
          ...common,
          name: "quick",
          include: ["test/{core,console,fuzz,house,scenarios,sim,nemesis}/**/*.test.ts", `!${simulator}`],
          globalSetup: "scripts/build/console-bundle.ts",
          setupFiles: "test/support/property-seed.ts",
          testTimeout: 120_000,
          expect: { poll: { timeout: 60_000 } },
          maxWorkers: "100%",
        },
      },
      {
        test: {
          ...slow(mode),
          name: "slow",
          include: [withProcesses, simulator],
          exclude: [...alone, ...leftOut(mode)],
          maxWorkers: 3,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          ...slow(mode),
          name: "alone",
          include: alone,
          exclude: leftOut(mode),
          fileParallelism: false,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
}));

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { LongestFirst } from "./test/support/longest-first.ts";
import { noCloudEnvironment } from "./test/support/no-cloud.ts";
import { roomyHeap } from "./test/support/roomy-heap.ts";
import { isFullTier } from "./test/support/tier.ts";

const env = {
  ...noCloudEnvironment,
  // The type checker is written in Go, and spends a third of its time on garbage by default.
  GOGC: "400",
  // libSQL's driver has no build for Python 3.15. pyenv would not find the file from the temporary directories of tests.
  PYENV_VERSION: readFileSync(join(import.meta.dirname, ".python-version"), "utf8").trim(),
};

/** Without this cache, each thread of each embedded node compiles the TypeScript source again. It makes coverage imprecise. */
const compileCache = process.argv.includes("--coverage")
  ? {}
  : { NODE_COMPILE_CACHE: join(import.meta.dirname, "node_modules/.cache/quolite") };

/** All runtimes load TypeScript themselves. Vite's transforms would cost time for each file, and make each use of an import a call. */
const experimental = { viteModuleRunner: false, nodeLoader: false };

/** Options of all projects. A worker runs one file after another, so that it loads and optimizes their common code once. */
const common = {
  env,
  experimental,
  execArgv: [...roomyHeap],
  isolate: false,
  // The limits only end what hangs: a busy machine takes many times as long.
  testTimeout: 300_000,
  hookTimeout: 300_000,
  expect: { poll: { timeout: 60_000 } },
};

/** Slow tests that depend on durations, keep the disk busy, or write generated source that others run. */
const alone = [
  "test/e2e/deployment/release.long.test.ts",
  "test/e2e/requests/streaming.long.test.ts",
  "test/e2e/clustering/{catching-up,slow-voters}.long.test.ts",
];

const inProcessDirs = "test/{unit,integration,simulation,stress,repo}";

/** Options of the tests that start no nodes as processes. */
const inProcess = {
  ...common,
  env: { ...env, ...compileCache },
  globalSetup: ["scripts/build/console-bundle.ts", "test/support/thread-program.ts"],
  setupFiles: ["test/support/file-cost.ts", "test/support/property-seed.ts"],
  maxWorkers: "100%",
};

/** Options of all tests that start real processes. */
const slow = {
  ...common,
  globalSetup: "test/support/node-program.ts",
  setupFiles: [
    "test/support/file-cost.ts",
    "test/support/failure-logs.ts",
    "test/support/own-environment.ts",
    "test/support/short-lived-nodes.ts",
  ],
};

/** These tests often wait for their processes, so more files than cores run at a time. */
const sideBySide = { maxWorkers: 4, sequence: { groupOrder: 1 } };
const long = "test/e2e/**/*.long.test.ts";
/** `smoke` runs this file from the source, and only the full tier repeats it on the builds. */
const onlyFromSource = isFullTier ? [] : ["test/e2e/smoke/same-answers.test.ts"];

// `quick` and `heavy` run in this process. The other projects start real processes: `smoke` from the source, so that it needs
// no build, and the others from the builds. `alone` runs one file at a time.
export default defineConfig({
  test: {
    experimental,
    sequence: { sequencer: LongestFirst },
    coverage: {
      include: ["src/core/**/*.ts"],
      reporter: ["text-summary", "html", "lcovonly"],
      reportsDirectory: "reports/coverage",
      reportOnFailure: true,
    },
    projects: [
      {
        test: { ...inProcess, name: "quick", include: [`${inProcessDirs}/**/*.test.ts`], exclude: ["**/*.ci.test.ts"] },
      },
      { test: { ...inProcess, name: "heavy", include: [`${inProcessDirs}/**/*.ci.test.ts`] } },
      {
        test: {
          ...slow,
          name: "slow",
          include: ["test/e2e/**/*.test.ts"],
          exclude: [long, ...onlyFromSource],
          ...sideBySide,
        },
      },
      { test: { ...slow, name: "long", include: [long], exclude: alone, ...sideBySide } },
      {
        test: {
          ...common,
          ...sideBySide,
          name: "smoke",
          env: { ...env, ...compileCache },
          setupFiles: slow.setupFiles,
          include: ["test/e2e/smoke/*.test.ts"],
        },
      },
      { test: { ...slow, name: "alone", include: alone, fileParallelism: false, sequence: { groupOrder: 2 } } },
    ],
  },
});

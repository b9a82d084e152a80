/**
 * Runs everything that CI checks. `npm run check [-- --only types,lint,…] [--nemesis-minutes M] [--await-input]`
 * With `--await-input`, the tests begin only once the standard input has ended. An installer of their tools holds it open.
 * The end of the output repeats all failures, because long outputs are often cut off at the beginning.
 * The last line is `N passed, N failed`. It counts the tests, and one failure for each other step that failed.
 */
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, relative } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { z } from "zod";
import { draw, drawn } from "../../test/drawn.ts";

const root = join(import.meta.dirname, "../..");
const bin = join(root, "node_modules/.bin");
const env = { ...process.env, PATH: `${bin}${delimiter}${process.env.PATH ?? ""}` };
const scratch = mkdtempSync(join(tmpdir(), "quolite-check-"));

interface Tally {
  readonly passed: number;
  readonly failed: number;
  /** The failed tests with their messages, for the end of the output. */
  readonly reasons?: readonly string[];
}

/** Steps that run side by side keep their output until they end. */
type Output = "shown at once" | "kept";

interface Step {
  readonly name: string;
  run(output: Output): Promise<Tally>;
}

/** Runs a program. Returns whether it succeeded. */
function run(output: Output, command: string, ...args: string[]): Promise<boolean> {
  return new Promise((resolve) => {
    const stdio = output === "kept" ? "pipe" : "inherit";
    const child = spawn(command, args, { cwd: root, env, stdio: ["ignore", stdio, stdio] });
    const kept: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr]) stream?.on("data", (bytes: Buffer) => kept.push(bytes));
    child.on("error", (error) => {
      console.log(error.message);
      resolve(false);
    });
    child.on("close", (code) => {
      console.log(Buffer.concat(kept).toString());
      resolve(code === 0);
    });
  });
}

/** Makes a step that counts only if it fails. */
const holds = (name: string, command: string, ...args: string[]): Step => ({
  name,
  run: async (output) => ({ passed: 0, failed: (await run(output, command, ...args)) ? 0 : 1 }),
});

/** Makes a step that counts its tests by vitest's report. A crash before the report is a failure. */
const tests = (name: string, command: string, ...args: string[]): Step => ({
  name,
  async run(output) {
    const file = join(scratch, `${name.replaceAll(" ", "-")}.json`);
    const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${file}`];
    const ok = await run(output, command, ...args, ...reporters);
    const tally = existsSync(file) ? readTally(readFileSync(file, "utf8")) : null;
    if (tally === null) return { passed: 0, failed: 1 };
    return ok || tally.failed > 0 ? tally : { ...tally, failed: 1 };
  },
});

/** The used part of vitest's JSON report. */
const Report = z.object({
  numPassedTests: z.number(),
  numFailedTests: z.number(),
  testResults: z.array(
    z.object({
      name: z.string(),
      status: z.string(),
      message: z.string().optional(),
      assertionResults: z.array(
        z.object({ status: z.string(), fullName: z.string(), failureMessages: z.array(z.string()).nullish() }),
      ),
    }),
  ),
});

function readTally(json: string): Tally | null {
  const { success, data } = Report.safeParse(JSON.parse(json));
  if (!success) return null;
  const reasons = data.testResults.flatMap(({ name, status, message, assertionResults }) => {
    const file = relative(root, name);
    const failures = assertionResults.filter((test) => test.status === "failed");
    // A file that could not be loaded, or whose hook failed, has a message of its own.
    if (failures.length === 0) return status === "failed" ? [`${file}\n${shortened(message ?? "")}`] : [];
    return failures.map(
      (test) => `${file} > ${test.fullName}\n${(test.failureMessages ?? []).map(shortened).join("\n")}`,
    );
  });
  return { passed: data.numPassedTests, failed: data.numFailedTests, reasons };
}

/** Returns the message and this project's part of the stack. */
const shortened = (message: string): string =>
  message
    .split("\n")
    .filter((line) => !/^ +at .*node_modules/.test(line))
    .join("\n")
    .slice(0, 15_000);

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    "nemesis-minutes": { type: "string", default: "0.5" },
    "await-input": { type: "boolean" },
  },
});
const input = values["await-input"] === true ? text(process.stdin) : Promise.resolve("");
const installed: Step = {
  name: "tools",
  async run() {
    console.log(await input);
    return { passed: 0, failed: 0 };
  },
};
const vitest = "node_modules/vitest/vitest.mjs";
/**
 * Tests of single parts that also run on the other runtimes. Raft and the formats of the data folder use no runtime, and are left to
 * Node. The slow tests start the runtimes themselves.
 */
const partsOnBun = [
  ...[vitest, "run", "--project", "quick", "test/core/", "--exclude", "test/core/consensus/**"],
  ...["--exclude", "test/core/storage/{archive,files,inspection,log,pages,rows}/**"],
];
/** Deno runs JavaScript and WASM with Node's engine. So it needs no tests of SQLite and of the storage, which use nothing else. */
const partsOnDeno = [
  ...[...partsOnBun, "--exclude", "test/core/sql/sqlite/**"],
  ...["--exclude", "test/core/storage/{background,programs,reader,work,writer}/**"],
];
/** The tests with fake-gcs-server, which other runs skip until it is built. */
const withGcs = [
  ...["QUOLITE_BUILD_GCS=1", "node", vitest, "run", "--project", "slow", "object-stores", "auto-backup"],
  // One file builds the server, and the other finds it.
  ...["--no-file-parallelism", "--testNamePattern", "object stores|Google Cloud Storage"],
];
/**
 * The lanes of a phase run beside each other, the steps of a lane one after another. A phase begins when the one before it has
 * ended.
 */
const phases: readonly (readonly (readonly Step[])[])[] = [
  [
    [
      holds("types", "node", "scripts/check/types.ts"),
      holds("rooms", "node", "scripts/check/rooms.ts"),
      holds("tidy", "node", "scripts/check/tidy.ts"),
      holds("flags", "node", "scripts/build/flags-table.ts", "--check"),
    ],
    [
      // Before the builds, since it reads the folder in which they work.
      holds("lint", "biome", "check", "--error-on-warnings", "."),
      holds("build", "node", "scripts/build/build.ts"),
      holds("compile", "node", "scripts/build/compile.ts"),
      holds("compile for deno", "node", "scripts/build/compile-deno.ts"),
    ],
  ],
  [[installed, tests("tests", "node", vitest, "run", "--mode", "short")]],
  [
    drawn(
      [
        [tests("tests on bun", "bun", "--bun", ...partsOnBun)],
        [tests("tests on deno", "deno", "run", "--allow-all", ...partsOnDeno)],
        [holds("smoke on arm64", "node", "scripts/check/smoke-arm64.ts"), tests("tests with gcs", "env", ...withGcs)],
      ],
      "/test/core",
    ).flat(),
    [
      holds(
        "nemesis",
        "node",
        "scripts/stress/nemesis.ts",
        "--runtime",
        "mixed",
        "--minutes",
        values["nemesis-minutes"],
      ),
      holds("128 MB of memory", "node", "scripts/stress/small-machine.ts", "--seconds", "1"),
      holds("greedy clients", "node", "scripts/stress/greedy-clients.ts", "--only", "bodies,queued"),
      ...["node", "bun", "deno", "compiled"].map((runtime) =>
        holds(`smoke on ${runtime}`, "node", "scripts/check/smoke.ts", "--runtime", runtime),
      ),
    ],
  ],
];

const only = values.only?.split(",");
let passed = 0;
let failed = 0;
const failures: string[] = [];
const reasons: string[] = [];

async function perform(step: Step, output: Output): Promise<void> {
  if (only !== undefined && !only.includes(step.name)) return;
  const startedMs = performance.now();
  console.log(`\n== ${step.name}`);
  const tally = await step.run(output);
  passed += tally.passed;
  failed += tally.failed;
  if (tally.failed > 0) failures.push(step.name);
  reasons.push(...(tally.reasons ?? []).map((reason) => `${step.name}: ${reason}`));
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  console.log(`== ${step.name}: ${tally.failed > 0 ? "FAILED" : "ok"} in ${seconds} s`);
}

try {
  for (const lanes of phases) {
    const output = lanes.length > 1 ? "kept" : "shown at once";
    const runLane = async (lane: readonly Step[]): Promise<void> => {
      for (const step of lane) await perform(step, output);
    };
    await Promise.all(lanes.map(runLane));
  }
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
for (const reason of reasons) console.log(`\n${reason}`);
if (failures.length > 0) console.log(`\nfailed with QUOLITE_DRAW=${draw}: ${failures.join(", ")}`);
console.log(`\n${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;

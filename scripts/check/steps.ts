/** The steps that all tiers of checks are made of, and the summary of their results. */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, relative } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { z } from "zod";

export const root: string = join(import.meta.dirname, "../..");

export const Result = z.object({
  /** Numbers of tests. A step without tests counts as one failure if it fails. */
  passed: z.number(),
  failed: z.number(),
  skipped: z.number(),
  /** The failed tests or programs, with their messages. */
  failures: z.array(z.object({ file: z.string().optional(), message: z.string() })),
});
export type Result = z.infer<typeof Result>;

/** Steps that run side by side buffer their output, so that it is not interleaved. */
export type Output = "live" | "buffered";

export interface Step {
  readonly name: string;
  run(output: Output): Promise<Result>;
}

/** The exit code of a script that this machine can't run, as in Automake and Meson. */
export const skippedCode = 77;

/** Ends a script that can't run on this machine, so that its step counts as skipped. */
export function skip(reason: string): never {
  console.log(reason);
  process.exit(skippedCode);
}

/** Runs a program from the repository's root. Returns its exit code, if it has one, and the end of its output. */
function run(
  output: Output,
  [program = "", ...args]: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): Promise<[number | null, string]> {
  const env = {
    ...process.env,
    ...variables,
    PATH: `${join(root, "node_modules/.bin")}${delimiter}${process.env.PATH ?? ""}`,
  };
  return new Promise((resolve) => {
    const child = spawn(program, args, { cwd: root, env, stdio: ["ignore", "pipe", "pipe"] });
    const chunks: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (bytes: Buffer) => {
        chunks.push(bytes);
        if (output === "live") process.stdout.write(bytes);
      });
    child.on("error", (error) => resolve([null, error.message]));
    child.on("close", (code) => {
      const text = Buffer.concat(chunks).toString();
      if (output === "buffered") console.log(text);
      resolve([code, stripVTControlCharacters(text.slice(-4_000))]);
    });
  });
}

const nothing: Result = { passed: 0, failed: 0, skipped: 0, failures: [] };
const withFailure = (message: string, { failed, failures, ...counts } = nothing): Result => ({
  ...counts,
  failed: failed + 1,
  failures: [...failures, { message }],
});
const isSkipped = ({ passed, failed, skipped }: Result): boolean => passed + failed === 0 && skipped > 0;

/** Returns a step that passes if a program exits with 0. */
export const command = (name: string, ...words: string[]): Step => ({
  name,
  async run(output) {
    const [code, end] = await run(output, words);
    if (code === skippedCode) return { ...nothing, skipped: 1 };
    return code === 0 ? nothing : withFailure(end);
  },
});

export const script = (name: string, path: string, ...args: string[]): Step =>
  command(name, "node", `scripts/${path}.ts`, ...args);

/** Returns a step for a command whose last line is a summary, as that of `summarize`. */
export const summarized = (name: string, ...words: string[]): Step => ({
  name,
  async run(output) {
    const [code, end] = await run(output, words);
    const [, passed = 0, failed = 0, skipped = 0] =
      /(\d+) passed, (\d+) failed, (\d+) skipped\s*$/.exec(end)?.map(Number) ?? [];
    if (code === 0) return { ...nothing, passed, skipped };
    return { passed, failed: Math.max(1, failed), skipped, failures: [{ message: end }] };
  },
});

export const vitest: readonly string[] = ["node_modules/vitest/vitest.mjs", "run"];

interface TestOptions {
  /** Counts a skipped test as a failed one. */
  readonly forbidsSkips?: boolean;
}

/** Returns a step that counts its tests by vitest's report. A crash before the report is a failure. */
export const tests = (name: string, words: readonly string[], options: TestOptions = {}): Step => ({
  name,
  async run(output) {
    const dir = mkdtempSync(join(tmpdir(), "quolite-check-"));
    const file = join(dir, "report.json");
    const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${file}`];
    const costsFile = join(dir, "costs.tsv");
    const [code, end] = await run(output, [...words, ...reporters], { QUOLITE_COSTS_FILE: costsFile });
    if (existsSync(costsFile)) reportCosts(name, costsFile);
    const report = existsSync(file) ? readReport(readFileSync(file, "utf8"), options) : null;
    rmSync(dir, { recursive: true });
    if (report === null) return withFailure(`vitest has written no report\n${end}`);
    // The report lacks errors outside of tests, such as unhandled rejections.
    const hasOtherFailure = report.failed === 0 || /^ *Errors +\d+ error/m.test(end);
    return code !== 0 && hasOtherFailure ? withFailure(end, report) : report;
  },
});

/** The part of vitest's JSON report that is used. */
const Report = z.object({
  testResults: z.array(
    z.object({
      name: z.string(),
      status: z.string(),
      message: z.string().optional(),
      assertionResults: z.array(
        z.object({
          status: z.string(),
          fullName: z.string(),
          failureMessages: z.array(z.string()).nullish(),
        }),
      ),
    }),
  ),
});

/** Sorts the lines that `test/support/file-cost.ts` has written, keeps them in `reports/costs`, and prints the first ones. */
function reportCosts(step: string, costsFile: string): void {
  const lines = readFileSync(costsFile, "utf8").trim().split("\n");
  lines.sort((one, other) => Number.parseFloat(other) - Number.parseFloat(one));
  lines.unshift("CPU s\twall s\tnodes\tfile");
  const dir = join(root, "reports/costs");
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, `${step.replaceAll(/\W+/g, "-")}.tsv`), `${lines.join("\n")}\n`);
  console.log(lines.slice(0, 21).join("\n"));
}

const forbiddenSkip = "expected the test to run, but it was skipped; install what it needs in .ci/run";

function readReport(json: string, { forbidsSkips = false }: TestOptions): Result {
  const report = Report.parse(JSON.parse(json));
  const result: Result = { ...nothing, failures: [] };
  for (const { name, status, message = "", assertionResults } of report.testResults) {
    const file = relative(root, name);
    // A file that could not be loaded, or whose hook failed, has a message of its own.
    if (status === "failed" && !assertionResults.some((test) => test.status === "failed"))
      result.failures.push({ file, message: shortened(message) });
    for (const test of assertionResults) {
      if (test.status === "passed") result.passed++;
      else if (test.status !== "failed" && !forbidsSkips) result.skipped++;
      else {
        const reasons = test.status === "failed" ? (test.failureMessages ?? []).map(shortened) : [forbiddenSkip];
        result.failed++;
        result.failures.push({ file, message: [test.fullName, ...reasons].join("\n") });
      }
    }
  }
  return result;
}

/** Returns the message and this project's part of the stack. */
const shortened = (message: string): string =>
  message
    .split("\n")
    .filter((line) => !/^ +at .*node_modules/.test(line))
    .join("\n")
    .slice(0, 15_000);

/** Checks that read the source. */
export const sourceChecks: readonly Step[] = [
  script("types", "check/types"),
  script("modules", "check/modules"),
  script("tidy", "check/tidy"),
  script("flags", "build/flags-table", "--check"),
];

export const lint: Step = command("lint", "biome", "check", "--error-on-warnings", ".");

/** The package and the executable, which later steps run. */
export const builds: readonly Step[] = [script("build", "build/build"), script("compile", "build/compile")];

/** Builds whose output no later step needs. */
export const buildChecks: readonly Step[] = [script("licenses", "build/license-text", "--check")];

export const smokeTests: readonly Step[] = ["node", "bun", "deno", "compiled"].map((runtime) =>
  script(`smoke on ${runtime}`, "check/smoke", "--runtime", runtime),
);

/** Returns the steps that `--only` names, or all of them. Throws if it names a step that does not exist. */
export function chosenNames(steps: readonly Pick<Step, "name">[], only: string | undefined): ReadonlySet<string> {
  const names = steps.map(({ name }) => name);
  const unknown = only?.split(",").find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`there is no step "${unknown}"; the steps are: ${names.join(", ")}`);
  return new Set(only?.split(",") ?? names);
}

/** Returns the steps of a shard such as "2/4". */
export function shardOf(steps: readonly Step[], part: string): readonly Step[] {
  const [shard = 0, shards = 0] = /^\d+\/\d+$/.test(part) ? part.split("/").map(Number) : [];
  if (shard < 1 || shard > shards) throw new Error(`--shard: expected a part such as 2/4, found "${part}"`);
  return steps.filter((_, place) => place % shards === shard - 1);
}

export async function perform(step: Step, output: Output): Promise<Result> {
  const startedMs = performance.now();
  console.log(`\n== ${step.name}`);
  const result = await step.run(output);
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  const verdict = result.failed > 0 ? "FAILED" : isSkipped(result) ? "SKIPPED" : "ok";
  console.log(`== ${step.name}: ${verdict} in ${seconds} s`);
  return result;
}

/** The lanes of a phase run side by side, and the steps of a lane one after another. Only the first lane prints as it runs. */
export type Phases = readonly (readonly (readonly Step[])[])[];

export async function performPhases(
  phases: Phases,
  isChosen: (step: Step) => boolean,
): Promise<ReadonlyMap<string, Result>> {
  const results = new Map<string, Result>();
  const runLane = async (lane: readonly Step[], index: number): Promise<void> => {
    for (const step of lane) results.set(step.name, await perform(step, index === 0 ? "live" : "buffered"));
  };
  for (const lanes of phases)
    await Promise.all(
      lanes
        .map((lane) => lane.filter(isChosen))
        .filter((lane) => lane.length > 0)
        .map(runLane),
    );
  return results;
}

/** Sets the exit code, and repeats all failures, because a long output is often cut off at its beginning. */
export function summarize(results: ReadonlyMap<string, Result>): void {
  for (const [name, { failures }] of results)
    for (const { file = "", message } of failures) console.log(`\n${name}: ${file}\n${message}`);
  const total = (count: "passed" | "failed" | "skipped"): number =>
    [...results.values()].reduce((sum, one) => sum + one[count], 0);
  const failedSteps = [...results].filter(([, { failed }]) => failed > 0).map(([name]) => name);
  const skippedSteps = [...results].filter(([, result]) => isSkipped(result)).map(([name]) => name);
  if (skippedSteps.length > 0) console.log(`\nskipped steps: ${skippedSteps.join(", ")}`);
  if (failedSteps.length > 0) console.log(`\nfailed steps: ${failedSteps.join(", ")}`);
  console.log(`\n${total("passed")} passed, ${total("failed")} failed, ${total("skipped")} skipped`);
  process.exitCode = total("failed") === 0 ? 0 : 1;
}

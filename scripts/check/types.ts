/**
 * Type-checks each part of the source with only the platform types that it may use. The modules of `src/core/tsconfig.plain.json`
 * see plain ECMAScript, the rest of the core the web's types, each runtime its own, and the console a browser's.
 * `node scripts/check/types.ts`
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");
const projects = [
  "src/core/tsconfig.plain.json",
  ...["core", "runtime", "runtime/bun", "runtime/deno", "console"].map((name) => `src/${name}/tsconfig.json`),
  "tsconfig.json",
];
/** Results of the last check, so that the next one reads only what has changed. */
const cache = join(root, "node_modules/.cache/types");
/** The compiler is written in Go. Fewer collections of its garbage save a third of its time. */
const env = { GOGC: "400", ...process.env };
let failures = 0;
for (const project of projects) {
  // Several checkers would each repeat the work on common types.
  const args = ["--project", project, "--checkers", "1", "--incremental", "--tsBuildInfoFile", join(cache, project)];
  const run = spawnSync(join(root, "node_modules/.bin/tsc"), args, { cwd: root, env, encoding: "utf8" });
  if (run.status !== 0) failures++;
  process.stdout.write(`${project}: ${run.status === 0 ? "ok" : "failed"}\n${run.stdout ?? ""}`);
}
process.exitCode = failures === 0 ? 0 : 1;

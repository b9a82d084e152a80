/** Describes what published figures depend on. */
import { execFileSync, spawnSync } from "node:child_process";
import { statfsSync } from "node:fs";
import { availableParallelism, cpus, totalmem } from "node:os";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** Returns a program's version, runtime and SQLite version. */
export function versionOf(program: string): string {
  const { stdout, stderr, status, error } = spawnSync(program, ["-version"], { encoding: "utf8" });
  if (status !== 0) throw new Error(`${program} -version failed: ${error?.message ?? stderr}`);
  return `\`${`${stdout}${stderr}`.replace(/\(.*/s, "").trim()}\``;
}

/** `dir` is the directory of the nodes' data. */
export function commitAndMachine(dir: string): readonly string[] {
  const git = (...args: string[]): string => execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim();
  const changes = git("status", "--porcelain", "src", "scripts") === "" ? "" : " with uncommitted changes";
  const tmpfs = 0x01021994;
  return [
    `Commit: \`${git("rev-parse", "--short=8", "HEAD")}\`${changes}, measured on ${new Date().toISOString().slice(0, 10)}`,
    `Machine: ${availableParallelism()} cores (${cpus()[0]?.model}), ${Math.round(totalmem() / 2 ** 30)} GiB, ${process.platform}, ` +
      `data ${statfsSync(dir).type === tmpfs ? "in memory" : "on one disk"}`,
  ];
}

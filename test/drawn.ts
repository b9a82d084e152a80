/** Slow tests run some of their variants, which the commit decides. With `QUOLITE_DRAW=all` they run all, as before a release. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";

/** A commit, `all`, or any other text. */
export const draw: string =
  process.env.QUOLITE_DRAW ??
  (spawnSync("git", ["rev-parse", "HEAD"], { cwd: import.meta.dirname, encoding: "utf8" }).stdout?.trim() ||
    "no commit");

/** Whether all variants run. */
export const isRelease: boolean = draw === "all";

const numberFor = (file: string): number =>
  createHash("sha256")
    .update(`${draw} ${file.slice(file.lastIndexOf("/test/"))}`)
    .digest()
    .readUInt16BE();

/** Draws so far by test file. One process runs many files. */
const draws = new Map<string, number>();

/** Returns `count` of the variants. Successive draws of a test file go round, so that a file with several meets different ones. */
export function drawn<T>(variants: readonly T[], file: string, count = 1): readonly T[] {
  if (isRelease) return variants;
  const earlier = draws.get(file) ?? 0;
  draws.set(file, earlier + 1);
  const first = numberFor(file) + count * earlier;
  return variants.filter((_, place) => (first + place) % variants.length < count);
}

/** Returns the runtimes for a test of the file at `import.meta.url`. */
export const drawnRuntimes = (file: string): readonly ("node" | "bun" | "deno")[] =>
  drawn(["node", "bun", "deno"], file);

/** Returns how a search of the file at `import.meta.url` goes through its cases: from `first` on, one of `step`. */
export function drawnSteps(stepMax: number, file: string): { readonly first: number; readonly step: number } {
  const firsts = drawn([...Array(stepMax).keys()], file);
  return { first: firsts[0] ?? 0, step: stepMax / firsts.length };
}

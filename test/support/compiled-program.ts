import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { commandFor } from "./server-process.ts";

const root = join(import.meta.dirname, "../..");

/** The executable that `npm run compile` builds. */
export const compiledProgram = join(root, "dist/quolite");

/** Returns whether a built file exists, and is newer than the source and the scripts that build it. */
export function isFresh(built: string): boolean {
  const sources = ["src", "scripts"].flatMap((dir) =>
    readdirSync(join(root, dir), { recursive: true, encoding: "utf8" }).map((path) => join(dir, path)),
  );
  const newestMs = Math.max(...[...sources, "package.json"].map((path) => statSync(join(root, path)).mtimeMs));
  return existsSync(built) && statSync(built).mtimeMs > newestMs;
}

/** Builds the executable if it is missing or older than the source. */
export function compileIfOld(): void {
  if (isFresh(compiledProgram)) return;
  const [program = "", ...args] = commandFor("node", "scripts/build/compile.ts");
  const { status, stderr } = spawnSync(program, args, { encoding: "utf8" });
  if (status !== 0) throw new Error(`scripts/build/compile.ts ended with ${status}: ${stderr}`);
}

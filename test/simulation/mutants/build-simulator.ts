import { randomUUID } from "node:crypto";
import { readFileSync, renameSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { build } from "esbuild";
import type { Mutant } from "./mutant.ts";

const root = join(import.meta.dirname, "../../..");

/** Returns the source with the bug. Throws unless the place occurs exactly once. */
export function mutated(
  { name, file, from, to }: Pick<Mutant, "name" | "file" | "from" | "to">,
  source: string,
): string {
  const [before, after, ...more] = source.split(from);
  if (before === undefined || after === undefined || more.length > 0)
    throw new Error(`mutant ${name}: what it changes is not exactly once in ${file}`);
  return before + to + after;
}

export const sourceOf = (file: string): string => readFileSync(join(root, file), "utf8");

const programs = {
  "Raft alone": "test/simulation/mutants/raft-alone.ts",
  "nodes alone": "test/simulation/mutants/nodes-alone.ts",
};

/** Bundles the simulator with one bug or none, or another program that uses it. Returns the program's path below `dist/`. */
export async function buildSimulator(mutant: Mutant | null, other?: string): Promise<string> {
  const outfile = join(root, "dist/sim", `${mutant?.name ?? basename(other ?? "simulator", ".ts")}.mjs`);
  const where = mutant?.where;
  const program = typeof where === "string" ? programs[where] : (other ?? "test/simulation/sim-program.ts");
  let isApplied = mutant === null;
  // Several test files build the same program while others start it, so it is replaced atomically.
  const draft = `${outfile}.${randomUUID()}`;
  await build({
    entryPoints: [join(root, program)],
    outfile: draft,
    bundle: true,
    platform: "node",
    format: "esm",
    target: "es2024",
    packages: "external",
    logLevel: "error",
    plugins: [
      {
        name: "mutant",
        setup(building) {
          building.onLoad({ filter: /\/src\/core\/.*\.ts$/ }, ({ path }) => {
            if (mutant === null || relative(root, path).replaceAll("\\", "/") !== mutant.file) return null;
            isApplied = true;
            return { contents: mutated(mutant, readFileSync(path, "utf8")), loader: "ts" };
          });
        },
      },
    ],
  });
  renameSync(draft, outfile);
  if (!isApplied) throw new Error(`mutant ${mutant?.name}: ${mutant?.file} is no part of the simulator`);
  return outfile;
}

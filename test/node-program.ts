import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { build } from "esbuild";
import { buildPackage } from "../scripts/build.ts";
import { compiledProgram, compileIfOld } from "./process/compiled-program.ts";

/** Bundles the program for Deno. Returns its path. */
async function bundleForDeno(folder: string): Promise<string> {
  await build({
    entryPoints: ["main", "worker", "serving"].map((name) => `src/runtime/deno/${name}.ts`),
    outdir: join(folder, "deno"),
    bundle: true,
    splitting: true,
    platform: "node",
    format: "esm",
    target: "es2024",
    mainFields: ["module", "main"],
    // Native code that ssh2 does without.
    external: ["cpu-features"],
    banner: { js: `import { createRequire } from "node:module"; const require = createRequire(import.meta.url);` },
    logLevel: "warning",
  });
  copyFileSync("node_modules/@sqlite.org/sqlite-wasm/dist/sqlite3.wasm", join(folder, "quolite.wasm"));
  return join(folder, "deno/main.js");
}

/**
 * Builds the program of a node once for all slow tests: the npm package for Node, the executable for Bun, and a bundle for Deno.
 * They start with half the processor time of the source or less. Compiled code that Node keeps for later starts saves another
 * sixth.
 */
export async function setup(): Promise<() => void> {
  // Two groups of tests need it.
  if (process.env.QUOLITE_NODE_PROGRAM !== undefined) return () => undefined;
  const folder = mkdtempSync(join(tmpdir(), "quolite-program-"));
  // Tests also pack this folder, so nothing else may be in it.
  const packageFolder = join(folder, "package");
  await buildPackage(packageFolder);
  process.env.QUOLITE_NODE_PROGRAM = join(packageFolder, "main.js");
  process.env.NODE_COMPILE_CACHE = join(folder, "compiled");
  compileIfOld();
  process.env.QUOLITE_BUN_PROGRAM = compiledProgram;
  process.env.QUOLITE_DENO_PROGRAM = await bundleForDeno(folder);
  return () => rmSync(folder, { recursive: true, force: true });
}

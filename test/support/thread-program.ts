import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { build } from "esbuild";
import type { TestProject } from "vitest/node";
import { nodeBundleOptions } from "./program-bundle.ts";

const root = join(import.meta.dirname, "../..");
/** The path is always the same, because Node's compile cache is keyed by it. */
const program = join(root, "dist/test/worker.mjs");

async function bundleThreadProgram(): Promise<void> {
  const entryPoints = [join(root, "src/runtime/node/worker.ts")];
  const { outputFiles } = await build({ ...nodeBundleOptions, entryPoints, write: false });
  mkdirSync(dirname(program), { recursive: true });
  // The threads of another test run may read it meanwhile.
  writeFileSync(`${program}.${process.pid}`, outputFiles.map(({ text }) => text).join(""));
  renameSync(`${program}.${process.pid}`, program);
}

/**
 * Bundles the program of the worker threads for the quick tests' embedded nodes. From source, each thread would resolve and link
 * hundreds of modules, which takes several times as long as most of these tests.
 */
export async function setup(project: TestProject): Promise<void> {
  await bundleThreadProgram();
  project.onTestsRerun(bundleThreadProgram);
  process.env.QUOLITE_THREAD_PROGRAM = program;
}

import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { build, type Plugin } from "esbuild";
import { runProgram } from "../sim-process.ts";

export interface CrashJob {
  readonly procedures: readonly string[];
  readonly task:
    | { readonly type: "crash"; readonly first: number; readonly stride: number }
    /** Saves or opens the files of `marked-disks.ts`. */
    | { readonly type: "save" | "open"; readonly dir: string };
  readonly seed: number;
  readonly showsTrace: boolean;
}

/** A violated property. */
export interface Finding {
  readonly property: string;
  readonly message: string;
}

/** The result of one trial. */
export interface CrashRow {
  readonly procedure: string;
  readonly point: string;
  /** The interrupted file operation. Null if there was no crash. */
  readonly operation: string | null;
  readonly violations: readonly Finding[];
}

const here = import.meta.dirname;
const root = join(here, "../../..");

/** Takes everything outside this directory from the checkout, including the harness, which must fit that checkout's ports. */
const importsFrom = (checkout: string): Plugin => ({
  name: "checkout",
  setup(building) {
    building.onResolve({ filter: /^\.\.\// }, ({ path, resolveDir }) =>
      resolveDir === here ? { path: join(checkout, relative(root, resolve(here, path))) } : null,
    );
  },
});

/** Runs a job in another process, on the source of `checkout`, which it doesn't change. */
export async function runCrashJob(job: CrashJob, checkout = root): Promise<readonly CrashRow[]> {
  const dir = mkdtempSync(join(tmpdir(), "quolite-crash-points-"));
  const outfile = join(dir, "program.mjs");
  const rows: CrashRow[] = [];
  try {
    symlinkSync(join(checkout, "node_modules"), join(dir, "node_modules"), "junction");
    await build({
      entryPoints: [join(here, "program.ts")],
      outfile,
      bundle: true,
      platform: "node",
      format: "esm",
      packages: "external",
      logLevel: "error",
      plugins: [importsFrom(checkout)],
    });
    await runProgram<CrashRow>([outfile, JSON.stringify(job)], (row) => {
      rows.push(row);
      return "go on";
    });
    return rows;
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Returns a line for each violation. */
export const findingsOf = (rows: readonly CrashRow[]): readonly string[] =>
  rows.flatMap(({ procedure, point, operation, violations }) =>
    violations.map(({ property, message }) => `${procedure}, ${point} (${operation}): ${property}: ${message}`),
  );

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type BuildOptions, build } from "esbuild";
import { nativeAddOns } from "../../scripts/build/native-add-ons.ts";
import { eagerGrpc } from "../../scripts/build/otlp-exporter.ts";
import { sqliteWasm } from "../../scripts/build/sqlite-wasm.ts";

const root = join(import.meta.dirname, "../..");
const wasm = "node_modules/@sqlite.org/sqlite-wasm/dist/sqlite3.wasm";

export const nodeBundleOptions = {
  bundle: true,
  platform: "node",
  format: "esm",
  target: "es2024",
  mainFields: ["module", "main"],
  banner: { js: `import { createRequire } from "node:module"; const require = createRequire(import.meta.url);` },
  plugins: [eagerGrpc],
  logLevel: "warning",
} satisfies BuildOptions;

/** Bundles a checkout's program for a runtime into a directory. Returns its path. It starts in a fraction of the source's time. */
export async function bundleProgram(checkout: string, runtime: "node" | "deno", dir: string): Promise<string> {
  const entries = ["main", "worker", "serving"].map((name) => join(checkout, `src/runtime/${runtime}/${name}.ts`));
  // The package has the files for Deno in a directory of their own.
  const outdir = runtime === "node" ? dir : join(dir, runtime);
  await build({
    ...nodeBundleOptions,
    entryPoints: entries.filter((path) => existsSync(path)),
    outdir,
    splitting: true,
    // The console may not have been built.
    external: [...nativeAddOns, ...(existsSync(join(checkout, "dist/console")) ? [] : ["*/dist/console/files.js"])],
  });
  // The package of this checkout has SQLite with the watchdog's checks, which earlier releases don't know.
  writeFileSync(join(dir, "quolite.wasm"), checkout === root ? sqliteWasm() : readFileSync(join(checkout, wasm)));
  return join(outdir, "main.js");
}

/**
 * Files of the published package within its own code, which bundlers can follow. `scripts/build/package-bundle.ts` writes this module
 * of the package. A checkout has the files themselves.
 */
const missing = (): never => {
  throw new Error("only the published package has packed files");
};

/** Compiles SQLite. */
export const compileWasm: () => Promise<unknown> = missing;

/** Returns the program of a thread for each runtime. */
export const workerScripts: () => Readonly<Record<"node" | "bun" | "deno", string>> = missing;

/**
 * The files of the published package, embedded as code so that bundlers can follow them. `scripts/build/package-bundle.ts` generates
 * the real module. A checkout uses the files themselves.
 */
const missing = (): never => {
  throw new Error("only the published package has packed files");
};

export const compileWasm: () => Promise<unknown> = missing;

/** Returns the source of the worker for each runtime. */
export const workerScripts: () => Readonly<Record<"node" | "bun" | "deno", string>> = missing;

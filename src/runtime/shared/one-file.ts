import type { RuntimePorts } from "../../core/ports/mod.ts";
import { createWorkers, type StartThread } from "./threads.ts";

/**
 * Returns the ports for a user's program that contains the published package in one file. Threads and SQLite's WASM come from
 * within the code then.
 */
export async function portsInOneFile(
  ports: RuntimePorts,
  runtime: "node" | "bun" | "deno",
  threadsOf: (program: string) => StartThread,
): Promise<RuntimePorts> {
  const { compileWasm, workerScripts } = await import("./packed-files.ts");
  const wasm = compileWasm();
  return {
    ...ports,
    process: { ...ports.process, loadWasm: () => wasm },
    workers: createWorkers(threadsOf(workerScripts()[runtime])),
  };
}

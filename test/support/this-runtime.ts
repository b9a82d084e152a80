/** The adapters of the runtime that runs the tests. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { pathToFileURL } from "node:url";
import { createOpen, type Open } from "../../src/core/library/mod.ts";
import type { RuntimePorts } from "../../src/core/ports/mod.ts";
import { createWorkers } from "../../src/runtime/shared/mod.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const load = (name: string) => import(`../../src/runtime/${runtime}/${name}.ts`);

export const ports: RuntimePorts = (await load("ports")).ports;

/** Returns Node's ports, with threads that run the bundle of `test/support/thread-program.ts`. */
async function portsWithBundle(program: string): Promise<RuntimePorts> {
  const { threadsOf } = await load("workers");
  const serving = new URL("../../src/runtime/node/serving.ts", import.meta.url);
  const workers = createWorkers(threadsOf(pathToFileURL(program)), threadsOf(serving));
  return { ...ports, workers };
}

const program = runtime === "node" ? process.env.QUOLITE_THREAD_PROGRAM : undefined;

/** Returns the ports whose threads start fastest. */
export const usualPorts = async (): Promise<RuntimePorts> => (program === undefined ? ports : portsWithBundle(program));

/** Returns an `open` in which `change` has replaced some of the ports. */
export async function openWith(change: (usual: RuntimePorts) => Partial<RuntimePorts>): Promise<Open> {
  const usual = await usualPorts();
  return createOpen({ ...usual, ...change(usual) }, { tmpdir, mkdtempSync, rmSync }, (url, options) =>
    fetch(url, options),
  );
}

export const open: Open = program === undefined ? (await load("library")).open : await openWith(() => ({}));

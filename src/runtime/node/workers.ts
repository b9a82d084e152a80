import process from "node:process";
import { isError, planMemory } from "../../core/base/mod.ts";
import type { WorkerMain } from "../../core/ports/mod.ts";
import { Inbox, memoryLimitBytes, type StartThread } from "../shared/mod.ts";

/** Without this limit, V8 keeps up to 48 MB of garbage in each thread. */
const smallLimits = { maxYoungGenerationSizeMb: 4 };

/** Under `node --watch`, threads post the names of their modules among our messages. */
const isWatched = process.env.WATCH_REPORT_DEPENDENCIES !== undefined;
const isWatchReport = (message: unknown): boolean =>
  message instanceof Object && ("watch:import" in message || "watch:require" in message);

/** File threads that are still running after `terminate`. Other threads only compute, so they end soon. */
const hung = new Set<object>();

/**
 * Node's `process.exit` waits for a thread that is blocked on a disk, so a signal ends the process then. Linux ignores such signals
 * in a container's first process. Contract: "a hung file operation doesn't keep the process from exiting".
 */
export function exit(code: number): never {
  if (hung.size > 0) {
    const signal = code === 0 ? "SIGTERM" : "SIGKILL";
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }
  process.exit(code);
}

/**
 * Returns a module that only imports another. Threads inherit Node's flags, and under `--input-type` Node refuses a file as their entry
 * point. Passing `execArgv` without that flag would fail on V8's flags, and miss `NODE_OPTIONS`.
 */
const importerOf = (url: URL): URL =>
  new URL(`data:text/javascript,${encodeURIComponent(`import ${JSON.stringify(url)}`)}`);

/** Returns a function that starts threads from the URL of a module, or from a script, which `--input-type` may turn into a module. */
export function threadsOf(source: URL | string): StartThread {
  const entry = typeof source === "string" ? source : importerOf(source);
  // Found when the first thread starts, because it takes several file reads.
  let isV8Lean: boolean | undefined;
  return (events) => {
    const { Worker } = process.getBuiltinModule("node:worker_threads");
    isV8Lean ??= planMemory(memoryLimitBytes()).isV8Lean;
    const worker = new Worker(entry, {
      eval: typeof source === "string",
      ...(isV8Lean && { resourceLimits: smallLimits }),
    });
    let mayHang = false;
    worker.on("message", isWatched ? (message) => isWatchReport(message) || events.message(message) : events.message);
    worker.on("error", (error) => events.error(isError(error) ? (error.stack ?? error.message) : String(error)));
    worker.on("exit", () => {
      hung.delete(worker);
      mayHang = false;
      events.ended();
    });
    return {
      post(message, transfer) {
        if (message instanceof Object && "role" in message && message.role === "files") mayHang = true;
        worker.postMessage(message, transfer);
      },
      terminate() {
        if (mayHang) hung.add(worker);
        void worker.terminate();
      },
    };
  };
}

/** Runs a worker inside a thread that `threadsOf` started. */
export function runInScope(worker: WorkerMain): void {
  const port = process.getBuiltinModule("node:worker_threads").parentPort;
  if (port === null) throw new Error("not in a worker");
  const inbox = new Inbox(worker, (message, transfer = []) => port.postMessage(message, [...transfer]));
  port.on("message", (message) => inbox.deliver(message));
}

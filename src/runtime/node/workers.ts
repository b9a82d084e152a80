import { extname } from "node:path";
import process from "node:process";
import { createWorkers, type StartThread } from "../shared/mod.ts";

/** V8 keeps up to 48 MB of garbage in each thread otherwise. */
const smallLimits = { maxYoungGenerationSizeMb: 4 };
const isSmall = process.constrainedMemory() < 512 * 1024 * 1024;

/** Under `node --watch`, Node's threads post the names of their modules among our messages. */
const isWatched = process.env["WATCH_REPORT_DEPENDENCIES"] !== undefined;
const isOfWatch = (message: unknown): boolean =>
  message instanceof Object && ("watch:import" in message || "watch:require" in message);

/** File threads that were told to end but still run. */
const ending = new Set<object>();

/**
 * Whether a thread can't end, because it waits for a disk. `process.exit` would wait for it, too. Threads that still compute
 * don't count: they end soon.
 */
export const hasHungThread = (): boolean => ending.size > 0;

/** Returns a function that starts threads with the module at `program`, or with the CommonJS in this text. */
export function threadsOf(program: URL | string): StartThread {
  return (events) => {
    const { Worker } = process.getBuiltinModule("node:worker_threads");
    const worker = new Worker(program, {
      eval: typeof program === "string",
      ...(isSmall && { resourceLimits: smallLimits }),
    });
    let mayHang = false;
    worker.on("message", isWatched ? (message) => isOfWatch(message) || events.message(message) : events.message);
    worker.on("error", (error) =>
      events.fault(error instanceof Error ? (error.stack ?? error.message) : String(error)),
    );
    worker.on("exit", () => {
      ending.delete(worker);
      mayHang = false;
      events.ended();
    });
    return {
      post(message, transfer) {
        // The first message says what the thread is for.
        if (message instanceof Object && "role" in message && message.role === "files") mayHang = true;
        worker.postMessage(message, transfer);
      },
      terminate() {
        if (mayHang) ending.add(worker);
        void worker.terminate();
      },
    };
  };
}

/** The programs are next to this file, in a checkout and in a bundle. */
export const workers = createWorkers(
  threadsOf(new URL(`./worker${extname(import.meta.url)}`, import.meta.url)),
  threadsOf(new URL(`./serving${extname(import.meta.url)}`, import.meta.url)),
);

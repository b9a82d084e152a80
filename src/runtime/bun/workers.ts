import { edenGC } from "bun:jsc";
import { closeSync } from "node:fs";
import process from "node:process";
import { isError } from "../../core/base/mod.ts";
import type { WorkerMain } from "../../core/ports/mod.ts";
import { type Collector, Inbox, moduleUrlOf, type StartThread } from "../shared/mod.ts";
import { openDescriptors } from "./files.ts";

/** Asks a thread to close its files and end. One that is running a long statement is terminated after `endMsMax`. */
const endMessage = "end";
const endMsMax = 250;

/** `Bun.shrink` is deprecated, but nothing else discards compiled code. It does so once the thread returns to its event loop. */
export const collect: Collector = (which) =>
  which === "young" ? edenGC() : which === "all" ? Bun.gc(true) : Bun.shrink();

/** How long a thread keeps the usual thresholds. Compiling the code of its start would take a quarter more CPU time and 10 MB. */
const startupMs = 150;

/** Every thread of the executable calls this as it starts. */
export function endStartupLater(): void {
  if (process.env.BUN_JSC_startupJITDeferralScale !== undefined)
    setTimeout(() => Bun.unsafe.setJITPolicy(1), startupMs).unref();
}

/** Returns a function that starts threads from the URL of a module, or from its source. */
export function threadsOf(source: URL | string): StartThread {
  const url = moduleUrlOf(source);
  return (events) => {
    const worker = new Worker(url);
    worker.onmessage = ({ data: message }) => events.message(message);
    worker.onerror = ({ message }) => events.error(message);
    let force: ReturnType<typeof setTimeout> | undefined;
    worker.addEventListener("close", () => {
      clearTimeout(force);
      events.ended();
    });
    return {
      post: (message, transfer) => worker.postMessage(message, { transfer: [...transfer] }),
      terminate() {
        worker.postMessage(endMessage);
        force ??= setTimeout(() => worker.terminate(), endMsMax);
      },
    };
  };
}

/** Runs a worker inside a thread that `threadsOf` started. */
export function runInScope(worker: WorkerMain): void {
  // Bun adds the source line to an error, and in the compiled executable that line is the whole bundle.
  const end = (error: unknown): never => {
    throw (isError(error) && error.stack) || String(error);
  };
  endStartupLater();
  process.on("uncaughtException", end);
  process.on("unhandledRejection", end);
  const inbox = new Inbox(worker, (message, transfer = []) => self.postMessage(message, { transfer: [...transfer] }));
  self.onmessage = ({ data: message }) => {
    if (message !== endMessage) return inbox.deliver(message);
    for (const descriptor of openDescriptors) closeSync(descriptor);
    // Ends only this thread.
    process.exit(0);
  };
}

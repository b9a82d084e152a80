// Web workers, because Deno's `node:worker_threads` loses the class of a thread's error, and has no `exit` event in 2.5.
// Contract: "an uncaught error ends a worker thread, and is reported once", "a worker thread that exits by itself is reported once".
import type { WorkerMain } from "../../core/ports/mod.ts";
import { Inbox, moduleUrlOf, type StartThread } from "../shared/mod.ts";

/** The last message of a thread that calls `process.exit`. Deno has no event for that, nor for a terminated thread. */
const endedMessage = "ended";

/** Returns a function that starts threads from the URL of a module, or from its source. */
export function threadsOf(source: URL | string): StartThread {
  const url = moduleUrlOf(source);
  return (events) => {
    const worker = new Worker(url, { type: "module" });
    worker.onmessage = ({ data: message }) => (message === endedMessage ? events.ended() : events.message(message));
    worker.onerror = (event) => {
      event.preventDefault();
      events.error(event.message);
      events.ended();
    };
    return {
      post: (message, transfer) => worker.postMessage(message, [...transfer]),
      terminate() {
        worker.terminate();
        queueMicrotask(events.ended);
      },
    };
  };
}

/** Runs a worker inside a thread that `threadsOf` started. */
export function runInScope(worker: WorkerMain): void {
  const inbox = new Inbox(worker, (message, transfer = []) => self.postMessage(message, { transfer: [...transfer] }));
  self.addEventListener("unload", () => self.postMessage(endedMessage));
  self.onmessage = ({ data: message }) => inbox.deliver(message);
}

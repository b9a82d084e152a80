import { extname } from "node:path";
import { createWorkers, type StartThread } from "../shared/mod.ts";
import { endedMessage } from "./worker-scope.ts";

/** Returns a function that starts threads with the module at `program`. */
export function threadsOf(program: URL): StartThread {
  return (events) => {
    const worker = new Worker(program, { type: "module" });
    worker.onmessage = ({ data: message }) => (message === endedMessage ? events.ended() : events.message(message));
    // Deno reports only errors. A terminated thread has no event.
    worker.onerror = (event) => {
      event.preventDefault();
      events.fault(event.message);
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

/** Returns a function that starts threads with the program in this text. */
export const threadsOfText = (program: string): StartThread =>
  threadsOf(new URL(URL.createObjectURL(new Blob([program], { type: "text/javascript" }))));

/** The programs are next to this file, in a checkout and in a bundle. */
export const workers = createWorkers(
  threadsOf(new URL(`./worker${extname(import.meta.url)}`, import.meta.url)),
  threadsOf(new URL(`./serving${extname(import.meta.url)}`, import.meta.url)),
);

import { extname } from "node:path";
import { createWorkers, type StartThread } from "../shared/mod.ts";
import { endMessage } from "./worker-scope.ts";

/** Time for a thread to end by itself. One that runs a long statement takes no messages. */
const endMsMax = 250;

/** Returns a function that starts threads with the module at `program`. */
export function threadsOf(program: URL): StartThread {
  return (events) => {
    const worker = new Worker(program);
    worker.onmessage = ({ data: message }) => events.message(message);
    worker.onerror = ({ message }) => events.fault(message);
    let force: ReturnType<typeof setTimeout> | undefined;
    worker.addEventListener("close", () => {
      clearTimeout(force);
      events.ended();
    });
    return {
      post: (message, transfer) => worker.postMessage(message, [...transfer]),
      terminate() {
        worker.postMessage(endMessage);
        force ??= setTimeout(() => worker.terminate(), endMsMax);
      },
    };
  };
}

/** Returns a function that starts threads with the program in this text. */
export const threadsOfText = (program: string): StartThread =>
  threadsOf(new URL(URL.createObjectURL(new Blob([program], { type: "text/javascript" }))));

/** The programs are next to this file, in a checkout and in a compiled program. */
export const workers = createWorkers(
  threadsOf(new URL(`./worker${extname(import.meta.url)}`, import.meta.url)),
  threadsOf(new URL(`./serving${extname(import.meta.url)}`, import.meta.url)),
);

import process from "node:process";
import type { WorkerMain } from "../../core/ports/mod.ts";
import { Inbox } from "../shared/mod.ts";
import { closeFiles } from "./files.ts";

/** Message after which a thread closes its files and ends. */
export const endMessage = "end";

/** The thread's global object. The runtime's types have only the main thread's. */
declare const self: {
  onmessage: (event: { readonly data: unknown }) => void;
  postMessage(message: unknown, transfer?: readonly ArrayBuffer[]): void;
};

/** Runs a program inside a thread that `createWorkers` started. */
export function runInScope(program: WorkerMain): void {
  // Bun adds the source line to an error. In a compiled program that line is the whole program.
  process.on("uncaughtException", (error) => {
    throw error.stack ?? String(error);
  });
  const inbox = new Inbox(program, (message, transfer) => self.postMessage(message, transfer));
  self.onmessage = ({ data: message }) => {
    if (message !== endMessage) {
      inbox.deliver(message);
      return;
    }
    closeFiles();
    // Ends this thread only.
    process.exit(0);
  };
}

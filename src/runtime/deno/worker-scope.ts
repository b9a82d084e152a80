import type { WorkerMain } from "../../core/ports/mod.ts";
import { Inbox } from "../shared/mod.ts";

/** Last message of a thread that ends itself, by `process.exit`. Deno has no event for that. */
export const endedMessage = "ended";

/** The thread's global object. The runtime's types have only the main thread's. */
declare const self: {
  onmessage: (event: { readonly data: unknown }) => void;
  addEventListener(type: "unload", listener: () => void): void;
  postMessage(message: unknown, transfer?: readonly ArrayBuffer[]): void;
};

/** Runs a program inside a thread that `createWorkers` started. */
export function runInScope(program: WorkerMain): void {
  const inbox = new Inbox(program, (message, transfer) => self.postMessage(message, transfer));
  self.addEventListener("unload", () => self.postMessage(endedMessage));
  self.onmessage = ({ data: message }) => inbox.deliver(message);
}

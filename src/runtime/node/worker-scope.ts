import { parentPort } from "node:worker_threads";
import type { WorkerMain } from "../../core/ports/mod.ts";
import { Inbox } from "../shared/mod.ts";

/** Runs a program inside a thread that `createWorkers` started. */
export function runInScope(program: WorkerMain): void {
  const port = parentPort;
  if (port === null) throw new Error("not in a worker");
  const inbox = new Inbox(program, (message, transfer) => port.postMessage(message, transfer));
  port.on("message", (message) => inbox.deliver(message));
}

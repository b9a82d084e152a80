import {
  failureText,
  type RuntimePorts,
  type WorkerEvents,
  type WorkerHandle,
  type WorkerRole,
  type Workers,
} from "../ports/mod.ts";
import { runWorker } from "../storage/workers/mod.ts";
import { OwnedFiles } from "./owned-files.ts";

/** Programs that need no SQLite. They exist to keep the caller's thread free. */
const elsewhere: ReadonlySet<WorkerRole> = new Set<WorkerRole>(["passwords", "files", "modules"]);

/**
 * Runs the storage's programs on the caller's thread, so that a node opens at once. Long statements then hold up the caller.
 */
export class CallerThreads implements Workers {
  readonly #ports: RuntimePorts;

  constructor(ports: RuntimePorts) {
    this.#ports = ports;
  }

  start(role: WorkerRole, data: unknown, events: WorkerEvents): WorkerHandle {
    if (elsewhere.has(role)) return this.#ports.workers.start(role, data, events);
    return new CallerThread(this.#ports, role, data, events);
  }
}

/** One program. Its messages are copied and moved as between threads. */
class CallerThread implements WorkerHandle {
  readonly #files: OwnedFiles;
  readonly #events: WorkerEvents;
  readonly #early: unknown[] = [];
  /** Calls a function later. */
  readonly #later: (run: () => void) => void;
  /** Null until the program has started. */
  #receive: ((message: unknown) => void) | null = null;
  #hasEnded = false;

  /** Starts the program with `data` itself: it has SQLite's module, which not every runtime can copy, and is only read. */
  constructor(ports: RuntimePorts, role: WorkerRole, data: unknown, events: WorkerEvents) {
    const { clock, entropy, timers } = ports;
    this.#files = new OwnedFiles(ports.files);
    this.#events = events;
    // The work of the background program has no haste, so the caller has its turn first.
    this.#later = role === "background" ? (run) => timers.soon(run) : queueMicrotask;
    const scope = {
      role,
      data,
      isThread: false,
      post: (message: unknown, transfer: readonly ArrayBuffer[] = []): void =>
        this.#send(message, transfer, (copy) => events.message(copy)),
      onMessage: (receive: (message: unknown) => void): void => {
        this.#receive = receive;
        for (const message of this.#early.splice(0)) receive(message);
      },
    };
    const threadPorts = { files: this.#files, clock, entropy };
    this.#later(() => runWorker(scope, threadPorts, (error) => this.#end(failureText(error))));
  }

  post(message: unknown, transfer: readonly ArrayBuffer[] = []): void {
    this.#send(message, transfer, (copy) => (this.#receive === null ? this.#early.push(copy) : this.#receive(copy)));
  }

  terminate(): void {
    this.#end(null);
  }

  #send(message: unknown, transfer: readonly ArrayBuffer[], receive: (message: unknown) => void): void {
    const copy = structuredClone(message, { transfer: [...transfer] });
    this.#later(() => {
      if (!this.#hasEnded) receive(copy);
    });
  }

  #end(error: string | null): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#files.release();
    queueMicrotask(() => this.#events.exit(error));
  }
}

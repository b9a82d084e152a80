import {
  failureText,
  type RuntimePorts,
  type Timers,
  type WorkerEvents,
  type WorkerHandle,
  type WorkerRole,
  type Workers,
} from "../ports/mod.ts";
import { runWorker } from "../storage/workers/mod.ts";
import { OwnedFiles } from "./owned-files.ts";

/** Workers that need no SQLite. They still get real threads, since their purpose is to keep the caller's thread free. */
const elsewhere: ReadonlySet<WorkerRole> = new Set<WorkerRole>(["passwords", "files", "modules"]);

/** Runs the storage workers on the caller's thread, so that a node opens instantly. In return, long statements block the caller. */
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

/** One emulated thread. Its messages are cloned and transferred just as between real threads. */
class CallerThread implements WorkerHandle {
  readonly #files: OwnedFiles;
  readonly #events: WorkerEvents;
  readonly #early: unknown[] = [];
  /** Schedules a function asynchronously. */
  readonly #later: (run: () => void) => void;
  /** Null until the worker has started. */
  #receive: ((message: unknown) => void) | null = null;
  #hasEnded = false;
  /** The exit waits for this, because a starting worker imports modules, and Jest fails a run that does so after its tests. */
  #starting: Promise<void> = Promise.resolve();
  /** A worker has at most one timer, for its statement statistics. */
  #cancelTimer: (() => void) | null = null;

  /** Passes `data` without cloning: it is read-only, and contains SQLite's module, which not every runtime can clone. */
  constructor(ports: RuntimePorts, role: WorkerRole, data: unknown, events: WorkerEvents) {
    const { clock, entropy, timers } = ports;
    this.#files = new OwnedFiles(ports.files);
    this.#events = events;
    // Background work has low priority, so yield to the caller first.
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
    const after: Timers["after"] = (...timer) => {
      this.#cancelTimer = timers.after(...timer);
      return this.#cancelTimer;
    };
    const threadPorts = { files: this.#files, clock, entropy, timers: { after } };
    this.#later(() => {
      if (!this.#hasEnded) this.#starting = runWorker(scope, threadPorts, (error) => this.#end(failureText(error)));
    });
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
    this.#cancelTimer?.();
    this.#files.release();
    void this.#starting.then(() => this.#events.exit(error));
  }
}

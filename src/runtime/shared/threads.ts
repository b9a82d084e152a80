import {
  prepareMessage,
  type WorkerEvents,
  type WorkerHandle,
  type WorkerRole,
  type Workers,
} from "../../core/ports/mod.ts";

/** A thread of the runtime. */
export interface Thread {
  post(message: unknown, transfer: readonly ArrayBuffer[]): void;
  terminate(): void;
}

/** Events of a thread. */
export interface ThreadEvents {
  message(message: unknown): void;
  /** Called with an error that ends the thread. */
  fault(text: string): void;
  /** Called when the thread has ended, maybe more than once. */
  ended(): void;
}

/** Starts a thread that runs the worker's program, which calls `runInScope`. */
export type StartThread = (events: ThreadEvents) => Thread;

/** Threads of a runtime. */
export interface RuntimeWorkers extends Workers {
  /** Starts a thread that loads its program before `start` needs it. Until then it keeps the process from ending. */
  prepare(): void;
}

const withoutProgram: StartThread = () => {
  throw new Error("a program that is bundled into one file has no serving threads");
};

/** The port `Workers` over a runtime's threads. Serving threads have a program of their own. */
export function createWorkers(startThread: StartThread, startServing = withoutProgram): RuntimeWorkers {
  let ahead: WorkerThread | null = null;
  return {
    prepare() {
      ahead ??= new WorkerThread(startThread);
      ahead.post(prepareMessage);
    },
    start(role, data, events) {
      const thread = role === "serving" ? new WorkerThread(startServing) : (ahead ?? new WorkerThread(startThread));
      if (thread === ahead) ahead = null;
      thread.begin(role, data, events);
      return thread;
    },
  };
}

class WorkerThread implements WorkerHandle {
  readonly #thread: Thread;
  #events: WorkerEvents | null = null;
  #fault: string | null = null;
  #terminated = false;
  #ended = false;

  constructor(startThread: StartThread) {
    this.#thread = startThread({
      message: (message) => {
        if (!this.#terminated) this.#events?.message(message);
      },
      fault: (text) => {
        this.#fault = text;
      },
      ended: () => this.#end(),
    });
  }

  begin(role: WorkerRole, data: unknown, events: WorkerEvents): void {
    this.#events = events;
    // `exit` must not be called before `start` has returned.
    if (this.#ended) Promise.resolve().then(() => events.exit(this.#fault));
    else this.post({ role, data });
  }

  post(message: unknown, transfer: readonly ArrayBuffer[] = []): void {
    this.#thread.post(message, transfer);
  }

  terminate(): void {
    this.#terminated = true;
    this.#thread.terminate();
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    if (!this.#terminated) this.#fault ??= "ended by itself";
    this.#events?.exit(this.#fault);
  }
}

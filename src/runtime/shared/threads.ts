import { garbage } from "../../core/base/mod.ts";
import type { WorkerEvents, WorkerHandle, WorkerMain, WorkerRole, WorkerScope, Workers } from "../../core/ports/mod.ts";

/** First message to a thread that is started before its role is known. */
const prepareMessage = "prepare";
/** Message to a thread at any time: it collects its garbage. */
const collectMessage = "collect";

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

/** Threads of this process that have neither ended nor been told to. */
const running = new Set<Thread>();

/** Collects the garbage of this thread now. */
type Collector = (which: "young" | "all") => void;

/** Gives this thread the runtime's collector. */
export function collectWith(collectHere: Collector): void {
  garbage.collect = (which) => {
    if (which !== "other threads") collectHere(which);
    else for (const thread of running) thread.post(collectMessage, []);
  };
}

/** Returns a collector for V8, over slices of `node:v8` and `node:vm`. It does nothing if V8 refuses. */
export function collectorOfV8(
  flags: { setFlagsFromString(flags: string): void },
  contexts: { runInNewContext(code: string): unknown },
): Collector {
  let collect: unknown = null;
  return (which) => {
    if (collect === null) {
      flags.setFlagsFromString("--expose-gc");
      collect = contexts.runInNewContext("globalThis.gc");
    }
    if (typeof collect === "function") collect({ type: which === "all" ? "major" : "minor" });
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
    running.add(this.#thread);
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
    running.delete(this.#thread);
    this.#thread.terminate();
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    running.delete(this.#thread);
    if (!this.#terminated) this.#fault ??= "ended by itself";
    this.#events?.exit(this.#fault);
  }
}

/** Receives a thread's messages: maybe `prepareMessage`, then role and data, then those for the program. */
export class Inbox {
  readonly #program: WorkerMain;
  readonly #post: WorkerScope["post"];
  #deliver: (message: unknown) => void;

  constructor(program: WorkerMain, post: WorkerScope["post"]) {
    this.#program = program;
    this.#post = post;
    this.#deliver = (message) => this.#start(message);
  }

  deliver(message: unknown): void {
    if (message === collectMessage) garbage.collect("all");
    else this.#deliver(message);
  }

  #start(message: unknown): void {
    if (message === prepareMessage) {
      this.#program.prepare();
      return;
    }
    const early: unknown[] = [];
    this.#deliver = (later) => early.push(later);
    const { role, data } = message as Pick<WorkerScope, "role" | "data">;
    const onMessage: WorkerScope["onMessage"] = (receive) => {
      this.#deliver = receive;
      for (const waiting of early.splice(0)) receive(waiting);
    };
    this.#program.run({ role, data, isThread: true, post: this.#post, onMessage });
  }
}

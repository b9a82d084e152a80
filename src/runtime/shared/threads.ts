import process from "node:process";
import { type Garbage, garbage } from "../../core/base/mod.ts";
import type {
  ThreadUsage,
  WorkerEvents,
  WorkerHandle,
  WorkerMain,
  WorkerRole,
  WorkerScope,
  Workers,
} from "../../core/ports/mod.ts";
import { createMemoryCells, type MemoryCells, MemoryMeter, usageIn } from "./thread-memory.ts";

/** The first message to a thread that is started before its role is known. */
const prepareMessage = "prepare";
/** Messages that make a thread collect its garbage. They can arrive at any time. */
const collectMessages = { "other threads": "collect", everything: "collect everything" } as const;

export interface Thread {
  post(message: unknown, transfer: readonly ArrayBuffer[]): void;
  terminate(): void;
}

export interface ThreadEvents {
  message(message: unknown): void;
  /** Reports an uncaught error, which ends the thread. */
  error(text: string): void;
  /** May be called more than once. */
  ended(): void;
}

/** Starts a thread whose entry point calls `runInScope`. */
export type StartThread = (events: ThreadEvents) => Thread;

export interface RuntimeWorkers extends Workers {
  /** Starts a thread that loads its code before `start` needs it. Until then, the thread keeps the process alive. */
  prepare(): void;
}

const withoutServing: StartThread = () => {
  throw new Error("a program that is bundled into one file has no serving threads");
};

/** The current thread's meter. Null until the thread has created its ports, or has been given its role. */
let meter: MemoryMeter | null = null;
/** The threads that have begun and not yet ended, by their cells. */
const measured = new Map<MemoryCells, WorkerRole>();

/** See `Process.threadUsage`. */
export function threadUsage(): ThreadUsage[] {
  meter?.measureHeap();
  const workers = Array.from(measured, ([cells, role]) => usageIn(cells, role));
  return [meter && usageIn(meter.cells, "main"), ...workers].filter((usage) => usage !== null);
}

/** Returns the port `Workers`. Serving threads have their own entry point. */
export function createWorkers(startThread: StartThread, startServing = withoutServing): RuntimeWorkers {
  meter ??= new MemoryMeter(createMemoryCells());
  let prepared: WorkerThread | null = null;
  return {
    prepare() {
      prepared ??= new WorkerThread(startThread);
      prepared.post(prepareMessage);
    },
    start(role, data, events) {
      const thread = role === "serving" ? new WorkerThread(startServing) : (prepared ?? new WorkerThread(startThread));
      if (thread === prepared) prepared = null;
      thread.begin(role, data, events);
      return thread;
    },
  };
}

/** The threads that have neither ended nor been terminated. */
const running = new Set<Thread>();

/** Collects the garbage of the current thread. */
export type Collector = (which: Exclude<Garbage, "other threads">) => void;

/** Connects `garbage` to the runtime's collector. Every thread calls it once. */
export function useCollector(collectHere: Collector = collectV8): void {
  garbage.collect = (which) => {
    if (which !== "other threads") collectHere(which);
    if (which !== "young" && which !== "all") for (const thread of running) thread.post(collectMessages[which], []);
  };
}

let gc: unknown = null;

/** Loads its modules on first use, since `node:v8` pulls in all of Node's streams. Does nothing if V8 refuses to expose `gc`. */
function collectV8(which: Parameters<Collector>[0]): void {
  if (gc === null) {
    process.getBuiltinModule("node:v8").setFlagsFromString("--expose-gc");
    gc = process.getBuiltinModule("node:vm").runInNewContext("globalThis.gc");
  }
  const flavor = which === "everything" ? "last-resort" : "regular";
  if (typeof gc === "function") gc({ type: which === "young" ? "minor" : "major", flavor });
}

/** Returns a URL from which a web worker can load a module, given its URL or its source. */
export const moduleUrlOf = (source: URL | string): URL =>
  typeof source === "string" ? new URL(URL.createObjectURL(new Blob([source], { type: "text/javascript" }))) : source;

class WorkerThread implements WorkerHandle {
  readonly #thread: Thread;
  readonly #cells = createMemoryCells();
  #events: WorkerEvents | null = null;
  #error: string | null = null;
  #terminated = false;
  #ended = false;

  constructor(startThread: StartThread) {
    this.#thread = startThread({
      message: (message) => {
        if (!this.#terminated) this.#events?.message(message);
      },
      error: (text) => {
        this.#error = text;
      },
      ended: () => this.#end(),
    });
    running.add(this.#thread);
  }

  begin(role: WorkerRole, data: unknown, events: WorkerEvents): void {
    this.#events = events;
    // `exit` must not be called before `start` has returned.
    if (this.#ended) Promise.resolve().then(() => events.exit(this.#error));
    else {
      measured.set(this.#cells, role);
      this.post({ role, data, cells: this.#cells });
    }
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
    measured.delete(this.#cells);
    running.delete(this.#thread);
    if (!this.#terminated) this.#error ??= "ended by itself";
    this.#events?.exit(this.#error);
  }
}

/** Dispatches a thread's messages: an optional `prepareMessage`, then the role and data, and then those for the worker. */
export class Inbox {
  readonly #worker: WorkerMain;
  readonly #post: WorkerScope["post"];
  #deliver: (message: unknown) => void;

  constructor(worker: WorkerMain, post: WorkerScope["post"]) {
    this.#worker = worker;
    this.#post = post;
    this.#deliver = (message) => this.#start(message);
  }

  deliver(message: unknown): void {
    meter?.measureHeapSoon();
    if (message === collectMessages["other threads"]) garbage.collect("all");
    else if (message === collectMessages.everything) garbage.collect("everything");
    else this.#deliver(message);
  }

  #start(message: unknown): void {
    if (message === prepareMessage) {
      this.#worker.prepare();
      return;
    }
    const early: unknown[] = [];
    this.#deliver = (later) => early.push(later);
    const { role, data, cells } = message as Pick<WorkerScope, "role" | "data"> & { readonly cells: MemoryCells };
    meter = new MemoryMeter(cells);
    meter.measureHeap();
    const onMessage: WorkerScope["onMessage"] = (receive) => {
      this.#deliver = receive;
      for (const waiting of early.splice(0)) receive(waiting);
    };
    this.#worker.run({ role, data, isThread: true, post: this.#post, onMessage });
  }
}

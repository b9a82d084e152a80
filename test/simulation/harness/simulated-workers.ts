import type {
  Clock,
  Entropy,
  Files,
  ServeHttp,
  Timers,
  WorkerEvents,
  WorkerHandle,
  WorkerRole,
  Workers,
} from "../../../src/core/ports/mod.ts";
import { runServing } from "../../../src/core/server/serving/serving-worker.ts";
import { runWorker } from "../../../src/core/storage/workers/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { copied } from "./copied.ts";
import type { Simulation } from "./simulation.ts";
import { Thread } from "./thread.ts";
import { borrowSqlite, releaseSqlite } from "./wasm.ts";

/** The surroundings of a process's threads. */
export interface ThreadHarness {
  readonly sim: Simulation;
  readonly main: Thread;
  /** Delay of messages between threads. */
  readonly delays: MessageDelays;
  files(thread: Thread): Files;
  clock(thread: Thread): Clock;
  timers(thread: Thread): Timers;
  serveHttp(thread: Thread): ServeHttp;
  readonly entropy: Entropy;
  /** A thread has started. It ends with the process. */
  started(thread: Thread): void;
  /** A thread has ended by itself, or was terminated. */
  ended(thread: Thread): void;
  /** A thread has sent a message to the main thread, which has not received it yet. */
  posted(role: WorkerRole, message: unknown, thread: Thread): void;
}

/** Delays of messages between threads: usually microseconds, sometimes long. */
export class MessageDelays {
  readonly #rng: Rng;
  readonly #usualMs: number;
  readonly #longMs: number;
  readonly #longChance: number;

  constructor(rng: Rng, { usualMs, longMs, longChance }: { usualMs: number; longMs: number; longChance: number }) {
    this.#rng = rng;
    this.#usualMs = usualMs;
    this.#longMs = longMs;
    this.#longChance = longChance;
  }

  next(): number {
    const mostMs = this.#rng.chance(this.#longChance) ? this.#longMs : this.#usualMs;
    return mostMs * this.#rng.random();
  }
}

/** Time that a thread needs to receive one message. */
const handlingMs = 0.01;

/** One direction between two threads. Messages are copied or moved, and arrive in order. */
class Channel {
  readonly #place: ThreadHarness;
  readonly #to: Thread;
  #lastArrivalMs = 0;

  constructor(place: ThreadHarness, to: Thread) {
    this.#place = place;
    this.#to = to;
  }

  post(message: unknown, transfer: readonly ArrayBuffer[], receive: (message: unknown) => void): void {
    const copy = copied(message, transfer);
    const { sim, delays } = this.#place;
    sim.detail(this.#to.name, `<- ${typeOf(copy)}`);
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, sim.nowMs + delays.next());
    this.#to.receive(this.#lastArrivalMs, () => {
      this.#to.spend(handlingMs);
      receive(copy);
    });
  }
}

const typeOf = (message: unknown): string =>
  typeof message === "object" && message !== null && "type" in message ? String(message.type) : typeof message;

/** Threads of a simulated process. Each runs the real worker program. */
export class SimulatedWorkers implements Workers {
  readonly #place: ThreadHarness;
  readonly #numbers = new Map<WorkerRole, number>();

  constructor(place: ThreadHarness) {
    this.#place = place;
  }

  start(role: WorkerRole, data: unknown, events: WorkerEvents): WorkerHandle {
    const { sim, main } = this.#place;
    const number = (this.#numbers.get(role) ?? 0) + 1;
    this.#numbers.set(role, number);
    const name = `${main.name.replace(/main$/, "")}${role}${number}`;
    let exited = false;
    const exit = (error: string | null): void => {
      if (exited) return;
      exited = true;
      thread.end();
      this.#place.ended(thread);
      main.at(sim.nowMs, () => events.exit(error));
    };
    const thread = new Thread(sim, name, (error) => {
      sim.line(name, `ends: ${error instanceof Error ? error.message : String(error)}`);
      sim.threadFailed(error);
      exit(error instanceof Error ? (error.stack ?? error.message) : String(error));
    });
    this.#place.started(thread);
    const toMain = new Channel(this.#place, main);
    const toThread = new Channel(this.#place, thread);
    const early: unknown[] = [];
    let deliver = (message: unknown): void => {
      early.push(message);
    };
    /** An erasure removes the changes before a gap, such as a snapshot leaves, because the gap may hide a drop. */
    const deliverAndWatch = (message: unknown): void => {
      const removed = sim.coverage.count("changes removed after a snapshot");
      try {
        deliver(message);
      } finally {
        if (typeOf(message) === "erase-rows" && sim.coverage.count("changes removed after a snapshot") > removed)
          sim.coverage.hit("changes before a gap erased");
      }
    };
    const wasm = borrowSqlite();
    thread.whenEnded(() => releaseSqlite(wasm));
    const ports = {
      files: this.#place.files(thread),
      clock: this.#place.clock(thread),
      timers: this.#place.timers(thread),
      serveHttp: this.#place.serveHttp(thread),
      entropy: this.#place.entropy,
    };
    const scope = {
      role,
      isThread: false,
      data: { ...copied({ ...(data as object), wasm: null }), wasm },
      post: (message: unknown, transfer: readonly ArrayBuffer[] = []): void => {
        if (thread.isDead) return;
        this.#place.posted(role, message, thread);
        toMain.post(message, transfer, (copy) => {
          if (!exited) events.message(copy);
        });
      },
      onMessage: (receive: (message: unknown) => void): void => {
        deliver = receive;
        for (const message of early.splice(0)) receive(message);
      },
    };
    const run = role === "serving" ? runServing : runWorker;
    thread.at(sim.nowMs + this.#place.delays.next() * 10, () => run(scope, ports));
    return {
      post: (message, transfer = []) => {
        if (!main.isDead) toThread.post(message, transfer, deliverAndWatch);
      },
      terminate: () => exit(null),
    };
  }
}

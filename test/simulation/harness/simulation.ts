import { setImmediate } from "node:timers";
import { promiseHooks } from "node:v8";
import { Rng } from "../../support/rng.ts";
import { Coverage } from "./coverage.ts";
import { abortMicrotasks, withRealTimeLimit } from "./endless-loops.ts";
import { Scheduler } from "./scheduler.ts";
import type { Thread } from "./thread.ts";
import type { Trace } from "./trace.ts";
import { watchSqliteExceptions } from "./trap-watch.ts";

/** The only property that a seed doesn't decide, because an overloaded machine can violate it too. */
export const realTimeProperty = "events end within the limit of real time";

/** A violated property. */
export class Violation extends Error {
  override readonly name = "Violation";
  readonly property: string;
  constructor(property: string, message: string) {
    super(message);
    this.property = property;
  }
}

/**
 * The state that a whole simulation shares: virtual time, random numbers, the timeline. Events run one at a time. After
 * each, all settled promises run to their end. So the seed alone decides the order.
 */
export class Simulation {
  readonly seed: number;
  readonly trace: Trace;
  readonly coverage = new Coverage();
  /** True in a run without faults, where no thread has a reason to fail. */
  forbidsThreadFailures = false;
  readonly #scheduler = new Scheduler();
  #running: Thread | null = null;
  /** Number of threads that are paused in the middle of a call while later ones run. */
  #standing = 0;
  /** Whether continuations of promises run or may be waiting. */
  #hasPromises = false;
  /** Number of promises that the continuations after the current event have settled. Null while none run. */
  #settled: number | null = null;
  #failure: unknown = null;
  readonly #turnRealMsMax: number;

  /** `turnRealMsMax` limits the real time of `eventsInTurn` events, which ends the loops that neither settle promises nor schedule events. */
  constructor(seed: number, trace: Trace, turnRealMsMax = 60_000) {
    this.#turnRealMsMax = turnRealMsMax;
    this.seed = seed;
    this.trace = trace;
  }

  rng(name: string): Rng {
    return new Rng(this.seed, name);
  }

  /** Virtual time since the start. Inside a thread it includes the duration of its current work. */
  get nowMs(): number {
    return this.#running?.localMs ?? this.#scheduler.nowMs;
  }

  /** The simulated thread that is running, or null. */
  get running(): Thread | null {
    return this.#running;
  }

  /** Schedules an event outside of any thread. Returns a function that cancels it. */
  at(timeMs: number, run: () => void): () => void {
    return this.#scheduler.at(timeMs, run);
  }

  after(delayMs: number, run: () => void): () => void {
    return this.at(this.nowMs + delayMs, run);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.after(delayMs, resolve);
    });
  }

  /** Runs as a part of the thread. The time that `run` takes passes for that thread. */
  enter(thread: Thread, run: () => void): void {
    this.#running = thread;
    run();
  }

  /**
   * Pauses the running thread in the middle of its work while everything else goes on. Returns whether anything
   * happened meanwhile. Does nothing once this event has settled a promise. All threads share one queue of continuations, so
   * the paused thread's own would run in the middle of its call, which no real thread does.
   */
  standStill(thread: Thread, ms: number): boolean {
    if (this.#running !== thread || this.#hasPromises || this.#standing === standingMax) return false;
    const untilMs = thread.localMs + ms;
    this.#standing++;
    this.#running = null;
    let hasHappened = false;
    while (this.#failure === null && this.#runNext(untilMs)) hasHappened = true;
    this.#running = thread;
    this.#hasPromises = false;
    this.#standing--;
    thread.spend(Math.max(0, this.#scheduler.nowMs - thread.localMs));
    return hasHappened;
  }

  /** Ends the simulation with this error. Only the first one counts. */
  fail(error: unknown): void {
    this.#failure ??= error;
  }

  /** Call with the exception that has ended a worker thread. Its node may just start another. */
  threadFailed(error: unknown): void {
    this.#failOnTrap(error);
    if (this.forbidsThreadFailures) this.fail(new Violation("no thread fails", `${Object(error).stack ?? error}`));
  }

  #failOnTrap(error: unknown): void {
    if (error instanceof WebAssembly.RuntimeError) this.fail(new Violation("SQLite never traps", error.stack ?? ""));
  }

  line(who: string, text: string): void {
    this.trace.line(this.nowMs, who, text);
  }

  detail(who: string, text: string): void {
    this.trace.detail(this.nowMs, who, text);
  }

  /** Runs events until the script has ended. Returns and throws as `run` does. */
  play(script: () => Promise<void>, untilMs: number): Promise<boolean> {
    let isOver = false;
    this.after(0, async () => {
      await script().catch((error: unknown) => this.fail(error));
      isOver = true;
    });
    return this.run(() => isOver, untilMs);
  }

  /**
   * Runs events until `isOver`. Returns false if the time limit comes first. Throws the error of a violated property.
   */
  async run(isOver: () => boolean, untilMs: number): Promise<boolean> {
    const rejected = (error: unknown): void => this.fail(error);
    process.on("unhandledRejection", rejected);
    watchSqliteExceptions((error) => this.#failOnTrap(error));
    const unhook = promiseHooks.onSettled(() => {
      this.#hasPromises = true;
      if (this.#settled === null || ++this.#settled !== settledMax) return;
      this.#failStuck(`promises repeat without letting time pass\n${new Error().stack}`);
      abortMicrotasks();
    });
    try {
      for (;;) {
        const end = await inTurn(() => withRealTimeLimit(this.#turnRealMsMax, () => this.#runSome(isOver, untilMs)));
        if (end === null) {
          this.#failStuck(`an event has not ended after ${this.#turnRealMsMax} ms of real time`, realTimeProperty);
          throw this.#failure;
        }
        if (end !== "not yet") return end === "over";
      }
    } finally {
      unhook();
      watchSqliteExceptions(null);
      process.off("unhandledRejection", rejected);
    }
  }

  /**
   * Runs some events. No thread is in the middle of its work here, so all settled promises can run after each event.
   */
  #runSome(isOver: () => boolean, untilMs: number): "over" | "late" | "not yet" {
    for (let left = eventsInTurn; left > 0; left--) {
      if (isOver()) return "over";
      if (!this.#runNext(untilMs)) return "late";
      if (this.#failure !== null) throw this.#failure;
    }
    return "not yet";
  }

  /** Runs the next event. Returns false if there is none until then. */
  #runNext(untilMs: number): boolean {
    const run = this.#scheduler.take(untilMs);
    if (run === null) return false;
    if (this.#scheduler.isStuck) this.#failStuck("events repeat without letting time pass");
    this.#hasPromises = false;
    try {
      run();
    } catch (error) {
      this.fail(error);
    }
    this.#hasPromises = true;
    this.#settled = 0;
    keepPromises();
    this.#settled = null;
    this.#running?.left();
    this.#running = null;
    return true;
  }

  #failStuck(what: string, property = "virtual time never stands still"): void {
    const where = this.#running === null ? "" : ` in ${this.#running.name}`;
    this.fail(new Violation(property, `at ${this.nowMs.toFixed(3)} ms${where}: ${what}`));
  }
}

const standingMax = 4;

/** No event comes close to settling this many promises, unless it would never end. */
const settledMax = 1_000_000;

/** Number of events before the real event loop gets a turn. */
const eventsInTurn = 1_000;

/** Runs in a turn of the real event loop. */
const inTurn = <T>(run: () => T): Promise<T> =>
  new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        resolve(run());
      } catch (error) {
        reject(error);
      }
    });
  });

/** Runs all settled promises to their end. Node does this between two turns of its event loop. */
const keepPromises: () => void = Reflect.get(process, "_tickCallback");

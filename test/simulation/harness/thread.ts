import type { Simulation } from "./simulation.ts";

/**
 * One thread of a simulated process. It does one thing at a time. Its work takes time only for itself, and events that
 * arrive meanwhile wait in order.
 */
export class Thread {
  readonly name: string;
  readonly #sim: Simulation;
  readonly #failed: (error: unknown) => void;
  readonly #inbox: (() => void)[] = [];
  #busyUntilMs = 0;
  #localMs = 0;
  #wakes = false;
  /** Whether it is in the middle of its work, perhaps paused there. */
  #isRunning = false;
  #isDead = false;
  #ended: () => void = () => {};
  #waiting = 0;
  #waitingMost = 0;

  /** Passes errors of its work to `failed`. */
  constructor(sim: Simulation, name: string, failed: (error: unknown) => void) {
    this.#sim = sim;
    this.name = name;
    this.#failed = failed;
  }

  /** Time as seen by the thread while it runs. */
  get localMs(): number {
    return this.#localMs;
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  /** The most messages of other threads that ever waited for it. */
  get waitingMost(): number {
    return this.#waitingMost;
  }

  /** Ends the thread. None of its events run any more. */
  end(): void {
    if (this.#isDead) return;
    this.#isDead = true;
    this.#inbox.length = 0;
    // Its current work has yet to notice.
    if (!this.#isRunning) this.#ended();
  }

  /** Calls `ended` when the thread has ended. */
  whenEnded(ended: () => void): void {
    this.#ended = ended;
  }

  /** Adds the duration of its work. */
  spend(ms: number): void {
    this.#localMs += ms;
  }

  /** Time until the thread is free again. Pauses that overlap add up. */
  get busyMs(): number {
    return Math.max(0, this.#busyUntilMs - this.#sim.nowMs);
  }

  /** Pauses the thread. */
  pause(ms: number): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#sim.nowMs) + ms;
  }

  /** Schedules a message like `at`, and counts the waiting ones. */
  receive(timeMs: number, run: () => void): void {
    this.#sim.at(timeMs, () => {
      if (this.#isDead) return;
      this.#waiting++;
      this.#waitingMost = Math.max(this.#waitingMost, this.#waiting);
      this.#arrived(() => {
        this.#waiting--;
        run();
      });
    });
  }

  /** Runs in the thread as soon after `timeMs` as it is free. Returns a function that cancels it before that. */
  at(timeMs: number, run: () => void): () => void {
    let isCancelled = false;
    // The event may already be waiting in the inbox when it is cancelled.
    const runUnlessCancelled = (): void => {
      if (!isCancelled) run();
    };
    const unschedule = this.#sim.at(timeMs, () => {
      if (!this.#isDead) this.#arrived(runUnlessCancelled);
    });
    return () => {
      isCancelled = true;
      unschedule();
    };
  }

  #arrived(run: () => void): void {
    this.#inbox.push(run);
    if (this.#wakes || this.#isRunning) return;
    if (this.#busyUntilMs > this.#sim.nowMs) this.#wakeLater();
    else this.#runNext();
  }

  /** Called by the simulation when the thread's current work has ended. */
  left(): void {
    this.#isRunning = false;
    if (this.#isDead) this.#ended();
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#localMs);
    if (this.#inbox.length > 0) this.#wakeLater();
  }

  #wakeLater(): void {
    this.#wakes = true;
    this.#sim.at(this.#busyUntilMs, () => {
      this.#wakes = false;
      if (this.#busyUntilMs > this.#sim.nowMs) this.#wakeLater();
      else this.#runNext();
    });
  }

  #runNext(): void {
    const run = this.#inbox.shift();
    if (run === undefined) return;
    this.#localMs = this.#sim.nowMs;
    this.#isRunning = true;
    this.#sim.enter(this, () => {
      try {
        run();
      } catch (error) {
        this.#failed(error);
      }
    });
  }
}

import type { World } from "./simulation.ts";

/**
 * One thread of a simulated process. It does one thing at a time. Its work takes time only for itself, and events that
 * arrive meanwhile wait in order.
 */
export class Thread {
  readonly name: string;
  readonly #world: World;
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
  constructor(world: World, name: string, failed: (error: unknown) => void) {
    this.#world = world;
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

  /** Pauses the thread. */
  pause(ms: number): void {
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#world.nowMs) + ms;
  }

  /** Schedules a message like `at`, and counts the waiting ones. */
  receive(timeMs: number, run: () => void): void {
    this.#world.at(timeMs, () => {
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
    return this.#world.at(timeMs, () => {
      if (!this.#isDead) this.#arrived(run);
    });
  }

  #arrived(run: () => void): void {
    this.#inbox.push(run);
    if (this.#wakes || this.#isRunning) return;
    if (this.#busyUntilMs > this.#world.nowMs) this.#wakeLater();
    else this.#runNext();
  }

  /** Called by the world when the thread's current work has ended. */
  left(): void {
    this.#isRunning = false;
    if (this.#isDead) this.#ended();
    this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#localMs);
    if (this.#inbox.length > 0) this.#wakeLater();
  }

  #wakeLater(): void {
    this.#wakes = true;
    this.#world.at(this.#busyUntilMs, () => {
      this.#wakes = false;
      if (this.#busyUntilMs > this.#world.nowMs) this.#wakeLater();
      else this.#runNext();
    });
  }

  #runNext(): void {
    const run = this.#inbox.shift();
    if (run === undefined) return;
    this.#localMs = this.#world.nowMs;
    this.#isRunning = true;
    this.#world.enter(this, () => {
      try {
        run();
      } catch (error) {
        this.#failed(error);
      }
    });
  }
}

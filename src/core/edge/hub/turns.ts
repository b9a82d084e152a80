import type { StopSignal } from "../../base/streams/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";

interface Pace {
  readonly runningMax: number;
  /** The least average time between the starts of two jobs. */
  readonly intervalMs: number;
  /** How long a caller waits for its job to start and finish. */
  readonly waitMsMax: number;
}

interface Job<T> {
  /** Asked again after each `wake`. An urgent job doesn't wait for the next round. */
  state(): "waiting" | "due" | "urgent";
  run(): Promise<T>;
}

/**
 * A rate-limited queue, which keeps the hub's work for guests within a fixed share of its time, however many there are. All jobs that are due
 * run in one round, and the longer that was, the longer the pause after it. Spreading them evenly would slow down every write instead of a few.
 */
export class Turns {
  readonly #ports: Pick<RuntimePorts, "clock" | "timers">;
  readonly #pace: Pace;
  readonly #waiting = new Set<Job<void>>();
  /** The waiting jobs of the current round, in the order of their arrival. */
  #round = new Set<Job<void>>();
  #running = 0;
  #nextRoundMs = 0;
  #cancelPause: () => void = () => {};
  #isAwake = false;

  constructor(ports: Pick<RuntimePorts, "clock" | "timers">, pace: Pace) {
    this.#ports = ports;
    this.#pace = pace;
  }

  /** Resolves to the job's result, or to null when the time is up or the signal aborts. */
  take<T>(job: Job<T>, signal: StopSignal): Promise<T | null> {
    if (signal.aborted) return Promise.resolve(null);
    return new Promise((resolve, reject) => {
      const finish = (result: T | null): void => {
        cancelTimer();
        signal.removeEventListener("abort", giveUp);
        this.#waiting.delete(queued);
        this.#round.delete(queued);
        resolve(result);
      };
      const giveUp = (): void => finish(null);
      const queued = { state: job.state, run: () => job.run().then(finish, reject) };
      const cancelTimer = this.#ports.timers.after(this.#pace.waitMsMax, giveUp);
      signal.addEventListener("abort", giveUp);
      this.#waiting.add(queued);
      if (job.state() !== "waiting") this.wake();
    });
  }

  /** Call when a job may have become due. It costs no more than setting a timer. */
  readonly wake = (): void => {
    if (this.#isAwake || this.#waiting.size === 0) return;
    this.#isAwake = true;
    this.#ports.timers.after(0, () => {
      this.#isAwake = false;
      this.#startJobs();
    });
  };

  /** Postpones the next round, for a job that has cost more than most. */
  charge(costMs: number): void {
    this.#nextRoundMs += costMs;
  }

  #startJobs(): void {
    const { runningMax, intervalMs } = this.#pace;
    for (const job of this.#waiting) if (this.#running < runningMax && job.state() === "urgent") this.#start(job);
    if (this.#round.size === 0) this.#beginRound();
    for (const job of this.#round) {
      if (this.#running >= runningMax) return;
      this.#round.delete(job);
      if (this.#round.size === 0) this.wake();
      if (job.state() === "waiting") continue;
      this.charge(intervalMs);
      this.#start(job);
    }
  }

  #beginRound(): void {
    const { clock, timers } = this.#ports;
    const nowMs = clock.monotonicMs();
    this.#cancelPause();
    if (nowMs < this.#nextRoundMs) {
      this.#cancelPause = timers.after(Math.ceil(this.#nextRoundMs - nowMs), this.wake);
      return;
    }
    this.#nextRoundMs = nowMs;
    this.#round = new Set([...this.#waiting].filter((job) => job.state() !== "waiting"));
  }

  #start(job: Job<void>): void {
    this.#waiting.delete(job);
    this.#round.delete(job);
    this.#running++;
    void job.run().then(() => {
      this.#running--;
      this.wake();
    });
  }
}

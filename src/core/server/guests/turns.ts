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
  /** Asked again after each `wake`. Urgent jobs go first, and the others in the order of their arrival. */
  state(): "waiting" | "due" | "urgent";
  run(): Promise<T>;
}

/** A rate-limited queue, which keeps the hub's work for guests within a fixed share of its time, however many there are. */
export class Turns {
  readonly #ports: Pick<RuntimePorts, "clock" | "timers">;
  readonly #pace: Pace;
  readonly #waiting = new Set<Job<void>>();
  #running = 0;
  #nextMs = 0;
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
    const { clock, timers } = this.#ports;
    this.#isAwake = true;
    timers.after(Math.max(0, this.#nextMs - clock.monotonicMs()), () => {
      this.#isAwake = false;
      this.#nextMs = clock.monotonicMs();
      this.#start("urgent");
      this.#start("due");
    });
  };

  #start(state: "due" | "urgent"): void {
    for (const job of this.#waiting) {
      if (this.#running >= this.#pace.runningMax) return;
      if (job.state() !== state) continue;
      this.#waiting.delete(job);
      this.#running++;
      this.#nextMs += this.#pace.intervalMs;
      void job.run().then(() => {
        this.#running--;
        this.wake();
      });
    }
  }
}

import type { Timers } from "../ports/mod.ts";
import { closedFailure } from "./calls/mod.ts";

interface ConcurrencyLimits {
  readonly runningMax: number;
  readonly waitingMax: number;
  readonly stallTimeoutMs: number;
  /** Returns the error for a call beyond `waitingMax`. */
  full(): Error;
}

interface Waiting {
  begin(): void;
  refuse(error: Error): void;
}

/**
 * Runs at most `runningMax` calls at a time and queues the rest. A running call may wait for a nested call that is
 * still queued, so if none finishes within `stallTimeoutMs`, more are started and the node decides which of them fail.
 */
export class ConcurrencyLimiter {
  readonly #timers: Pick<Timers, "after">;
  readonly #limits: ConcurrencyLimits;
  readonly #waiting = new Set<Waiting>();
  #running = 0;
  #isClosed = false;
  #cancelStallTimer: (() => void) | null = null;

  constructor(timers: Pick<Timers, "after">, limits: ConcurrencyLimits) {
    this.#timers = timers;
    this.#limits = limits;
  }

  async run<T>(call: () => Promise<T>): Promise<T> {
    if (this.#running < this.#limits.runningMax) this.#running++;
    else await this.#waitForSlot();
    try {
      return await call();
    } finally {
      this.#running--;
      this.#begin(this.#running < this.#limits.runningMax ? 1 : 0);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const { refuse } of this.#waiting) refuse(closedFailure());
    this.#waiting.clear();
    this.#begin(0);
  }

  #waitForSlot(): Promise<void> {
    if (this.#isClosed) throw closedFailure();
    if (this.#waiting.size >= this.#limits.waitingMax) throw this.#limits.full();
    return new Promise((begin, refuse) => {
      this.#waiting.add({ begin, refuse });
      if (this.#cancelStallTimer === null) this.#begin(0);
    });
  }

  /** Starts the next `count` calls and restarts the stall timer. */
  #begin(count: number): void {
    let left = count;
    for (const next of this.#waiting) {
      if (left-- === 0) break;
      this.#waiting.delete(next);
      this.#running++;
      next.begin();
    }
    this.#cancelStallTimer?.();
    this.#cancelStallTimer =
      this.#waiting.size === 0
        ? null
        : this.#timers.after(this.#limits.stallTimeoutMs, () => this.#begin(this.#limits.runningMax));
  }
}

interface Timers {
  /** Returns a function that cancels the timer. */
  after(delayMs: number, run: () => void): () => void;
}

/** Waits for conditions, like a condition variable. */
export class Conditions {
  readonly #timers: Timers;
  readonly #waiting = new Map<() => void, () => boolean>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Resolves when `isMet` is true at a `check`, or after `waitMsMax`. */
  until(isMet: () => boolean, waitMsMax: number): Promise<void> {
    if (isMet()) return Promise.resolve();
    return new Promise((resolve) => {
      const finish = (): void => {
        cancelTimer();
        this.#waiting.delete(finish);
        resolve();
      };
      const cancelTimer = this.#timers.after(waitMsMax, finish);
      this.#waiting.set(finish, isMet);
    });
  }

  readonly check = (): void => {
    for (const [finish, isMet] of this.#waiting) if (isMet()) finish();
  };
}

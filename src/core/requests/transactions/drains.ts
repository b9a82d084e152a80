import type { Timers } from "../../ports/mod.ts";
import type { WriteLock } from "../local/mod.ts";

/** Grace period for the transactions that hold a write lock. */
const writerMsMax = 5_000;
/** Additional grace period for all other transactions. */
const othersMsMax = 500;

/** The shutdowns and leadership transfers in progress, which give open transactions time to end. No transaction begins during one. */
export class Drains {
  readonly #writeLock: WriteLock;
  readonly #timers: Pick<Timers, "after">;
  readonly #isQuiet: () => boolean;
  readonly #running = new Set<Promise<unknown>>();
  readonly #whenQuiet = new Set<() => void>();

  /** `isQuiet` returns whether no transaction is open. */
  constructor(writeLock: WriteLock, timers: Pick<Timers, "after">, isQuiet: () => boolean) {
    this.#writeLock = writeLock;
    this.#timers = timers;
    this.#isQuiet = isQuiet;
  }

  get isDraining(): boolean {
    return this.#running.size > 0;
  }

  /** Settles once the drains that are now in progress have finished. */
  finished(): Promise<unknown> {
    return Promise.allSettled(this.#running);
  }

  /** Calls `action` after the grace periods, of which the lock holders get `limitMs`. The drain lasts until the action has settled. */
  run<T>(action: () => T | Promise<T>, limitMs = writerMsMax): Promise<T> {
    const drained = Promise.resolve(this.#isQuiet() ? action() : this.#waitForTransactions(limitMs).then(action));
    this.#running.add(drained);
    void Promise.allSettled([drained]).then(() => this.#running.delete(drained));
    return drained;
  }

  streamClosed(): void {
    if (this.#whenQuiet.size > 0 && this.#isQuiet()) for (const done of this.#whenQuiet) done();
  }

  async #waitForTransactions(limitMs: number): Promise<void> {
    const forWriters = (done: () => void) => {
      const turn = this.#writeLock.acquireTaken(done);
      return () => turn.leave();
    };
    const forOthers = (done: () => void) => {
      this.#whenQuiet.add(done);
      return () => this.#whenQuiet.delete(done);
    };
    const isInTime = !this.#writeLock.isTaken || (await this.#waitFor(limitMs, forWriters));
    if (isInTime && !this.#isQuiet()) await this.#waitFor(othersMsMax, forOthers);
  }

  /** Returns whether the event occurred within `limitMs`. `subscribe` returns a function that unsubscribes. */
  #waitFor(limitMs: number, subscribe: (done: () => void) => () => void): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const cleanUps = [this.#timers.after(limitMs, () => resolve(false)), subscribe(() => resolve(true))];
    return promise.finally(() => {
      for (const cleanUp of cleanUps) cleanUp();
    });
  }
}

import type { Clock, Timers } from "../../../src/core/ports/mod.ts";

/** A clock that advances only when all other work is idle. */
export class VirtualTime implements Clock, Timers {
  /** Work in progress for which time waits. */
  working = 0;
  #nowMs = 0;
  readonly #timers = new Map<object, { readonly atMs: number; readonly run: () => void }>();

  nowMs(): number {
    return this.#nowMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, run: () => void): () => void {
    const timer = { atMs: this.#nowMs + delayMs, run };
    this.#timers.set(timer, timer);
    return () => this.#timers.delete(timer);
  }

  soon(run: () => void): void {
    setImmediate(run);
  }

  /** Lets this much time pass. */
  async pass(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    for (;;) {
      for (let idleTurns = 0; idleTurns < 5; idleTurns = this.working > 0 ? 0 : idleTurns + 1)
        await new Promise((resolve) => setImmediate(resolve));
      const next = [...this.#timers.values()].sort((left, right) => left.atMs - right.atMs)[0];
      if (next === undefined || next.atMs > endMs) break;
      this.#timers.delete(next);
      this.#nowMs = next.atMs;
      next.run();
    }
    this.#nowMs = endMs;
  }
}

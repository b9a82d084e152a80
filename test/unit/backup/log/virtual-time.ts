import type { Clock, Timers } from "../../../../src/core/ports/mod.ts";

interface Timer {
  readonly atMs: number;
  readonly run: () => void;
}

/** Clock and timers that advance only when the test calls `pass`. */
export class VirtualTime {
  nowMs = Date.UTC(2026, 0, 5);
  #timers: Timer[] = [];

  readonly clock: Clock = { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs };
  readonly timers: Timers = {
    after: (delayMs, run) => {
      if (delayMs === 0) {
        const immediate = setImmediate(run);
        return () => clearImmediate(immediate);
      }
      const timer = { atMs: this.nowMs + delayMs, run };
      this.#timers.push(timer);
      return () => {
        this.#timers = this.#timers.filter((other) => other !== timer);
      };
    },
    soon: (run) => void setImmediate(run),
  };

  /** Advances the clock, and runs every timer that becomes due. */
  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    await settled();
    for (;;) {
      const [next] = this.#timers.filter(({ atMs }) => atMs <= endMs).sort((left, right) => left.atMs - right.atMs);
      if (next === undefined) break;
      this.#timers = this.#timers.filter((timer) => timer !== next);
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.run();
      await settled();
    }
    this.nowMs = endMs;
  }
}

/** Calls to stores and streams take several turns of the event loop. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 30; turn++) await new Promise((resolve) => setImmediate(resolve));
}

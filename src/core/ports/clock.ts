/** `nowMs` is Unix time and may jump. `monotonicMs` never decreases and has fractions of a millisecond. */
export interface Clock {
  nowMs(): number;
  monotonicMs(): number;
}

/** Timers of the event loop. */
export interface Timers {
  /** Calls `run` once. Returns a function that cancels it. A timer in the `background` does not keep the process running. */
  after(delayMs: number, run: () => void, background?: "background"): () => void;
  /**
   * Calls `run` after the events that have already arrived, before the event loop waits for more. So requests that
   * arrive together can be handled together.
   */
  soon(run: () => void): void;
}

/** Random bytes, also for secrets. */
export interface Entropy {
  fill(into: Uint8Array): void;
}

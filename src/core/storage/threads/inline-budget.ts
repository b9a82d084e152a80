/** Failed attempts may use 1/50 of a thread's time, so each one blocks further attempts for 50 times its duration. */
const costFactor = 50;
/** Burst allowance: blocked time up to this is ignored, so that a few failures block nothing. */
const allowanceMs = 1_000;

/** Rate-limits the time that a thread wastes on failed attempts to run SQL inline. */
export class InlineBudget {
  /** Monotonic time at which the accumulated penalty of all failed attempts ends. */
  #blockedUntilMs = 0;

  add(startedMs: number, endedMs: number): void {
    this.#blockedUntilMs = Math.max(this.#blockedUntilMs, endedMs) + (endedMs - startedMs) * costFactor;
  }

  isExceeded(nowMs: number): boolean {
    return this.#blockedUntilMs > nowMs + allowanceMs;
  }
}

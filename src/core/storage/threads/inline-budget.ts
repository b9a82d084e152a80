/** Failed attempts may take 1/50 of a thread's time. So each blocks further attempts for 50 times its duration. */
const costFactor = 50;
/** Blocked time that is forgiven, so that a few failures block nothing. */
const allowanceMs = 1_000;

/** Limits the time that a thread spends on inline attempts that fail. */
export class InlineBudget {
  /** End of the time that all failed attempts together block; monotonic. */
  #blockedUntilMs = 0;

  add(startedMs: number, endedMs: number): void {
    this.#blockedUntilMs = Math.max(this.#blockedUntilMs, endedMs) + (endedMs - startedMs) * costFactor;
  }

  isExceeded(nowMs: number): boolean {
    return this.#blockedUntilMs > nowMs + allowanceMs;
  }
}

import type { Clock } from "../../../../src/core/ports/mod.ts";

/** A clock that only advances when it is read. */
export class WatchedClock implements Clock {
  passedMs = 0;
  /** Time per reading. */
  pollMs = 0;

  nowMs(): number {
    return 1_700_000_000_000;
  }

  monotonicMs(): number {
    this.passedMs += this.pollMs;
    return this.passedMs;
  }
}

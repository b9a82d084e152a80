/**
 * Measures how long a request has waited for its turn, for comparison with its `timeout`. The time in which it runs doesn't count, because
 * `db_timeout` limits that. An interval counts if the periodic checks at both of its ends find the request waiting, so that short
 * requests read no clock, and even a tiny `timeout` survives the ordinary hand-over between threads.
 */
export class WaitClock {
  #waitedMs = 0;
  /** Time of the previous check, or null unless that found the request waiting. */
  #checkedMs: number | null = null;

  /** Called at each check. Returns whether the request is waiting, and has waited for `waitMsMax` in all. */
  hasRunOut(nowMs: number, isWaiting: boolean, waitMsMax: number): boolean {
    if (isWaiting) this.#waitedMs += nowMs - (this.#checkedMs ?? nowMs);
    this.#checkedMs = isWaiting ? nowMs : null;
    return isWaiting && this.#waitedMs >= waitMsMax;
  }
}

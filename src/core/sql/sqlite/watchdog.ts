import type { Clock } from "../../ports/mod.ts";

/** An abort needs this many overdue checks. Elapsed time alone is not enough, because the process may have been paused. */
const checksMin = 2;
/** Grace period after SQLite has interrupted a statement. It is then rolling back, which preserves the request's earlier changes. */
const rollbackMsMax = 5_000;

/**
 * Decides when to abort a connection's statement by force. SQLite only checks for interrupts between VM steps, but a single step,
 * such as a call of `instr()`, can take hours, and so can preparing a statement. The checks injected into SQLite's loops
 * (`sql/wasm`) cover all of these. An abort loses the connection, so SQLite first gets a grace period to stop by itself.
 *
 * After an abort, the writer takes a new SQLite instance and reruns the rest of its group. A reader loses only that connection.
 */
export class Watchdog {
  readonly #clock: Clock;
  readonly #graceMs: number;
  /** The number of consecutive overdue checks, and the time of the first one. */
  #checks = 0;
  #firstCheckMs = 0;
  #isInterrupted = false;

  constructor(clock: Clock, graceMs = 100) {
    this.#clock = clock;
    this.#graceMs = graceMs;
  }

  /** Takes the result of a check, and returns whether the statement must be aborted now. */
  mustAbort(isOverdue: boolean): boolean {
    if (!isOverdue) {
      this.reset();
      return false;
    }
    const nowMs = this.#clock.monotonicMs();
    if (this.#checks++ === 0) this.#firstCheckMs = nowMs;
    const graceMs = this.#isInterrupted ? rollbackMsMax : this.#graceMs;
    return this.#checks >= checksMin && nowMs - this.#firstCheckMs >= graceMs;
  }

  /** Notes that SQLite's progress handler has interrupted the statement. */
  interrupted(): void {
    this.#isInterrupted = true;
  }

  /** Notes that the interrupted statement has ended. Later ones of its request have no grace period of their own. */
  rolledBack(): void {
    this.#isInterrupted = false;
  }

  reset(): void {
    this.#isInterrupted = false;
    this.#checks = 0;
  }
}

import type { Clock } from "../../ports/mod.ts";

/** Checks that must find the limit passed before an abort. Time alone is no proof, because the process may have been paused. */
const checksMin = 2;
/** Grace period of a statement that SQLite has interrupted. It is rolling its changes back, which keeps the request's earlier ones. */
const rollbackMsMax = 5_000;

/**
 * Decides when a connection's statement is aborted. SQLite looks for an interrupt only between the steps of its virtual
 * machine, but one step, such as a call of `instr()`, can take hours, and so can preparing a statement. The checks in SQLite's
 * loops (`sql/wasm`) reach all of these. An abort costs the connection, so SQLite first gets a grace period to stop by itself.
 */
export class Watchdog {
  readonly #clock: Clock;
  readonly #graceMs: number;
  /** Consecutive checks that have found the limit passed, and the time of the first one. */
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

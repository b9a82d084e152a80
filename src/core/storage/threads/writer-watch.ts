import { goDuration } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";

/** Time without a finished group after which the writer counts as stalled. It is above the 5 s that a bound user gets by default. */
const stalledMs = 6_000;

/**
 * Notices when the engine thread finishes no group of writes: a statement without a time limit runs on, or the disk hangs. All
 * other writes of the cluster wait meanwhile.
 */
export class WriterWatch {
  readonly #clock: Clock;
  readonly #log: (text: string) => void;
  /** Tickets of the groups that the engine has not finished, oldest first. */
  readonly #tickets: number[] = [];
  /** Monotonic time at which the engine could begin the oldest of them. */
  #sinceMs = 0;
  #isLogged = false;

  constructor(clock: Clock, log: (text: string) => void) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Time that the writer has spent on its current group, or 0 if it is idle. */
  get busyMs(): number {
    return this.#tickets.length === 0 ? 0 : this.#clock.monotonicMs() - this.#sinceMs;
  }

  get isStalled(): boolean {
    return this.busyMs >= stalledMs;
  }

  posted(ticket: number): void {
    if (this.#tickets.push(ticket) === 1) this.#sinceMs = this.#clock.monotonicMs();
  }

  /** Ignores entries that are not groups, and groups that ran on the main thread. */
  executed(ticket: number | null): void {
    if (ticket !== this.#tickets[0]) return;
    if (this.#isLogged) this.#log(`the writer is working again after ${goDuration(Math.round(this.busyMs))}`);
    this.#isLogged = false;
    this.#tickets.shift();
    this.#sinceMs = this.#clock.monotonicMs();
  }

  /** Logs a stall once. Call it at regular intervals while requests are in progress. */
  check(): void {
    if (this.#isLogged || !this.isStalled) return;
    this.#isLogged = true;
    this.#log(
      `the writer has made no progress for ${goDuration(stalledMs)}, and all writes wait. Either the disk hangs, or a statement ` +
        "without a time limit is running: disconnect its client, and set db_timeout or the database's timeout_ms",
    );
  }
}

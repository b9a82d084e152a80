import type { Clock } from "../../ports/mod.ts";
import type { RunLimit } from "../../sql/results/mod.ts";
import { inline } from "./inline-policy.ts";

/** Thrown through SQLite when it reads a page after the deadline, because one bytecode step can read any number of pages. */
export class DeadlineExceeded extends Error {}

/** A deadline for statements on the main thread. */
export class StatementDeadline implements RunLimit {
  readonly #clock: Clock;
  readonly #pausesMax: number;
  #dueMs = 0;
  /** The time of the last check, and the number of pauses that may still extend the deadline. */
  #checkedMs = 0;
  #pausesLeft = 0;
  #checksMin = 0;
  #checks = 0;
  #hasStopped = false;

  /** The first `pausesMax` pauses of each statement extend its deadline. */
  constructor(clock: Clock, pausesMax = 0) {
    this.#clock = clock;
    this.#pausesMax = pausesMax;
  }

  /** Sets the deadline. The first `checksMin` checks always pass: a delay after so little work is due to the disk or the OS. */
  begin(dueMs: number, checksMin = 0): void {
    this.#dueMs = dueMs;
    this.#checksMin = checksMin;
    this.#checks = 0;
    this.#pausesLeft = checksMin === 0 ? this.#pausesMax : 0;
    if (this.#pausesLeft > 0) this.#checkedMs = this.#clock.monotonicMs();
    this.#hasStopped = false;
  }

  /** Number of checks so far. */
  get checks(): number {
    return this.#checks;
  }

  /** Whether a check came after the deadline. */
  get hasStopped(): boolean {
    return this.#hasStopped;
  }

  stopReason(): "stopped" | null {
    this.#checks++;
    this.#hasStopped ||= this.#checks > this.#checksMin && this.#isOverdue();
    return this.#hasStopped ? "stopped" : null;
  }

  #isOverdue(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const sinceCheckMs = nowMs - this.#checkedMs;
    this.#checkedMs = nowMs;
    if (sinceCheckMs > inline.pauseMs && this.#pausesLeft-- > 0) this.#dueMs += sinceCheckMs;
    return nowMs >= this.#dueMs + (this.#checks <= inline.coldChecksMax ? inline.coldMs : 0);
  }

  /** See `ConnectionOptions`. Throws DeadlineExceeded. */
  readonly onPageRead = (): void => {
    if (this.stopReason() !== null) throw new DeadlineExceeded();
  };
}

import type { Clock } from "../../ports/mod.ts";
import type { RunLimit } from "../../sql/results/mod.ts";

/** Thrown through SQLite when it reads a page after the deadline, because one bytecode step can read any number of pages. */
export class DeadlineExceeded extends Error {}

/** A deadline for statements on the main thread. */
export class StatementDeadline implements RunLimit {
  readonly #clock: Clock;
  #dueMs = 0;
  #checksMin = 0;
  #checks = 0;
  #hasStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sets the deadline. The first `checksMin` checks always pass: a delay after so little work is due to the disk or the OS. */
  begin(dueMs: number, checksMin = 0): void {
    this.#dueMs = dueMs;
    this.#checksMin = checksMin;
    this.#checks = 0;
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
    this.#hasStopped ||= this.#checks > this.#checksMin && this.#clock.monotonicMs() >= this.#dueMs;
    return this.#hasStopped ? "stopped" : null;
  }

  /** See `ConnectionOptions`. Throws DeadlineExceeded. */
  readonly onPageRead = (): void => {
    if (this.stopReason() !== null) throw new DeadlineExceeded();
  };
}

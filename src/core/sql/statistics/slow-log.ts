import { goDuration, type LogFields, logFields } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { Allowance } from "./allowance.ts";
import type { StatementNote } from "./statement-notes.ts";

const linesInBurst = 10;
const linesPerSecond = 1;

/** The slow query log of one thread. */
export class SlowLog {
  /** Shortest reported duration. */
  readonly slowMs: number;
  readonly #clock: Clock;
  readonly #lines = new Allowance(linesInBurst, linesPerSecond);
  #skipped = 0;

  constructor(slowMs: number, clock: Clock) {
    this.slowMs = slowMs;
    this.#clock = clock;
  }

  /** Returns null if the thread has logged too much. */
  noteOf(elapsedMs: number, summary: string, fields: LogFields, part: number | null): StatementNote | null {
    if (!this.#lines.take(1, this.#clock.monotonicMs())) {
      this.#skipped++;
      return null;
    }
    const skipped = this.#skipped;
    this.#skipped = 0;
    return {
      type: "slow",
      part,
      text: `${goDuration(Math.round(elapsedMs))}: ${summary}${logFields(fields)}`,
      skipped,
    };
  }
}

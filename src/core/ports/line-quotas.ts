import type { Timers } from "./clock.ts";

/** Beyond this number of counts, omitted lines are counted by their subject alone. */
const omissionsMax = 20;

/** Rate-limits log lines in windows of time. A line must fit all of its quotas, and an omitted line uses up none. */
export class LineQuotas {
  readonly #windowMs: number;
  readonly #timers: Pick<Timers, "after">;
  readonly #reportOmitted: (subject: string, count: number) => void;
  readonly #used = new Map<string, number>();
  readonly #omitted = new Map<string, number>();
  #cancelTimer: (() => void) | null = null;

  constructor(
    windowMs: number,
    timers: Pick<Timers, "after">,
    reportOmitted: (subject: string, count: number) => void,
  ) {
    this.#windowMs = windowMs;
    this.#timers = timers;
    this.#reportOmitted = reportOmitted;
  }

  /** Returns whether a line may be written. If not, it is counted under `subject` followed by `detail`. */
  take(quotas: readonly (readonly [key: string, linesMax: number])[], subject: string, detail = ""): boolean {
    this.#cancelTimer ??= this.#timers.after(this.#windowMs, () => this.endWindow(), "background");
    if (quotas.every(([key, linesMax]) => (this.#used.get(key) ?? 0) < linesMax)) {
      for (const [key] of quotas) increment(this.#used, key);
      return true;
    }
    const detailed = subject + detail;
    increment(this.#omitted, this.#omitted.has(detailed) || this.#omitted.size < omissionsMax ? detailed : subject);
    return false;
  }

  /** Reports how many lines were omitted, and renews the quotas. */
  endWindow(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    for (const [subject, count] of this.#omitted) this.#reportOmitted(subject, count);
    this.#omitted.clear();
    this.#used.clear();
  }
}

function increment(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}

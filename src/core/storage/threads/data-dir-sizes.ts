import type { Clock, RuntimePorts, Timers } from "../../ports/mod.ts";
import type { DirSizes } from "../work/mod.ts";

/** How long `/status` waits for the background thread, which may be busy. It waits longer for the first measurement. */
const waitMsMax = 2;
const firstWaitMsMax = 1000;
/** Sizes are cached for this long. */
const ageMsMax = 1000;

/** Disk usage of the data directory, measured by the background thread. */
export class DataDirSizes {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #measure: () => void;
  newest: DirSizes = {
    dirBytes: 0,
    databaseBytes: 0,
    databaseModifiedMs: 0,
    logBytes: 0,
    changeBytes: 0,
    savedCopies: [],
  };
  #measuredMs = Number.NEGATIVE_INFINITY;
  /** Pending callers of `current`, who all share one measurement. */
  readonly #waiting: (() => void)[] = [];

  /** `measure` starts a measurement, whose result goes to `measured`. */
  constructor({ clock, timers }: Pick<RuntimePorts, "clock" | "timers">, measure: () => void) {
    this.#clock = clock;
    this.#timers = timers;
    this.#measure = measure;
  }

  /** Returns the current sizes, or the last known ones if measuring takes too long. */
  current(): Promise<DirSizes> {
    if (this.#clock.monotonicMs() - this.#measuredMs < ageMsMax) return Promise.resolve(this.newest);
    return new Promise((resolve) => {
      const answer = (): void => {
        cancel();
        resolve(this.newest);
      };
      const cancel = this.#timers.after(Number.isFinite(this.#measuredMs) ? waitMsMax : firstWaitMsMax, answer);
      this.#waiting.push(answer);
      if (this.#waiting.length === 1) this.#measure();
    });
  }

  measured(sizes: DirSizes): void {
    this.newest = sizes;
    this.#measuredMs = this.#clock.monotonicMs();
    for (const answer of this.#waiting.splice(0)) answer();
  }
}

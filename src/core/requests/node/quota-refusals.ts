import { type Clock, LimitedLog, type Logger, type Timers } from "../../ports/mod.ts";

const databasesMax = 1_000;
const keptMs = 24 * 3_600_000;

/** Tells the operator which named databases have failed a write because of their size quota. */
export class QuotaRefusals {
  readonly #clock: Clock;
  readonly #log: LimitedLog;
  /** The Unix time of each database's last refusal, oldest first. */
  readonly #timesMs = new Map<string, number>();

  constructor(log: Logger, { clock, timers }: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = clock;
    this.#log = new LimitedLog("quotas", log, timers);
  }

  add(database: string, bytesMax: number): void {
    const problem = `database ${database} has reached its quota of ${bytesMax} bytes, so a write failed`;
    this.#log.add(database, `${problem}; delete rows or raise its bytes_max`);
    this.#timesMs.delete(database);
    const [oldest = ""] = this.#timesMs.keys();
    if (this.#timesMs.size >= databasesMax) this.#timesMs.delete(oldest);
    this.#timesMs.set(database, this.#clock.nowMs());
  }

  /** The databases with a refusal in the last day, and its Unix time. */
  get recent(): readonly (readonly [database: string, timeMs: number])[] {
    return [...this.#timesMs].filter(([, timeMs]) => this.#clock.nowMs() - timeMs < keptMs);
  }
}

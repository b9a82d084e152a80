import { withoutSecrets } from "../../base/mod.ts";
import type { Logger, Timers } from "../../ports/mod.ts";

const periodMinutes = 10;
const lineLengthMax = 500;
/** Lines in a period. Anybody can cause a refusal, so those have their own limit and can't displace the lines about admitted guests. */
const linesMax = {
  connections: { perSource: 8, total: 200 },
  refusals: { perSource: 1, total: 50 },
} as const;

/** A rate-limited log. The limit for each source keeps a device that reconnects in a loop from hiding the others. */
export class GuestLog {
  readonly #topic: keyof typeof linesMax;
  readonly #log: Logger;
  readonly #timers: Pick<Timers, "after">;
  readonly #linesBySource = new Map<string, number>();
  #lines = 0;
  #omitted = 0;

  constructor(topic: keyof typeof linesMax, log: Logger, timers: Pick<Timers, "after">) {
    this.#topic = topic;
    this.#log = log;
    this.#timers = timers;
  }

  /** `text` may quote what a guest has sent. */
  add(source: string, text: string): void {
    const { perSource, total } = linesMax[this.#topic];
    const lines = this.#linesBySource.get(source) ?? 0;
    if (lines >= perSource || this.#lines >= total) {
      this.#omitted++;
      return;
    }
    if (this.#lines === 0) this.#timers.after(periodMinutes * 60_000, () => this.#endPeriod(), "background");
    this.#lines++;
    this.#linesBySource.set(source, lines + 1);
    this.#log.log(
      "guests",
      withoutSecrets(text)
        .slice(0, lineLengthMax)
        .replace(/\p{Cc}/gu, " "),
    );
  }

  #endPeriod(): void {
    if (this.#omitted > 0)
      this.#log.log(
        "guests",
        `lines about ${this.#topic} omitted in the last ${periodMinutes} minutes: ${this.#omitted}`,
      );
    this.#linesBySource.clear();
    this.#lines = 0;
    this.#omitted = 0;
  }
}

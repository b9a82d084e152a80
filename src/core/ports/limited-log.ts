import { withoutSecrets } from "../base/mod.ts";
import type { Timers } from "./clock.ts";
import type { Logger } from "./logger.ts";

const periodMinutes = 10;
const lineLengthMax = 500;
/** Lines in a period. Anybody can cause a refusal, so those have their own limit and can't displace the lines about admitted guests. */
const topics = {
  connections: { module: "guests", perSource: 8, total: 200 },
  refusals: { module: "guests", perSource: 1, total: 50 },
  quotas: { module: "quota", perSource: 1, total: 100 },
} as const;

/** A rate-limited log. The limit for each source keeps a device or tenant that retries in a loop from hiding the others. */
export class LimitedLog {
  readonly #topic: keyof typeof topics;
  readonly #log: Logger;
  readonly #timers: Pick<Timers, "after">;
  readonly #linesBySource = new Map<string, number>();
  #lines = 0;
  #omitted = 0;

  constructor(topic: keyof typeof topics, log: Logger, timers: Pick<Timers, "after">) {
    this.#topic = topic;
    this.#log = log;
    this.#timers = timers;
  }

  /** `text` may quote what a guest has sent. */
  add(source: string, text: string): void {
    const { perSource, total } = topics[this.#topic];
    const lines = this.#linesBySource.get(source) ?? 0;
    if (lines >= perSource || this.#lines >= total) {
      this.#omitted++;
      return;
    }
    if (this.#lines === 0) this.#timers.after(periodMinutes * 60_000, () => this.#endPeriod(), "background");
    this.#lines++;
    this.#linesBySource.set(source, lines + 1);
    this.#log.log(
      topics[this.#topic].module,
      withoutSecrets(text)
        .slice(0, lineLengthMax)
        .replace(/\p{Cc}/gu, " "),
    );
  }

  #endPeriod(): void {
    if (this.#omitted > 0)
      this.#log.log(
        topics[this.#topic].module,
        `lines about ${this.#topic} omitted in the last ${periodMinutes} minutes: ${this.#omitted}`,
      );
    this.#linesBySource.clear();
    this.#lines = 0;
    this.#omitted = 0;
  }
}

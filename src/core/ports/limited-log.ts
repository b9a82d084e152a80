import { logPhrase } from "../base/mod.ts";
import type { Timers } from "./clock.ts";
import { LineQuotas } from "./line-quotas.ts";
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
  readonly #quotas: LineQuotas;

  constructor(topic: keyof typeof topics, log: Logger, timers: Pick<Timers, "after">) {
    this.#topic = topic;
    this.#log = log;
    this.#quotas = new LineQuotas(periodMinutes * 60_000, timers, (subject, count) =>
      log.log(topics[topic].module, `lines about ${subject} omitted in the last ${periodMinutes} minutes: ${count}`),
    );
  }

  /** `text` may quote what a guest has sent. */
  add(source: string, text: string): void {
    const { module, perSource, total } = topics[this.#topic];
    const limits = [
      [`source ${source}`, perSource],
      ["total", total],
    ] as const;
    if (this.#quotas.take(limits, this.#topic)) this.#log.log(module, logPhrase(text).slice(0, lineLengthMax));
  }
}

/**
 * SQLite reports no row changes for virtual tables and views, so a receiver that selects one waits in vain. That is no error, because its
 * other tables work, but it deserves a warning. Clients can create tables and open streams at will, so the warnings are rate-limited.
 */
import type { Clock, Logger } from "../ports/mod.ts";
import type { ChangedTable } from "../storage/rows/mod.ts";

const periodMs = 3_600_000;
const warningsPerPeriod = 20;
const nameLengthMax = 100;

/** Returns the name of the FTS5 or R-Tree table to which a recorded shadow table belongs, or null for other tables. */
export const virtualTableOf = ({ name, isInternal }: ChangedTable): string | null =>
  isInternal ? (/^(.+)_(?:content|docsize|config|rowid|node)$/s.exec(name)?.[1] ?? null) : null;

/** Logs each warning at most once per period. */
export class UnreportedTables {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #logged = new Set<string>();
  #periodEndMs = Number.NEGATIVE_INFINITY;

  constructor({ clock, log }: { readonly clock: Clock; readonly log: Logger }) {
    this.#clock = clock;
    this.#log = log;
  }

  /** `selector` is the subject of the sentence, such as "a change stream". */
  warn(selector: string, kind: "virtual table" | "view", name: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#periodEndMs) {
      this.#logged.clear();
      this.#periodEndMs = nowMs + periodMs;
    }
    const fact = `${selector} selects the ${kind} ${JSON.stringify(name.slice(0, nameLengthMax))}`;
    if (this.#logged.has(fact) || this.#logged.size >= warningsPerPeriod) return;
    this.#logged.add(fact);
    this.#log.log(
      "changes",
      `warning: ${fact}, whose rows are never reported: follow the table that its data comes from, or use a live query`,
    );
  }
}

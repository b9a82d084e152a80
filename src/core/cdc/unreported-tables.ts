/**
 * SQLite reports no row changes for virtual tables, so a webhook whose filter matches one waits in vain. The filter can't be refused,
 * because it is a pattern for future tables too. Clients can create tables at will, so the warnings are rate-limited.
 */
import type { Clock, Logger } from "../ports/mod.ts";
import type { ChangedTable } from "../storage/rows/mod.ts";

const periodMs = 3_600_000;
const warningsPerPeriod = 20;
const nameLengthMax = 100;

/** Returns the name of the FTS5 or R-Tree table to which a recorded shadow table belongs, or null for other tables. */
export const virtualTableOf = ({ name, isInternal }: Pick<ChangedTable, "name" | "isInternal">): string | null =>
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

  warn(name: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= this.#periodEndMs) {
      this.#logged.clear();
      this.#periodEndMs = nowMs + periodMs;
    }
    const fact = `the webhook's table_filter selects the virtual table ${JSON.stringify(name.slice(0, nameLengthMax))}`;
    if (this.#logged.has(fact) || this.#logged.size >= warningsPerPeriod) return;
    this.#logged.add(fact);
    this.#log.log(
      "changes",
      `warning: ${fact}, whose rows are never reported: follow the table that its data comes from, or use a live query`,
    );
  }
}

import { logIndex } from "../../../src/core/base/mod.ts";
import { type ClusterSettings, EntryKind, firstSettings, settingsOf } from "../../../src/core/storage/log/mod.ts";
import { recordedRows } from "../../../src/core/storage/log/pages-body.ts";
import type { LoggedEntry } from "./log-mirror.ts";

/** Settings in force in all logs, and the checks of the entries that depend on them. */
export class RecordedChanges {
  /** Settings after an entry, by its chain. Missing: the first ones. */
  readonly #settings = new Map<bigint, ClusterSettings>();

  /** Returns whether the next entry after this one must have its row changes. */
  isOnAfter(entry: Pick<LoggedEntry, "chain">): boolean {
    return this.#after(entry).capture !== null;
  }

  /** Returns whether changes were recorded without a break from entry `index` to this one. */
  areOnSince(index: number, entry: Pick<LoggedEntry, "chain">): boolean {
    const { capture } = this.#after(entry);
    return capture !== null && capture.since <= index;
  }

  /** Handles an entry that a node has written after `before`. Returns a fault, or null. */
  wrote(entry: LoggedEntry, before: LoggedEntry, kind: number, body: Uint8Array<ArrayBuffer>): string | null {
    const known = this.#after(before);
    const settings = kind === EntryKind.settings ? settingsOf({ index: logIndex(entry.index), body }) : known;
    if (settings !== firstSettings) this.#settings.set(entry.chain, settings);
    const name = `entry ${entry.index} of term ${entry.term}`;
    const [from, to] = [known.webhook?.through ?? 0, settings.webhook?.through ?? Number.POSITIVE_INFINITY];
    if (to < from) return `${name} moves the webhook's position back from ${from} to ${to}`;
    const isOn = known.capture !== null;
    if (kind !== EntryKind.pages || recordedRows(body).rows.length > 0 === isOn) return null;
    return `${name} has ${isOn ? "no " : ""}row changes`;
  }

  #after({ chain }: Pick<LoggedEntry, "chain">): ClusterSettings {
    return this.#settings.get(chain) ?? firstSettings;
  }
}

import type { LogIndex } from "../../base/mod.ts";
import { type ClusterSettings, firstSettings, type SettingsEntry, settingsOf } from "../log/mod.ts";

/** The cluster's settings according to this node's log. */
export class SettingsHistory {
  #current = firstSettings;
  /** Entries that are not committed yet, ascending. */
  #ahead: readonly SettingsEntry[];
  #restarts = 0;
  readonly #watchers = new Set<() => void>();

  /** `entries` are those of the recovered log, of which all up to `commitIndex` are committed. */
  constructor(entries: readonly SettingsEntry[], commitIndex: LogIndex) {
    this.#ahead = entries;
    this.commit(commitIndex);
  }

  /** The newest committed settings. */
  get current(): ClusterSettings {
    return this.#current;
  }

  /** The newest settings in the log, committed or not. A new leader will commit them. */
  get newest(): ClusterSettings {
    const entry = this.#ahead.at(-1);
    return entry === undefined ? this.#current : settingsOf(entry);
  }

  /** Whether named databases are enabled. Uncommitted entries count. */
  get mayHaveDatabases(): boolean {
    return this.#current.databases ?? this.#ahead.some((entry) => settingsOf(entry).databases);
  }

  /** The same for tokens. */
  get mayHaveTokens(): boolean {
    return this.newest.tokens === true;
  }

  /** Whether all changes of settings in the log are committed. */
  get isSettled(): boolean {
    return this.#ahead.length === 0;
  }

  /** Number of snapshots that have replaced the log. */
  get restarts(): number {
    return this.#restarts;
  }

  /** Calls `watcher` after each change of `current`. Returns a function that unsubscribes. */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher);
    return () => this.#watchers.delete(watcher);
  }

  /** Adds entries that were appended to the log. The caller must filter out reports about entries truncated since. */
  logged(entries: readonly SettingsEntry[]): void {
    if (entries.length > 0) this.#ahead = [...this.#ahead, ...entries];
  }

  /** Drops the entries from `from` on, because the log is being truncated. */
  cut(from: LogIndex): void {
    if (this.#ahead.length > 0) this.#ahead = this.#ahead.filter(({ index }) => index < from);
  }

  commit(through: LogIndex): void {
    const newest = this.#ahead.findLast(({ index }) => index <= through);
    if (newest === undefined) return;
    this.#ahead = this.#ahead.filter(({ index }) => index > through);
    this.#set(newest);
  }

  /** Called when a snapshot replaces the log. `settings` are those in effect at the snapshot. */
  restart(settings: SettingsEntry | null): void {
    this.#ahead = [];
    this.#restarts++;
    this.#set(settings);
  }

  #set(committed: SettingsEntry | null): void {
    this.#current = committed === null ? firstSettings : settingsOf(committed);
    for (const watcher of [...this.#watchers]) watcher();
  }
}

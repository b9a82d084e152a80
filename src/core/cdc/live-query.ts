import { freeBytes, type Hasher, type LogIndex, logIndex, protocolTexts, type Reservation } from "../base/mod.ts";
import type { RequestOptions, WatchedResult } from "../service/mod.ts";
import type { ChangedPages } from "./changed-pages.ts";
import { QueryResult } from "./query-result.ts";

/** A query waits this many times its last run's duration before it runs again, so it uses at most a fifth of a thread. */
const restFactor = 4;
/** Slower queries run separately, so that they don't delay quick ones. */
const shortMsMax = 20;

const noMemory = new TextEncoder().encode('{"error":"not enough memory for the results of live queries"}');
const canceledEntry = new TextEncoder().encode(JSON.stringify({ error: protocolTexts.ended }));

/** A client of a live query. */
export interface Watcher {
  /** Minimum interval between two runs. */
  readonly intervalMs: number;
  /** Interval at which the query reruns even without a commit, or Infinity for never. */
  readonly refreshMs: number;
  /** Called when the result has changed. */
  changed(): void;
}

/** One query, for all clients that watch it. */
export class LiveQuery {
  readonly sql: string;
  readonly options: RequestOptions["options"];
  readonly watchers = new Set<Watcher>();
  /** Null until the first run. */
  result: QueryResult | null = null;
  /** True if the result is an error because SQLite does not run the statement as a query. */
  isRefused = false;
  isRunning = false;
  /** Whether the result may be out of date. */
  isStale = true;
  /** The same after a change that is not a commit. A run that has already begun doesn't make up for it. */
  isOutdated = false;
  /** The memory reserved for the result and its list of pages. */
  readonly memory: Reservation;
  readonly #hasher: Hasher;
  #index = logIndex(0);
  #firstPage = 0n;
  #pages: WatchedResult["pages"] = "all";
  #endedMs = Number.NEGATIVE_INFINITY;
  #tookMs = 0;
  #isCanceled = false;
  #hasFailed = false;

  constructor(sql: string, options: RequestOptions["options"], hasher: Hasher, memory: Reservation) {
    this.memory = memory;
    this.sql = sql;
    this.options = options;
    this.#hasher = hasher;
  }

  /** A query whose last run has failed as a whole may be the cause, as when it needs a corrupt page, so it runs alone. */
  get mayShareRun(): boolean {
    return this.#tookMs <= shortMsMax && !this.#hasFailed;
  }

  /** Time of the next run, or Infinity if only a commit can trigger one. */
  get dueMs(): number {
    if (this.isRunning || this.#isCanceled) return Number.POSITIVE_INFINITY;
    const intervalMs = this.#least((watcher) => watcher.intervalMs);
    const refreshMs = this.isStale || this.isOutdated ? 0 : this.#least((watcher) => watcher.refreshMs);
    return this.#endedMs + Math.max(intervalMs, restFactor * this.#tookMs, refreshMs);
  }

  /** Marks the query as stale if a page that it read has changed since. */
  check(changed: ChangedPages): void {
    this.isStale ||= changed.includesAny(this.#pages, this.#index);
  }

  /** Compares page 1, as it is at `index`, with the one that the query saw. */
  checkFirstPage(firstPage: bigint, index: LogIndex): void {
    this.isStale ||= index > this.#index && firstPage !== this.#firstPage;
  }

  began(): void {
    this.isRunning = true;
    this.isStale ||= this.isOutdated;
    this.isOutdated = false;
  }

  /** Records the outcome of a run. */
  ran({ entry, pages, isRefused, tookMs }: WatchedResult, index: LogIndex, firstPage: bigint, nowMs: number): void {
    this.#index = index;
    this.#firstPage = firstPage;
    const bytes = entry.length + (pages === "all" ? 0 : pages.byteLength);
    const fits = this.watchers.size > 0 && this.memory.covers(bytes);
    this.memory.resize(fits ? bytes : 0);
    if (!fits) freeBytes(entry);
    this.#pages = fits ? pages : "all";
    this.#tookMs = tookMs;
    this.isRefused = isRefused;
    this.isStale = false;
    this.#hasFailed = false;
    this.#ended(nowMs);
    const result = new QueryResult(index, fits ? entry : noMemory, this.#hasher);
    if (result.isSame(this.result)) return;
    this.result = result;
    for (const watcher of this.watchers) watcher.changed();
  }

  /** An administrator has ended the run. The error remains the query's result until its last watcher leaves. */
  cancel(index: LogIndex, nowMs: number): void {
    this.#isCanceled = true;
    this.ran({ entry: canceledEntry.slice(), pages: "all", isRefused: true, tookMs: 0 }, index, this.#firstPage, nowMs);
  }

  /** The run is over without a result. */
  failed(nowMs: number): void {
    this.#hasFailed = true;
    this.#ended(nowMs);
  }

  #ended(nowMs: number): void {
    this.isRunning = false;
    this.#endedMs = nowMs;
  }

  #least(timeOf: (watcher: Watcher) => number): number {
    let least = Number.POSITIVE_INFINITY;
    for (const watcher of this.watchers) least = Math.min(least, timeOf(watcher));
    return least;
  }
}

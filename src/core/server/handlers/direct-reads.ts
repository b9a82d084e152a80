import type { NodeHost, NodeThreads } from "../../cluster/host/mod.ts";
import { isOnlyVoter } from "../../consensus/raft/mod.ts";
import { type Timers, yieldToEvents } from "../../ports/mod.ts";
import type { RequestOptions } from "../../service/mod.ts";
import type { DirectRow } from "../../storage/reader/mod.ts";

type Consistency = Pick<RequestOptions, "level" | "freshnessMs" | "freshnessStrict">;

/** Time limit of an inline read, if there are reader threads to fall back on. */
const readMs = 25;
/** Yield to the event loop after this long, or a loop of reads would starve the application's timers and connections. */
const turnMs = 10;

/**
 * Direct reads for the embedded library. While this node is the only voter, its latest snapshot contains every commit, so a read needs no
 * coordination. Nor does a read at the level `none`.
 *
 * Such reads skip the request machinery altogether, in any database. The last named database stays open, and switching to another costs
 * about as much as three point reads.
 */
export class DirectReads {
  readonly #host: NodeHost;
  readonly #timers: Timers;
  readonly #limitMs: number;
  #isLoaded = false;
  /** Time of the first read in this event loop iteration, or null. */
  #turnSinceMs: number | null = null;

  constructor(host: NodeHost, timers: Timers, threads: NodeThreads) {
    this.#host = host;
    this.#timers = timers;
    this.#limitMs = threads === "callerThread" ? Number.POSITIVE_INFINITY : readMs;
  }

  /** Returns null if the read must go through `Service.submit` instead, which also reports any error. */
  async query(
    sql: string,
    values: readonly unknown[],
    database?: string,
    consistency?: Consistency,
  ): Promise<DirectRow[] | null> {
    if (!this.#isPossible(database, consistency)) return null;
    if (!this.#isLoaded) await this.#host.shortReads.load();
    this.#isLoaded = true;
    await this.turn();
    return this.#isPossible(database, consistency)
      ? this.#host.shortReads.query({ sql, values, database }, this.#limitMs)
      : null;
  }

  /** Yields to the event loop if reads have occupied the thread for `turnMs`. */
  async turn(): Promise<void> {
    const nowMs = this.#host.nowMs();
    if (this.#turnSinceMs === null) {
      this.#turnSinceMs = nowMs;
      this.#timers.soon(() => {
        this.#turnSinceMs = null;
      });
    } else if (nowMs - this.#turnSinceMs >= turnMs) await yieldToEvents(this.#timers);
  }

  #isPossible(database: string | undefined, consistency?: Consistency): boolean {
    const { isOpen, cluster } = this.#host;
    if (isOpen && database === undefined && this.#host.store.overlays?.isInUse === true) return false;
    if (consistency?.level === "none") return isOpen && this.#host.mayReadNow(consistency);
    return isOpen && cluster.role === "leader" && isOnlyVoter(cluster.configuration, cluster.id);
  }
}

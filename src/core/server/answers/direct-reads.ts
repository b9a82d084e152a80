import type { NodeHost, NodeThreads } from "../../cluster/host/mod.ts";
import { isLoneVoter } from "../../consensus/raft/mod.ts";
import { endOfTurn, type Timers } from "../../ports/mod.ts";
import type { DirectRow } from "../../storage/reader/mod.ts";

/** Time for one read on the caller's thread, if other threads can take it over. */
const readMs = 25;
/** Time after which the caller's other work has a turn. Otherwise a loop of reads would hold up its timers and connections. */
const turnMs = 10;

/**
 * Reads of the program that contains the node. While the node is the only voter, its newest snapshot has everything that was
 * committed, so no other node is asked.
 */
export class DirectReads {
  readonly #host: NodeHost;
  readonly #timers: Timers;
  readonly #limitMs: number;
  #isLoaded = false;
  /** Null: no read has come in this turn of the event loop. */
  #turnSinceMs: number | null = null;

  constructor(host: NodeHost, timers: Timers, threads: NodeThreads) {
    this.#host = host;
    this.#timers = timers;
    this.#limitMs = threads === "callerThread" ? Number.POSITIVE_INFINITY : readMs;
  }

  /** Returns null if the read must go through `Service.submit`, which also has its error. */
  async query(sql: string, values: readonly unknown[]): Promise<DirectRow[] | null> {
    if (!this.#isPossible) return null;
    if (!this.#isLoaded) await this.#host.shortReads.load();
    this.#isLoaded = true;
    await this.turn();
    return this.#isPossible ? this.#host.shortReads.query(sql, values, this.#limitMs) : null;
  }

  /** Lets the caller's other work have a turn, if reads have kept the thread for long. */
  async turn(): Promise<void> {
    const nowMs = this.#host.nowMs();
    if (this.#turnSinceMs === null) {
      this.#turnSinceMs = nowMs;
      this.#timers.soon(() => {
        this.#turnSinceMs = null;
      });
    } else if (nowMs - this.#turnSinceMs >= turnMs) await endOfTurn(this.#timers);
  }

  get #isPossible(): boolean {
    const { isOpen, cluster } = this.#host;
    return isOpen && cluster.role === "leader" && isLoneVoter(cluster.configuration, cluster.id);
  }
}

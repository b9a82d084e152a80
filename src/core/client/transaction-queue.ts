import type { Timers } from "../ports/mod.ts";
import { ConcurrencyLimiter } from "./concurrency-limiter.ts";
import type { TransactionMode } from "./database.ts";
import { failure } from "./failure.ts";

/** The number of transactions that may wait in each queue. */
const waitingMax = 10_000;
/** One transaction holds the write lock, and a second is already at the node to take it over without delay. */
const writersMax = 2;
/** Added to the time after which the node ends a transaction that blocks other writers. */
const marginMs = 1_000;

const full = (): Error =>
  failure("TRANSACTION_BUSY", `${waitingMax} transactions are waiting already: begin fewer at a time`);

/**
 * Queues transactions in the client, so that the application can start more than the node keeps open. If they were all
 * sent at once, most would time out at the node while waiting for the write lock.
 */
export class TransactionQueue {
  readonly timers: Pick<Timers, "after">;
  readonly #writers: ConcurrencyLimiter;
  readonly #others: ConcurrencyLimiter;
  readonly #newWriters: () => ConcurrencyLimiter;
  /** A queue of writers for each named database, because each has its own write lock. */
  readonly #named = new Map<string, { readonly queue: ConcurrencyLimiter; count: number }>();

  constructor(
    timers: Pick<Timers, "after">,
    { openMax, lockMsMax }: { readonly openMax: number; readonly lockMsMax: number },
  ) {
    this.timers = timers;
    const writers = Math.max(1, Math.min(writersMax, openMax - 1));
    const others = openMax - writers;
    const limits = { waitingMax, stallTimeoutMs: lockMsMax + marginMs, full };
    this.#newWriters = () => new ConcurrencyLimiter(timers, { ...limits, runningMax: writers });
    this.#writers = this.#newWriters();
    this.#others = others > 0 ? new ConcurrencyLimiter(timers, { ...limits, runningMax: others }) : this.#writers;
  }

  /** Runs transactions in the order of the calls, as slots become free. */
  run<T>(mode: TransactionMode, transaction: () => Promise<T>, database: string | null = null): Promise<T> {
    if (mode !== "immediate") return this.#others.run(transaction);
    return database === null ? this.#writers.run(transaction) : this.#runNamed(database, transaction);
  }

  async #runNamed<T>(database: string, transaction: () => Promise<T>): Promise<T> {
    const writers = this.#named.get(database) ?? { queue: this.#newWriters(), count: 0 };
    this.#named.set(database, writers);
    writers.count++;
    try {
      return await writers.queue.run(() => this.#others.run(transaction));
    } finally {
      if (--writers.count === 0) this.#named.delete(database);
    }
  }

  /** Rejects all queued transactions. */
  close(): void {
    for (const queue of [this.#writers, this.#others]) queue.close();
    for (const { queue } of this.#named.values()) queue.close();
  }
}

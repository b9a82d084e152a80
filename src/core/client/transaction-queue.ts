import type { Timers } from "../ports/mod.ts";
import { type AttemptMode, failure } from "./calls/mod.ts";
import { ConcurrencyLimiter } from "./concurrency-limiter.ts";

/** The number of transactions that may wait in each queue. */
const waitingMax = 10_000;
/** One transaction holds the write lock, and a second is already at the node to take it over without delay. */
const writersMax = 2;
/** Added to the time after which the node ends a transaction that blocks other writers. */
const marginMs = 1_000;

export const tooManyWaiting = (): Error =>
  failure("TRANSACTION_BUSY", `${waitingMax} transactions are waiting already: begin fewer at a time`);

interface QueueLimits {
  readonly openMax: number;
  /** The node's `-tx-max`, if this client uses only a part of it. */
  readonly nodeOpenMax?: number;
  readonly lockMsMax: number;
}

/** Each named database has its own write lock and its own quota of open transactions. */
interface NamedQueues {
  readonly writers: ConcurrencyLimiter;
  readonly quota: ConcurrencyLimiter;
  count: number;
}

/**
 * Queues transactions in the client, so that the application can start more than the node keeps open. If they were all
 * sent at once, most would time out at the node while waiting for the write lock.
 */
export class TransactionQueue {
  readonly timers: Pick<Timers, "after">;
  readonly #writers: ConcurrencyLimiter;
  readonly #others: ConcurrencyLimiter;
  readonly #allNamed: ConcurrencyLimiter;
  readonly #newNamed: () => NamedQueues;
  readonly #named = new Map<string, NamedQueues>();

  constructor(timers: Pick<Timers, "after">, { openMax, nodeOpenMax = openMax, lockMsMax }: QueueLimits) {
    this.timers = timers;
    const writers = Math.max(1, Math.min(writersMax, openMax - 1));
    const others = openMax - writers;
    const limits = { waitingMax, stallTimeoutMs: lockMsMax + marginMs, full: tooManyWaiting };
    const limiter = (runningMax: number) => new ConcurrencyLimiter(timers, { ...limits, runningMax });
    this.#writers = limiter(writers);
    this.#others = others > 0 ? limiter(others) : this.#writers;
    // The node admits a named database's transaction only while twice as many slots are free as that database uses.
    this.#allNamed = limiter(Math.ceil(nodeOpenMax / 2));
    this.#newNamed = () => ({ writers: limiter(writers), quota: limiter(Math.ceil(nodeOpenMax / 4)), count: 0 });
  }

  /** Runs transactions in the order of the calls, as slots become free. */
  run<T>(mode: AttemptMode, transaction: () => Promise<T>, database: string | null = null): Promise<T> {
    if (database !== null) return this.#runNamed(mode, transaction, database);
    return (mode === "immediate" ? this.#writers : this.#others).run(transaction);
  }

  async #runNamed<T>(mode: AttemptMode, transaction: () => Promise<T>, database: string): Promise<T> {
    const queues = this.#named.getOrInsertComputed(database, () => this.#newNamed());
    queues.count++;
    const run = (): Promise<T> => queues.quota.run(() => this.#allNamed.run(() => this.#others.run(transaction)));
    try {
      return await (mode === "immediate" ? queues.writers.run(run) : run());
    } finally {
      if (--queues.count === 0) this.#named.delete(database);
    }
  }

  /** Rejects all queued transactions. */
  close(): void {
    const named = [...this.#named.values()].flatMap(({ writers, quota }) => [writers, quota]);
    for (const queue of [this.#writers, this.#others, this.#allNamed, ...named]) queue.close();
  }
}

import type { Timers } from "../ports/mod.ts";
import { ConcurrencyLimiter } from "./concurrency-limiter.ts";
import type { TransactionMode } from "./database.ts";
import { failure } from "./failure.ts";

/** Transactions that may wait in each line. */
const waitingMax = 10_000;
/** One has the write lock, and the next is already there when it gives the lock back. */
const writersMax = 2;
/** Time beyond that in which the node ends a transaction that keeps others from writing. */
const marginMs = 1_000;

const full = (): Error =>
  failure("TRANSACTION_BUSY", `${waitingMax} transactions are waiting already: begin fewer at a time`);

/**
 * Lets the program begin more transactions than the node keeps open. Those that wait need nothing but their place. If they all
 * went to the node at once, most of them would wait there for the write lock, until they fail.
 */
export class TransactionQueue {
  readonly timers: Pick<Timers, "after">;
  readonly #writers: ConcurrencyLimiter;
  readonly #others: ConcurrencyLimiter;
  readonly #newWriters: () => ConcurrencyLimiter;
  /** Writers of named databases, each of which has a lock of its own. */
  readonly #named = new Map<string, { readonly line: ConcurrencyLimiter; count: number }>();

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

  /** Runs a transaction when it has its turn, in the order of the calls. */
  run<T>(mode: TransactionMode, transaction: () => Promise<T>, database: string | null = null): Promise<T> {
    if (mode !== "immediate") return this.#others.run(transaction);
    return database === null ? this.#writers.run(transaction) : this.#runNamed(database, transaction);
  }

  async #runNamed<T>(database: string, transaction: () => Promise<T>): Promise<T> {
    const writers = this.#named.get(database) ?? { line: this.#newWriters(), count: 0 };
    this.#named.set(database, writers);
    writers.count++;
    try {
      return await writers.line.run(() => this.#others.run(transaction));
    } finally {
      if (--writers.count === 0) this.#named.delete(database);
    }
  }

  /** Refuses all that still wait. */
  close(): void {
    for (const line of [this.#writers, this.#others]) line.close();
    for (const { line } of this.#named.values()) line.close();
  }
}

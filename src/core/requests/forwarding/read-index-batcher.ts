import type { StopSignal } from "../../base/streams/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import { type Attempt, refusedAttempt } from "./leader-retry.ts";

/** A read that waits for an index from the leader. */
interface WaitingRead<T> {
  readonly limitMs: number;
  finish(attempt: Attempt<T>): void;
}

/** Calls the leader with a time limit. */
type IndexCall<T> = (limitMs: number) => Promise<Attempt<T>>;

/**
 * Batches a follower's ReadIndex calls: one call serves all reads that arrived before it was sent, and later reads share the next. This
 * costs little, since the leader would make them wait for its next round anyway (`ReadQueue`).
 */
export class ReadIndexBatcher<T> {
  readonly #timers: Timers;
  /** For each key with a call in flight, the reads that arrived after that call was sent. */
  readonly #waiting = new Map<string, Set<WaitingRead<T>>>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Gets the read index for one read. Reads with the same `key` share calls. */
  index(key: string, limitMs: number, signal: StopSignal, call: IndexCall<T>): Promise<Attempt<T>> {
    return new Promise((resolve) => {
      const waiting = this.#waiting.get(key) ?? new Set();
      const finish = (attempt: Attempt<T>): void => {
        cancelTimer();
        signal.removeEventListener("abort", abort);
        waiting.delete(read);
        resolve(attempt);
      };
      const read = { limitMs, finish };
      const abort = (): void => finish(refusedAttempt("cancelled"));
      const cancelTimer = this.#timers.after(limitMs, () => finish(refusedAttempt("timed out waiting for the leader")));
      signal.addEventListener("abort", abort);
      waiting.add(read);
      if (!this.#waiting.has(key)) void this.#callAll(key, waiting, call);
    });
  }

  async #callAll(key: string, waiting: Set<WaitingRead<T>>, call: IndexCall<T>): Promise<void> {
    this.#waiting.set(key, waiting);
    while (waiting.size > 0) {
      const reads = [...waiting];
      waiting.clear();
      const attempt = await call(Math.max(...reads.map(({ limitMs }) => limitMs)));
      // After a failure the leader may have changed, so the later reads must look it up again too.
      if (attempt.type !== "done") reads.push(...waiting);
      for (const { finish } of reads) finish(attempt);
    }
    this.#waiting.delete(key);
  }
}

import type { Clock } from "../../ports/mod.ts";
import type { RunLimit, StopReason, TransactionScope } from "../results/mod.ts";

/**
 * Time limit of each request in a batch, by scope. All other writes wait for it, and no client's timeout ends it. The
 * limit in a group is short, because a timeout undoes the whole group. The batch then runs alone, with the long limit.
 */
const requestMsMax: Readonly<Record<TransactionScope, number>> = { group: 5_000, alone: 30_000 };
/** Lower bound of the limit, which is halved after each request that exceeds it. */
const requestMsMin = 1_000;

/** Time limit of a batch and of each request in it. */
export class BatchLimit implements RunLimit {
  readonly #batch: RunLimit;
  readonly #clock: Clock;
  readonly #partMsMax: number;
  /** Time from which no further request begins. Null before the first one. */
  #endMs: number | null = null;
  #requestMs: number;
  #dueMs = 0;
  #isOver = false;

  /** `partMsMax`: see `ParsedBody`. */
  constructor(batch: RunLimit, clock: Clock, scope: TransactionScope, partMsMax = Number.POSITIVE_INFINITY) {
    this.#batch = batch;
    this.#clock = clock;
    this.#partMsMax = partMsMax;
    this.#requestMs = requestMsMax[scope];
  }

  /** Restarts the time for the next request. Returns false if the batch has no time left. */
  startRequest(): boolean {
    if (this.#isOver) this.#requestMs = Math.max(requestMsMin, this.#requestMs / 2);
    this.#isOver = false;
    const nowMs = this.#clock.monotonicMs();
    this.#dueMs = nowMs + Math.min(this.#requestMs, this.#partMsMax);
    this.#endMs ??= nowMs + this.#partMsMax;
    return nowMs <= this.#endMs;
  }

  stopReason(): StopReason | null {
    const due = this.#batch.stopReason();
    if (due !== null) return due;
    this.#isOver ||= this.#clock.monotonicMs() >= this.#dueMs;
    return this.#isOver ? "timeout" : null;
  }
}

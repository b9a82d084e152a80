import type { Clock } from "../../ports/mod.ts";
import type { RunLimit, StopReason, TransactionScope } from "../results/mod.ts";

/**
 * Timeout of each queued write in a batch, by scope. It blocks all other writes, and no client's timeout applies to it. In a
 * group the timeout is short, because hitting it rolls back the whole group. The batch then reruns alone, with the long one.
 */
const requestMsMax: Readonly<Record<TransactionScope, number>> = { group: 5_000, alone: 30_000 };
/** The timeout is halved after each write that exceeds it, down to this minimum. */
const requestMsMin = 1_000;

/** The time limits of a batch of queued writes and of each write in it. */
export class BatchLimit implements RunLimit {
  readonly #batch: RunLimit;
  readonly #clock: Clock;
  readonly #partMsMax: number;
  readonly #sliceMs: number;
  /** No further request starts after this time. Null before the first request. */
  #endMs: number | null = null;
  #requestMs: number;
  #dueMs = 0;
  #isOver = false;

  /** `partMsMax` limits each write, and `sliceMs` the time in which writes may begin. */
  constructor(
    batch: RunLimit,
    clock: Clock,
    scope: TransactionScope,
    partMsMax: number = Number.POSITIVE_INFINITY,
    sliceMs: number = Number.POSITIVE_INFINITY,
  ) {
    this.#batch = batch;
    this.#clock = clock;
    this.#partMsMax = partMsMax;
    this.#sliceMs = sliceMs;
    this.#requestMs = requestMsMax[scope];
  }

  /** Restarts the timer for the next request. Returns false if the batch has no time left. */
  startRequest(): boolean {
    if (this.#isOver) this.#requestMs = Math.max(requestMsMin, this.#requestMs / 2);
    this.#isOver = false;
    const nowMs = this.#clock.monotonicMs();
    this.#dueMs = nowMs + Math.min(this.#requestMs, this.#partMsMax);
    this.#endMs ??= nowMs + this.#sliceMs;
    return nowMs <= this.#endMs;
  }

  stopReason(): StopReason | null {
    const due = this.#batch.stopReason();
    if (due !== null) return due;
    this.#isOver ||= this.#clock.monotonicMs() >= this.#dueMs;
    return this.#isOver ? "timeout" : null;
  }
}

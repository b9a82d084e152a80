/**
 * Group commit for requests with a `db_timeout`. When that limit expires, the request's earlier statements stay committed, which is
 * impossible in a shared transaction because an interrupt rolls all of it back. So the limit never expires there: the request may use only a
 * small part of its time in the group, and one that needs more is rolled back and runs alone, with its whole limit.
 */
import type { RunLimit, StopReason } from "../../sql/results/mod.ts";
import type { RequestLimit } from "../work/mod.ts";

const timeoutShare = 0.1;
/** A longer request gains little from sharing a sync. */
const attemptMsMax = 100;

/** The limit of such a request's run in a group. */
export class GroupAttempt implements RunLimit {
  readonly #inner: RunLimit;
  readonly #timer: RequestLimit;
  readonly #dueMs: number;
  /** True once it has stopped the request, which must then run alone. */
  hasExpired = false;

  /** `inner` has the other reasons to stop. */
  constructor(inner: RunLimit, timer: RequestLimit) {
    this.#inner = inner;
    this.#timer = timer;
    this.#dueMs = timer.elapsedMs + Math.min(attemptMsMax, timeoutShare * timer.leftMs);
  }

  stopReason(): StopReason | null {
    const reason = this.#inner.stopReason();
    if (reason === "stopped") return reason;
    this.hasExpired ||= reason === "timeout" || this.#timer.elapsedMs >= this.#dueMs;
    return this.hasExpired ? "stopped" : null;
  }
}

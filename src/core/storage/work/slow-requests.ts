import { goDuration } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { type ParsedBody, sqlSummary } from "../../sql/request/mod.ts";
import type { RequestLimit } from "./request-limit.ts";

/** A thread's log line about a request that took longer than `-slow-query`. */
export interface SlowRequest {
  readonly type: "slow";
  readonly text: string;
}

export interface SlowParts {
  /** Shortest reported duration. Infinity turns the reports off. */
  readonly slowMs: number;
  readonly clock: Clock;
  post(message: SlowRequest): void;
}

/** Minimum interval between two reports from one thread. */
const pauseMs = 1000;

/** The slow query log of one thread. */
export class SlowRequests {
  readonly #parts: SlowParts;
  #reportedMs = Number.NEGATIVE_INFINITY;
  /** Number of slow requests since the last report. */
  #unreported = 0;

  constructor(parts: SlowParts) {
    this.#parts = parts;
  }

  /** Called when a request has finished, or has produced the first chunk of a stream. */
  ran({ statements }: ParsedBody, limit: Pick<RequestLimit, "elapsedMs">): void {
    const { slowMs, clock, post } = this.#parts;
    if (slowMs === Number.POSITIVE_INFINITY || limit.elapsedMs < slowMs) return;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#reportedMs < pauseMs) {
      this.#unreported++;
      return;
    }
    const [first] = statements;
    const summary = first === undefined ? "" : sqlSummary(first.sql);
    const rest = statements.length > 1 ? `, first of ${statements.length} statements` : "";
    const others = this.#unreported === 0 ? "" : ` (${this.#unreported} others since the last line)`;
    post({ type: "slow", text: `${goDuration(Math.round(limit.elapsedMs))}: ${summary}${rest}${others}` });
    this.#reportedMs = nowMs;
    this.#unreported = 0;
  }
}

import { goDuration } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { type ParsedBody, sqlOutline } from "../../sql/request/mod.ts";
import type { RequestLimit } from "./request-limit.ts";

/** A thread's line for the log about a request that took longer than `-slow-query`. */
export interface SlowRequest {
  readonly type: "slow";
  readonly text: string;
}

/** The parts of a thread that its reports use. */
export interface SlowParts {
  /** Shortest reported duration. Infinity turns the reports off. */
  readonly slowMs: number;
  readonly clock: Clock;
  post(message: SlowRequest): void;
}

/** Shortest time between two reports of a thread. */
const pauseMs = 1000;

/** Reports requests that take the database long. */
export class SlowRequests {
  readonly #parts: SlowParts;
  #toldMs = Number.NEGATIVE_INFINITY;
  /** Number of slow requests since the last report. */
  #untold = 0;

  constructor(parts: SlowParts) {
    this.#parts = parts;
  }

  /** Called when a request has run to its end or to its first bytes. */
  ran({ statements }: ParsedBody, limit: Pick<RequestLimit, "elapsedMs">): void {
    const { slowMs, clock, post } = this.#parts;
    if (slowMs === Number.POSITIVE_INFINITY || limit.elapsedMs < slowMs) return;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#toldMs < pauseMs) {
      this.#untold++;
      return;
    }
    const [first] = statements;
    const outline = first === undefined ? "" : sqlOutline(first.sql);
    const rest = statements.length > 1 ? `, first of ${statements.length} statements` : "";
    const others = this.#untold === 0 ? "" : ` (${this.#untold} others since the last line)`;
    post({ type: "slow", text: `${goDuration(Math.round(limit.elapsedMs))}: ${outline}${rest}${others}` });
    this.#toldMs = nowMs;
    this.#untold = 0;
  }
}

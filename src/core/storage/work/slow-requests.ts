import { goDuration } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { type ParsedBody, sqlSummary } from "../../sql/request/mod.ts";
import type { RequestLimit } from "./request-limit.ts";

/** A thread's log line about a request that took longer than `-slow-query`. */
export interface SlowRequest {
  readonly type: "slow";
  readonly text: string;
}

/** What the slow query log needs from its thread. */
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

const textsMax = 1_000;
/** The remembered SQL expires after this long, because the schema may have changed. */
const keptMs = 10_000;
const decoder = new TextDecoder();

const textOf = ({ statements }: ParsedBody): string =>
  Array.from(statements, ({ sql }) => decoder.decode(sql)).join(";");

/** Remembers SQL that was too slow to run inline, so that it is not tried again. */
export class KnownSlowStatements {
  readonly #texts = new Set<string>();
  #untilMs = 0;

  has(body: ParsedBody, nowMs: number): boolean {
    if (this.#texts.size === textsMax || nowMs >= this.#untilMs) this.#texts.clear();
    return this.#texts.size > 0 && this.#texts.has(textOf(body));
  }

  add(body: ParsedBody, nowMs: number): void {
    if (this.#texts.size === 0) this.#untilMs = nowMs + keptMs;
    this.#texts.add(textOf(body));
  }
}

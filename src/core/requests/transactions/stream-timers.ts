import type { TransactionLimits } from "../../config/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import type { Failure } from "../../sql/results/mod.ts";
import { expired, tookTooLong } from "./transaction-errors.ts";

interface TimerParts {
  readonly host: { nowMs(): number };
  readonly timers: Pick<Timers, "after">;
  readonly limits: Pick<TransactionLimits, "ageMsMax" | "idleMsMax">;
}

interface TimedStream {
  readonly isBusy: boolean;
  abort(error: Failure): void;
}

/** Aborts a stream whose client pauses for too long, or whose transaction grows too old. */
export class StreamTimers {
  readonly #parts: TimerParts;
  readonly #stream: TimedStream;
  /** Monotonic time at which the last request ended. */
  #idleSinceMs = 0;
  #cancelIdle: (() => void) | null = null;
  #cancelAge: (() => void) | null = null;

  constructor(parts: TimerParts, stream: TimedStream) {
    this.#parts = parts;
    this.#stream = stream;
  }

  /** Time since the last request ended. */
  get idleMs(): number {
    return this.#parts.host.nowMs() - this.#idleSinceMs;
  }

  transactionBegan(): void {
    const { timers, limits } = this.#parts;
    this.#cancelAge = timers.after(limits.ageMsMax, () => this.#stream.abort(tookTooLong));
  }

  transactionEnded(): void {
    this.#cancelAge?.();
    this.#cancelAge = null;
  }

  requestEnded(): void {
    this.#idleSinceMs = this.#parts.host.nowMs();
    if (this.#cancelIdle === null) this.#checkIdleAfter(this.#parts.limits.idleMsMax);
  }

  stop(): void {
    this.#cancelIdle?.();
    this.transactionEnded();
  }

  /** One timer serves many requests, because setting it for each would cost as much as a small statement. */
  #checkIdleAfter(ms: number): void {
    const { timers, limits } = this.#parts;
    this.#cancelIdle = timers.after(ms, () => {
      this.#cancelIdle = null;
      if (this.#stream.isBusy) return;
      const leftMs = limits.idleMsMax - this.idleMs;
      if (leftMs <= 0) this.#stream.abort(expired);
      else this.#checkIdleAfter(Math.ceil(leftMs));
    });
  }
}

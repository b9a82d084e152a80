import type { Clock } from "../../ports/mod.ts";
import type { RunLimit, StopReason } from "../../sql/results/mod.ts";
import { type CancelToken, isStopped, WriterCell } from "./cancel-tokens.ts";

export interface LimitParts {
  /** The cells of the cancel tokens. */
  readonly cells: Int32Array;
  readonly clock: Clock;
  /** A cell in which the running request counts its checks, so that the main thread can tell how much work it has done. */
  readonly progress?: Int32Array;
}

/** Tells a running request to stop when the main thread cancels it or its `db_timeout` expires. */
export class RequestLimit implements RunLimit {
  readonly #parts: LimitParts;
  readonly #cancelToken: CancelToken;
  #timeoutMs: number;
  readonly #beganMs: number;
  /** Total time of its pauses, and the start of the last one. */
  #pausedMs = 0;
  #pausedAtMs = 0;
  /** The `elapsedMs` from which the request counts as stopped. 0 means never. */
  stopAtMs = 0;
  /** True once it has reached `stopAtMs`. */
  isSlow = false;
  /** True once the writer has told the request to stop, so that it runs beside the writer instead. */
  isDisplaced = false;

  /** Starts the timer. A `dbTimeoutMs` of 0 means no timeout. */
  constructor(parts: LimitParts, cancelToken: CancelToken, dbTimeoutMs = 0) {
    this.#parts = parts;
    this.#cancelToken = cancelToken;
    this.#timeoutMs = dbTimeoutMs;
    this.#beganMs = parts.clock.monotonicMs();
    if (parts.progress !== undefined) Atomics.store(parts.progress, 0, 0);
  }

  stopReason(): StopReason | null {
    const { cells, progress } = this.#parts;
    if (progress !== undefined) Atomics.add(progress, 0, 1);
    if (isStopped(cells, this.#cancelToken)) return "stopped";
    this.isSlow = this.stopAtMs > 0 && this.elapsedMs >= this.stopAtMs;
    if (this.isSlow) return "stopped";
    return this.#timeoutMs > 0 && this.usedMs >= this.#timeoutMs ? "timeout" : null;
  }

  beginPart(place: number): void {
    Atomics.store(this.#parts.cells, WriterCell.batchPlace, place);
  }

  /** Begins another timeout, against which the time so far doesn't count. */
  restart(timeoutMs: number): void {
    this.#pausedMs = this.elapsedMs;
    this.#timeoutMs = timeoutMs;
  }

  /** Time that counts against the timeout. */
  get usedMs(): number {
    return this.elapsedMs - this.#pausedMs;
  }

  /** Time until the timeout, if there is one. */
  get leftMs(): number {
    return this.#timeoutMs + this.#pausedMs - this.elapsedMs;
  }

  /** Time since the request began. */
  get elapsedMs(): number {
    return this.#parts.clock.monotonicMs() - this.#beganMs;
  }

  /** Pauses the timeout while the request waits, for example for a slow client. */
  pause(): void {
    if (this.#timeoutMs > 0) this.#pausedAtMs = this.elapsedMs;
  }

  resume(): void {
    if (this.#timeoutMs > 0) this.#pausedMs += this.elapsedMs - this.#pausedAtMs;
  }
}

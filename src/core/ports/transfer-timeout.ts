/**
 * Timeouts that suit both fast and slow links.
 *
 * A sender sees only that the system has accepted its bytes, which may then wait in buffers for minutes. A slow link therefore looks just
 * like a lost response. An upload that can be retried assumes a fast link, so that a lost response is noticed soon. Its retry gets the time
 * that the slowest link needs, and so do later uploads to that destination until one shows that the link is fast.
 */
import { slowestLinkBytesPerMs } from "../base/mod.ts";
import type { Clock, Timers } from "./clock.ts";

/** A user's own timeout limits the duration. A default one limits only silence, so that it suits any link. */
export interface TransferTimeout {
  readonly of: "duration" | "silence";
  readonly limitMs: number;
}

export interface TransferWatch {
  /** Aborts with a `TimeoutError`. */
  readonly signal: AbortSignal;
  /** Reports bytes that the system has accepted. */
  sent(bytes: number): void;
  /** Reports that a part of the response has arrived. */
  received(): void;
  /** Reports other evidence that the link is slow. */
  congested(): void;
}

/** What earlier uploads have shown about the link to one destination. */
export class LinkHistory {
  /** The largest upload that has timed out since the link last proved fast. */
  #timedOutBytes = 0;

  get mayBeSlow(): boolean {
    return this.#timedOutBytes > 0;
  }

  timedOut(bytes: number): void {
    this.#timedOutBytes = Math.max(this.#timedOutBytes, bytes);
  }

  /** The link is fast if, at this rate, neither this upload nor the one that timed out needs more than `limitMs`. */
  completed(bytes: number, elapsedMs: number, limitMs: number): void {
    if (elapsedMs * Math.max(bytes, this.#timedOutBytes) < limitMs * bytes) this.#timedOutBytes = 0;
  }
}

/** Like `withTimeLimit`, for an action that reports its progress. Pass `link` only if a timeout is retried: without it, the link counts as slow. */
export async function withTransferTimeout<T>(
  { clock, timers }: { readonly clock: Clock; readonly timers: Pick<Timers, "after"> },
  { of, limitMs }: TransferTimeout,
  run: (watch: TransferWatch) => Promise<T>,
  link?: LinkHistory,
): Promise<T> {
  const limit = new AbortController();
  let mayBeSlow = link?.mayBeSlow ?? true;
  const beganMs = clock.monotonicMs();
  let silentFromMs = beganMs;
  let slowestEndMs = beganMs;
  let sentBytes = 0;
  let hasProgressed = false;
  const check = (): void => {
    const leftMs = silentFromMs + limitMs - clock.monotonicMs();
    if (of === "silence" && hasProgressed && leftMs > 0) cancel = timers.after(leftMs, check);
    else limit.abort(new DOMException("no response in time", "TimeoutError"));
    hasProgressed = false;
  };
  const progressed = (untilMs: number): void => {
    silentFromMs = untilMs;
    hasProgressed = true;
  };
  const sent = (bytes: number): void => {
    const nowMs = clock.monotonicMs();
    sentBytes += bytes;
    slowestEndMs = Math.max(slowestEndMs, nowMs) + bytes / slowestLinkBytesPerMs;
    // Buffers that were slow to accept the bytes get as long again to drain.
    progressed(mayBeSlow ? slowestEndMs : Math.min(slowestEndMs, nowMs + (nowMs - beganMs)));
  };
  const received = (): void => progressed(clock.monotonicMs());
  const congested = (): void => {
    mayBeSlow = true;
    sent(0);
  };
  let cancel = timers.after(limitMs, check);
  try {
    const result = await run({ signal: limit.signal, sent, received, congested });
    link?.completed(sentBytes, clock.monotonicMs() - beganMs, limitMs);
    return result;
  } catch (error) {
    if (limit.signal.aborted) link?.timedOut(sentBytes);
    throw error;
  } finally {
    cancel();
  }
}

/** `nowMs` is Unix time and may jump. `monotonicMs` never decreases and has fractions of a millisecond. */
export interface Clock {
  nowMs(): number;
  monotonicMs(): number;
}

export interface Timers {
  /** Calls `run` once. Returns a function that cancels it. A timer in the `background` does not keep the process running. */
  after(delayMs: number, run: () => void, background?: "background"): () => void;
  /**
   * Calls `run` after the I/O events that have already arrived, before the event loop blocks again. This lets requests that arrive together
   * be handled together.
   */
  soon(run: () => void): void;
  /** Replaces `soon` between the slices of long work, on a runtime that doesn't poll its sockets while `soon` keeps it busy. */
  readonly afterPoll?: ((run: () => void) => void) | undefined;
}

/** Random bytes, also for secrets. */
export interface Entropy {
  fill(into: Uint8Array): void;
}

/** Resolves after `delayMs`, or as soon as `signal` aborts. */
export function delay(timers: Pick<Timers, "after">, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const over = (): void => {
      cancel();
      signal?.removeEventListener("abort", over);
      resolve();
    };
    const cancel = timers.after(delayMs, over);
    signal?.addEventListener("abort", over);
    if (signal?.aborted === true) over();
  });
}

/** Resolves after the events that have already arrived. See `Timers.soon`. */
export const endOfTurn = (timers: Pick<Timers, "soon">): Promise<void> =>
  new Promise((resolve) => timers.soon(resolve));

/** Lets timers and sockets have their turn between two slices of long work. */
export const yieldToEvents = (timers: Pick<Timers, "soon" | "afterPoll">): Promise<void> =>
  new Promise((resolve) => (timers.afterPoll === undefined ? timers.soon(resolve) : timers.afterPoll(resolve)));

/** Runs an action with a signal that aborts after `limitMs`, with a `TimeoutError` as reason. */
export async function withTimeLimit<T>(
  timers: Pick<Timers, "after">,
  limitMs: number,
  run: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const limit = new AbortController();
  const cancel = timers.after(limitMs, () => limit.abort(new DOMException("no response in time", "TimeoutError")));
  try {
    return await run(limit.signal);
  } finally {
    cancel();
  }
}

/**
 * Settles like `work`, but rejects with the signal's reason on abort. `Promise.race` with a long-lived promise would leak each race's
 * result.
 */
export function unlessAborted<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

function randomBytes(entropy: Entropy, count: number): Uint8Array {
  const bytes = new Uint8Array(count);
  entropy.fill(bytes);
  return bytes;
}

export const randomHex = (entropy: Entropy, bytes: number): string => randomBytes(entropy, bytes).toHex();

/** Returns an unsigned integer of so many random bytes, 6 at most. */
export const randomInteger = (entropy: Entropy, bytes: number): number =>
  randomBytes(entropy, bytes).reduce((sum, byte) => sum * 256 + byte, 0);

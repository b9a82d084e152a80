import type { Timers } from "./clock.ts";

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

import type { Timers } from "../../core/ports/mod.ts";

/** Longest delay that runtimes accept. A longer one would end at once. */
const delayMsMax = 2 ** 31 - 1;

/** Builds the port from a runtime's timer functions. It keeps references to them, since tests of a program may stop the global ones later. */
export const createTimers = <Timer>(
  start: (run: () => void, delayMs: number) => Timer,
  cancel: (timer: Timer) => void,
  soon: (run: () => void) => unknown,
): Timers => ({
  after(delayMs, run, background) {
    const timer = start(run, Math.min(delayMs, delayMsMax));
    if (background !== undefined) Object(timer).unref?.();
    return () => cancel(timer);
  },
  soon(run) {
    soon(run);
  },
});

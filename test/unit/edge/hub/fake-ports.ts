import type { RuntimePorts } from "../../../../src/core/ports/mod.ts";

/** Time as Vitest's fake timers control it. */
export const fakePorts: Pick<RuntimePorts, "clock" | "timers"> = {
  clock: { nowMs: () => Date.now(), monotonicMs: () => Date.now() },
  timers: {
    after(delayMs, run) {
      const timer = setTimeout(run, delayMs);
      return () => clearTimeout(timer);
    },
    soon: (run) => void setTimeout(run, 0),
  },
};

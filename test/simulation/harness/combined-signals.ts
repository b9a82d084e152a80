/**
 * Node never collects a result of `AbortSignal.any` that has a listener. A killed process leaves such listeners behind, and each would
 * keep its whole simulation alive, with all disks.
 */
import { getEventListeners } from "node:events";

const combined: AbortSignal[] = [];
const { any } = AbortSignal;

AbortSignal.any = (signals) => {
  const signal = any.call(AbortSignal, signals);
  combined.push(signal);
  return signal;
};

/** Removes the listeners of all combined signals so far. Call this between two runs. */
export function releaseCombinedSignals(): void {
  for (const signal of combined.splice(0))
    for (const listener of getEventListeners(signal, "abort"))
      signal.removeEventListener("abort", listener as () => void);
}

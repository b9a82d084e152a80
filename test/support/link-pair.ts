import type { Timers } from "../../src/core/ports/mod.ts";
import { Link, type Methods } from "../../src/core/server/serving/link.ts";

export const timers: Timers = {
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs);
    return () => clearTimeout(timer);
  },
  soon: (run) => void setImmediate(run),
};

/** Returns both ends of a link within this thread. Its messages are copied and moved as between threads. `batches` counts those of `caller`. */
export function linkPair<Side extends Methods<Side>, Caller extends Methods<Caller> = object>(
  methods: Side,
  callerMethods = {} as Caller,
) {
  const batches = { count: 0 };
  const deliver = (to: { receive(batch: unknown): void }, batch: unknown, transfer: readonly ArrayBuffer[]): void => {
    const copy = structuredClone(batch, { transfer: [...transfer] });
    setImmediate(() => to.receive(copy));
  };
  const caller: Link<Caller, Side> = new Link(
    timers,
    (...sent) => {
      batches.count++;
      deliver(callee, ...sent);
    },
    callerMethods,
  );
  const callee: Link<Side, Caller> = new Link(timers, (...sent) => deliver(caller, ...sent), methods);
  return { caller, callee, batches };
}

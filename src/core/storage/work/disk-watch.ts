import type { Clock, FileHandle, Files } from "../../ports/mod.ts";
import { createCells } from "./shared-cells.ts";

/** Counts the start and the end of every call, including those of the files that it opens, so that the count is odd during a call. */
export function countCalls<T extends Files | FileHandle>(target: T, calls: DiskWatch["calls"]): T {
  const call = (name: string | symbol, ...args: readonly unknown[]): unknown => {
    Atomics.add(calls, 0, 1);
    try {
      const result = Reflect.apply(Reflect.get(target, name) as () => FileHandle, target, args);
      return name === "open" ? countCalls(result, calls) : result;
    } finally {
      Atomics.add(calls, 0, 1);
    }
  };
  return new Proxy(target, { get: (_, name) => call.bind(null, name) });
}

/**
 * Lets the main thread tell an engine thread that waits for its disk from one that runs a long statement. Neither sends messages.
 *
 * Heartbeats continue while the disk hangs, so Raft alone would never replace such a leader. The engine therefore counts its disk
 * accesses in shared memory. If the main thread keeps seeing the same one in progress, it reports the node as not ready and tells Raft,
 * which steps down if a majority is healthy without it. Shorter stalls add up.
 */
export class DiskWatch {
  readonly calls = createCells(1);
  #seen = { count: 0, sinceMs: 0 };

  /** Returns the time since a poll first saw the disk access that is in progress, or 0 if there is none. */
  poll(clock: Clock): number {
    const count = Atomics.load(this.calls, 0);
    if (count % 2 === 0) return 0;
    if (count !== this.#seen.count) this.#seen = { count, sinceMs: clock.monotonicMs() };
    return clock.monotonicMs() - this.#seen.sinceMs;
  }
}

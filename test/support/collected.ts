import { onTestFinished, vi } from "vitest";
import { garbage } from "../../src/core/base/mod.ts";
import "./this-runtime.ts";

/** Only Node collects all garbage on demand. */
export const cannotCollect: boolean = "Bun" in globalThis || "Deno" in globalThis;

/** Returns how many of the objects survive a collection of garbage. */
export async function survivors(objects: readonly WeakRef<object>[]): Promise<number> {
  // A WeakRef holds its target until the end of the task.
  await new Promise(setImmediate);
  garbage.collect("all");
  return objects.filter((object) => object.deref() !== undefined).length;
}

/** Notes this thread's collections until the test ends. */
export function watchCollections() {
  const collect = vi.spyOn(garbage, "collect");
  onTestFinished(() => collect.mockRestore());
  return collect;
}

/** The real collector, even while `watchCollections` replaces it. */
const { collect } = garbage;

/** Returns the size of this thread's objects and buffers, without garbage. */
export function liveBytes(): number {
  // The second collection waits until the buffers of the first are free.
  collect("all");
  collect("all");
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

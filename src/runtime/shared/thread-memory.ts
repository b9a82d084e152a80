/**
 * Measures memory by thread. Each thread writes its figures into shared cells, so that the main thread can read them while it is busy.
 * A SQLite instance is recorded whenever it grows, and stays listed until it is garbage collected, because only that frees its memory.
 */
import process from "node:process";
import { sqliteSizes } from "../../core/base/mod.ts";
import type { Process, ThreadUsage } from "../../core/ports/mod.ts";
import { clock, timers } from "./clock.ts";

export type MemoryCells = Float64Array<SharedArrayBuffer>;

/** Positions in `MemoryCells`. From `instances` on, each cell has the size of one instance, or 0 if it is free. */
const at = { measuredMs: 0, heapBytes: 1, instances: 2 } as const;
/** Only a process with dozens of embedded databases has more in one thread. Further instances are not listed. */
const instancesMax = 254;
const measureDelayMs = 1_000;

export const createMemoryCells = (): MemoryCells =>
  new Float64Array(new SharedArrayBuffer((at.instances + instancesMax) * Float64Array.BYTES_PER_ELEMENT));

/** Returns the figures of a thread, or null if it has not started yet. */
export function usageIn(cells: MemoryCells, role: ThreadUsage["role"]): ThreadUsage | null {
  const measuredMs = cells[at.measuredMs] ?? 0;
  if (measuredMs === 0) return null;
  const sqliteBytes = [...cells.subarray(at.instances)].filter((bytes) => bytes > 0);
  return { role, heapBytes: cells[at.heapBytes] ?? 0, heapAgeMs: Math.max(0, clock.nowMs() - measuredMs), sqliteBytes };
}

/** Writes the figures of the current thread, which has one meter. */
export class MemoryMeter {
  readonly cells: MemoryCells;
  readonly #places = new WeakMap<object, number>();
  readonly #collected = new FinalizationRegistry<number>((place) => {
    this.cells[place] = 0;
  });
  #isDue = false;

  constructor(cells: MemoryCells) {
    this.cells = cells;
    sqliteSizes.record = (memory) => {
      const place = this.#places.get(memory) ?? cells.indexOf(0, at.instances);
      if (place === -1) return;
      if (!this.#places.has(memory)) this.#collected.register(memory, place);
      this.#places.set(memory, place);
      cells[place] = memory.buffer.byteLength;
    };
  }

  measureHeap(): void {
    this.#isDue = false;
    this.cells[at.heapBytes] = processMemory().heapUsedBytes;
    this.cells[at.measuredMs] = clock.nowMs();
  }

  /** Call this when the thread gets work. An idle thread has no timer. */
  measureHeapSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    timers.after(measureDelayMs, () => this.measureHeap(), "background");
  }
}

/** Returns the size of the process, and of the current thread's heap. */
export function processMemory(): ReturnType<Process["memory"]> {
  try {
    const { rss, heapUsed, heapTotal } = process.memoryUsage();
    return { residentBytes: rss, heapUsedBytes: heapUsed, heapTotalBytes: heapTotal };
  } catch {
    // On Linux, Node needs /proc for that call. The peak stands in for the current size.
    const heap = process.getBuiltinModule("node:v8").getHeapStatistics();
    const residentBytes = process.resourceUsage().maxRSS * 1024;
    return { residentBytes, heapUsedBytes: heap.used_heap_size, heapTotalBytes: heap.total_heap_size };
  }
}

import type { FunctionCalls } from "../../sql/extensions/mod.ts";
import { createCells } from "./shared-cells.ts";

/**
 * Shared memory through which the main thread monitors a reader's calls of user-defined functions. Such a function may
 * never return, and the only remedy is for the main thread to terminate the reader.
 */
export interface SharedCalls {
  readonly cells: Int32Array<SharedArrayBuffer>;
  /** 1 for functions that have taken too long in any reader. */
  readonly slow: Int32Array<SharedArrayBuffer>;
}

/** `watched`: 1 while the main thread is monitoring. `steps`: odd during a call. `mark`: the last function's index in `slow`. */
const Cell = { watched: 0, steps: 1, mark: 2 } as const;
const cellCount = 3;
/** Functions beyond this number share their marks with others. */
const markCount = 1024;
/** Checks after which a call counts as slow (1 s) or stuck (5 s). Counting checks ignores time in which the machine was paused. */
const checksMax = { slow: 20, stuck: 100 };

export const createSlowMarks = (): SharedCalls["slow"] => createCells(markCount);

/** The reader's side: publishes each call of a user-defined function in `SharedCalls`. */
export class ReportedCalls implements FunctionCalls {
  readonly #shared: SharedCalls;
  readonly #startWatch: () => void;

  /** `startWatch` tells the main thread to resume monitoring. */
  constructor(shared: SharedCalls, startWatch: () => void) {
    this.#shared = shared;
    this.#startWatch = startWatch;
  }

  mayRun(place: number): boolean {
    return Atomics.load(this.#shared.slow, place % markCount) === 0;
  }

  run<Result>(place: number, call: () => Result): Result {
    const { cells } = this.#shared;
    cells[Cell.mark] = place % markCount;
    Atomics.add(cells, Cell.steps, 1);
    if (Atomics.load(cells, Cell.watched) === 0) {
      Atomics.store(cells, Cell.watched, 1);
      this.#startWatch();
    }
    try {
      return call();
    } finally {
      Atomics.add(cells, Cell.steps, 1);
    }
  }
}

/** The main thread's side. After the reader's `calls-begin` message, call `check` every 50 ms. */
export class CallWatch {
  readonly shared: SharedCalls;
  #steps = 0;
  /** Checks in a row that have found the same call. */
  #checks = 0;

  constructor(slow: SharedCalls["slow"]) {
    this.shared = { cells: createCells(cellCount), slow };
  }

  /** `idle`: stop checking until the next `calls-begin`. `slow`, `stuck`: the function is now banned from all readers. */
  check(): "idle" | "calling" | "slow" | "stuck" {
    const { cells, slow } = this.shared;
    const steps = Atomics.load(cells, Cell.steps);
    const isSame = steps === this.#steps;
    this.#steps = steps;
    if (!isSame) this.#checks = 0;
    else if (steps % 2 === 0) {
      Atomics.store(cells, Cell.watched, 0);
      // A call that started meanwhile saw `watched` still set, and sent no message.
      if (Atomics.load(cells, Cell.steps) === steps) return "idle";
      Atomics.store(cells, Cell.watched, 1);
    } else if (++this.#checks >= checksMax.slow) {
      Atomics.store(slow, cells[Cell.mark] ?? 0, 1);
      return this.#checks >= checksMax.stuck ? "stuck" : "slow";
    }
    return "calling";
  }
}

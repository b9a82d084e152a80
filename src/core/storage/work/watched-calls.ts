import type { FunctionCalls } from "../../sql/extensions/mod.ts";
import { createCells } from "./shared-cells.ts";

/**
 * Memory that a reader shares with the main thread while it runs functions of users. Such a function may never return, and only
 * the main thread can end it: together with the reader.
 */
export interface SharedCalls {
  /** See `Cell`. */
  readonly cells: Int32Array<SharedArrayBuffer>;
  /** 1 for functions that have taken too long in any reader. */
  readonly slow: Int32Array<SharedArrayBuffer>;
}

/** `watched`: 1 while the main thread watches. `steps`: odd during a call. `mark`: the last function's place in `slow`. */
const Cell = { watched: 0, steps: 1, mark: 2 } as const;
const cellCount = 3;
/** Functions beyond this number share their marks with others. */
const markCount = 1024;
/** Checks after which a call is slow or stuck: 1 and 5 seconds. A machine that stands still makes no checks. */
const checksMax = { slow: 20, stuck: 100 };

export const createSlowMarks = (): SharedCalls["slow"] => createCells(markCount);

/** The reader's side. */
export class ReportedCalls implements FunctionCalls {
  readonly #shared: SharedCalls;
  readonly #startWatch: () => void;

  /** `startWatch` tells the main thread that it has to watch again. */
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

/** The main thread's side. Call `check` every 50 ms from the reader's message on. */
export class CallWatch {
  readonly shared: SharedCalls;
  #steps = 0;
  /** Checks in a row that have found the same call. */
  #checks = 0;

  constructor(slow: SharedCalls["slow"]) {
    this.shared = { cells: createCells(cellCount), slow };
  }

  /** `idle`: the thread will report its next call. `slow`, `stuck`: no reader will begin another call of the function. */
  check(): "idle" | "calling" | "slow" | "stuck" {
    const { cells, slow } = this.shared;
    const steps = Atomics.load(cells, Cell.steps);
    const isSame = steps === this.#steps;
    this.#steps = steps;
    if (!isSame) this.#checks = 0;
    else if (steps % 2 === 0) {
      Atomics.store(cells, Cell.watched, 0);
      // A call that has begun meanwhile has found the cell set, and has sent no message.
      if (Atomics.load(cells, Cell.steps) === steps) return "idle";
      Atomics.store(cells, Cell.watched, 1);
    } else if (++this.#checks >= checksMax.slow) {
      Atomics.store(slow, cells[Cell.mark] ?? 0, 1);
      return this.#checks >= checksMax.stuck ? "stuck" : "slow";
    }
    return "calling";
  }
}

import type { Rng } from "../../support/rng.ts";
import type { Simulation } from "./simulation.ts";
import type { Thread } from "./thread.ts";

/** Files are rarely opened, and another thread is most likely to interfere then. */
const callsPerName = 30;

/**
 * Pauses a thread before a disk access while all others go on. An operating system may do this anywhere. The result of
 * an earlier access may be outdated then.
 */
export class ThreadPauses {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  /** Mean number of calls between two pauses, or null for none. Calls by a file's name count several times. */
  readonly #meanCalls: number | null;
  #callsLeft = 0;

  constructor(sim: Simulation, name: string) {
    this.#sim = sim;
    this.#rng = sim.rng(`standstills ${name}`);
    this.#meanCalls = this.#rng.pick([null, 100, 1_000, 10_000]);
  }

  /** Called before a thread's disk access. `byName` is false for a file that it has open. */
  before(thread: Thread, byName: boolean): void {
    if (this.#meanCalls === null) return;
    this.#callsLeft -= byName ? callsPerName : 1;
    if (this.#callsLeft > 0) return;
    const rng = this.#rng;
    this.#callsLeft = rng.below(2 * this.#meanCalls);
    if (this.#sim.standStill(thread, rng.random() * rng.pick([0.1, 3, 30])))
      this.#sim.coverage.hit("thread overtaken in a call");
  }
}

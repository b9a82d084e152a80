import type { Dice } from "../../support/rng.ts";
import type { World } from "./simulation.ts";
import type { Thread } from "./thread.ts";

/** Files are rarely opened, and another thread is most likely to interfere then. */
const callsPerName = 30;

/**
 * Pauses a thread before a disk access while all others go on. An operating system may do this anywhere. The result of
 * an earlier access may be outdated then.
 */
export class Standstills {
  readonly #world: World;
  readonly #dice: Dice;
  /** Mean number of calls between two pauses, or null for none. Calls by a file's name count several times. */
  readonly #meanCalls: number | null;
  #callsLeft = 0;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#dice = world.dice(`standstills ${name}`);
    this.#meanCalls = this.#dice.pick([null, 100, 1_000, 10_000]);
  }

  /** Called before a thread's disk access. `byName` is false for a file that it has open. */
  before(thread: Thread, byName: boolean): void {
    if (this.#meanCalls === null) return;
    this.#callsLeft -= byName ? callsPerName : 1;
    if (this.#callsLeft > 0) return;
    const dice = this.#dice;
    this.#callsLeft = dice.below(2 * this.#meanCalls);
    if (this.#world.standStill(thread, dice.random() * dice.pick([0.1, 3, 30])))
      this.#world.coverage.hit("thread overtaken in a call");
  }
}

import type { LogIndex } from "../../../src/core/base/mod.ts";
import type { SettingsService } from "../../../src/core/service/mod.ts";
import type { Dice } from "../../support/rng.ts";
import type { World } from "../harness/simulation.ts";
import type { Thread } from "../harness/thread.ts";

/** Mean times between two requests of a node. Some are longer than the leader keeps recording. */
const meansMs = [500, 5_000, 30_000] as const;
/** Chance that a seed has no row changes at all, as in clusters of earlier releases. */
const noneChance = 0.5;

/** Nodes that need row changes from time to time, so that the leader turns their recording on and off. */
export class CaptureRequests {
  readonly #world: World;
  readonly #dice: Dice;
  readonly #meanMs: number | null;
  /** Called with the entry after which a node says that changes can be had. */
  readonly #recorded: (since: LogIndex) => void;
  #isOver = false;

  constructor(world: World, recorded: (since: LogIndex) => void) {
    this.#world = world;
    this.#recorded = recorded;
    this.#dice = world.dice("requests for capture");
    this.#meanMs = this.#dice.chance(noneChance) ? null : this.#dice.pick(meansMs);
  }

  /** Handles a node that has started. Its main thread is `thread`. */
  started(settings: SettingsService, thread: Thread): void {
    if (this.#meanMs === null || this.#isOver) return;
    thread.at(this.#world.nowMs + this.#dice.wait(this.#meanMs), () => {
      void this.#read(settings).finally(() => this.started(settings, thread));
    });
  }

  /** Makes no more requests. */
  end(): void {
    this.#isOver = true;
  }

  async #read(settings: SettingsService): Promise<void> {
    const reply = await settings.keepCapturing();
    this.#world.coverage.hit(typeof reply === "string" ? "row changes refused" : "row changes recorded");
    if (typeof reply !== "string") this.#recorded(reply.since);
  }
}

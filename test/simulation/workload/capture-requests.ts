import type { LogIndex } from "../../../src/core/base/mod.ts";
import type { SettingsService } from "../../../src/core/service/mod.ts";
import type { Rng } from "../../support/rng.ts";
import type { Simulation } from "../harness/simulation.ts";
import type { Thread } from "../harness/thread.ts";

/** Mean times between two requests of a node. Some are longer than the leader keeps recording. */
const meansMs = [500, 5_000, 30_000] as const;
/** Chance that a seed has no row changes at all. */
const noneChance = 0.5;

/** Nodes that need row changes from time to time, so that the leader turns their recording on and off. */
export class CaptureRequests {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #meanMs: number | null;
  /** Called with the entry after which a node says that changes can be had. */
  readonly #recorded: (since: LogIndex) => void;
  #isOver = false;

  constructor(sim: Simulation, recorded: (since: LogIndex) => void) {
    this.#sim = sim;
    this.#recorded = recorded;
    this.#rng = sim.rng("requests for capture");
    this.#meanMs = this.#rng.chance(noneChance) ? null : this.#rng.pick(meansMs);
  }

  /** Handles a node that has started. Its main thread is `thread`. */
  started(settings: SettingsService, thread: Thread): void {
    if (this.#meanMs === null || this.#isOver) return;
    thread.at(this.#sim.nowMs + this.#rng.wait(this.#meanMs), () => {
      void this.#read(settings).finally(() => this.started(settings, thread));
    });
  }

  /** Makes no more requests. */
  end(): void {
    this.#isOver = true;
  }

  async #read(settings: SettingsService): Promise<void> {
    const reply = await settings.keepCapturing();
    this.#sim.coverage.hit(typeof reply === "string" ? "row changes refused" : "row changes recorded");
    if (typeof reply !== "string") this.#recorded(reply.since);
  }
}

import type { Rng } from "../support/rng.ts";
import type { SimulatedNode } from "./harness/simulated-node.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";
import { SingleNodes } from "./single-nodes.ts";

/** Longer than any wait of a takeover, including the one for an owner that has answered before. */
const takeoverMs = 40_000;
const noLoss = "an overlapping deployment loses no acknowledged write";

/** Two single nodes without volumes, both with `-restore-from` and `-replicate` on one URL, whose lives overlap as in a rolling deployment. */
export class SecondNode {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #nodes: SingleNodes;

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.#rng = sim.rng("second node");
    this.#nodes = new SingleNodes(sim, this.#rng);
  }

  /** All nodes must be down. */
  async run(owner: SimulatedNode, second: SimulatedNode): Promise<void> {
    const nodes = this.#nodes;
    await this.#restore(owner);
    await nodes.write(owner, "early");
    await nodes.shipped(owner, "a successor takes over once the owner is gone");
    await this.#restore(second);
    await this.#overlap(owner, second);
    const ending = this.#rng.pick(["terminate", "terminate", "kill", "pause"] as const);
    // Only a clean stop uploads the last writes.
    if (ending !== "terminate") await nodes.shipped(owner, "a running owner keeps the replica");
    if (ending === "pause") owner.pause(2 * takeoverMs);
    else await nodes.end(owner, ending);
    await this.#sim.sleep(this.#rng.pick([0, takeoverMs]));
    await nodes.write(second, "late", "a successor accepts writes once the owner is gone");
    await nodes.checkWrites(second, noLoss);
    if (ending === "pause") await this.#wake(owner);
    await nodes.end(second, "terminate");
    if (owner.isUp) {
      await this.#sim.sleep(takeoverMs);
      owner.kill();
    }
    await this.#restore(owner);
    await nodes.checkWrites(owner, noLoss);
    owner.kill();
  }

  /** Sends writes to both nodes. The second may restart on its disk, as a container does within its pod. */
  async #overlap(owner: SimulatedNode, second: SimulatedNode): Promise<void> {
    const nodes = this.#nodes;
    for (let round = this.#rng.pick([1, 2, 4]); round > 0; round--) {
      if (this.#rng.chance(0.6) && !(await nodes.tryWrite(second, `second ${round}`)))
        this.#sim.coverage.hit("second node refuses a write");
      await this.#sim.sleep(this.#rng.pick([0, 0, 1_000, takeoverMs]));
      await nodes.write(owner, `owner ${round}`, "a running owner keeps the replica");
      if (!this.#rng.chance(0.2)) continue;
      await nodes.end(second);
      await nodes.start(second);
    }
  }

  /** The former owner needs some seconds to notice that it has lost the replica. */
  async #wake(owner: SimulatedNode): Promise<void> {
    await this.#sim.sleep(3 * takeoverMs);
    await this.#nodes.tryWrite(owner, "woken");
  }

  async #restore(node: SimulatedNode): Promise<void> {
    if (!(await this.#nodes.startEmpty(node, ["-restore-from=gs://replica/db"])))
      throw new Violation("a restored node becomes ready", `${node.name} has exited`);
  }
}

import type { Rng } from "../support/rng.ts";
import type { SimulatedNode } from "./harness/simulated-node.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";
import type { Machine } from "./machine.ts";

const progressMsMax = 120_000;
const pollMs = 250;

/**
 * The manual's cluster, whose first node has no `-join`. That node loses its disk, and its supervisor keeps starting it with the same flags.
 * It must stop serving an empty database, whether or not the others have a quorum, and get the data back once it is told to join.
 */
export class FirstNode {
  readonly #sim: Simulation;
  readonly #rng: Rng;

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.#rng = sim.rng("first node");
  }

  async run(first: Machine, second: Machine, third: Machine): Promise<void> {
    const rng = this.#rng;
    this.#sim.line("sim", "disaster: the first node loses its disk");
    for (const { node } of [first, second, third]) {
      node.wipe();
      node.moreFlags = node === first.node ? [] : [`-join=${first.node.raftAddress}`];
      await this.#until("a new cluster forms", () => this.#supervise(node, "/readyz"));
    }
    const create = "CREATE TABLE IF NOT EXISTS kept AS SELECT 'old order' AS item";
    await this.#until("a write succeeds", () => this.#supervise(first.node, "/db/execute", create));
    await this.#sim.sleep(2_000);

    first.node.kill();
    first.node.wipe();
    if (rng.chance(0.3)) third.node.kill();
    await this.#sim.sleep(rng.pick([0, 5_000]));
    await this.#expectStop(first, "an empty first node stops when its cluster calls it");
    // Now nobody calls it.
    for (const { node } of [second, third]) if (node.isUp) node.kill();
    await this.#expectStop(first, "a node that has created a second cluster doesn't start again");
    if (first.node.hasOpened) throw new Violation("a second cluster is never served again", "the node took requests");

    for (const { node } of [second, third]) node.start();
    first.node.wipe();
    first.node.moreFlags = [`-join=${second.node.raftAddress},${third.node.raftAddress}`];
    const read = () => this.#supervise(first.node, "/db/query?level=none", "SELECT item FROM kept");
    await this.#until("the first node rejoins its cluster", read);
    for (const { node } of [first, second, third]) if (node.isUp) node.kill();
  }

  async #expectStop({ node, faults }: Machine, property: string): Promise<void> {
    node.start();
    faults.excuse("it has created a second cluster");
    await this.#until(property, async () => !node.isUp);
  }

  /** Starts the node if it is down, and returns whether a request succeeds. */
  async #supervise(node: SimulatedNode, target: string, sql?: string): Promise<boolean> {
    if (!node.isUp) node.start();
    const body = new TextEncoder().encode(JSON.stringify([sql]));
    const post = { method: "POST", headers: { "content-type": "application/json" }, body } as const;
    const reply = await node.request({ method: "GET", target, waitMsMax: 20_000, ...(sql === undefined ? {} : post) });
    return reply.type === "answer" && reply.status === 200 && !new TextDecoder().decode(reply.body).includes('"error"');
  }

  async #until(property: string, isSo: () => Promise<boolean>): Promise<void> {
    for (const endMs = this.#sim.nowMs + progressMsMax; !(await isSo()); await this.#sim.sleep(pollMs))
      if (this.#sim.nowMs > endMs) throw new Violation(property, `it did not happen within ${progressMsMax} ms`);
  }
}

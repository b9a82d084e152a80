import type { Rng } from "../support/rng.ts";
import type { SimulatedNode } from "./harness/simulated-node.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";

/** Longer than any wait of a takeover, including the one for an owner that has answered before. */
const takeoverMs = 40_000;
const progressMsMax = 120_000;

/**
 * Two single nodes without volumes, both with `-restore-from` and `-replicate` on one URL: an overlapping deployment, or a forgotten drill.
 * Each writes its own names into a table, and a last restore shows whose are in the replica.
 */
export class SecondNode {
  readonly #sim: Simulation;
  readonly #rng: Rng;

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.#rng = sim.rng("second node");
  }

  /** All nodes must be down. */
  async run(owner: SimulatedNode, second: SimulatedNode): Promise<void> {
    await this.#restore(owner);
    await this.#write(owner, "early");
    await this.#shipped(owner, "a successor takes over once the owner is gone");
    await this.#restore(second);
    const isDrill = this.#rng.chance(0.5);
    if (isDrill) await this.#write(second, "drill");
    await this.#sim.sleep(this.#rng.pick([0, takeoverMs]));
    await this.#write(owner, "middle");
    await this.#shipped(owner, "a running owner keeps the replica");
    if (isDrill) {
      owner.pause(takeoverMs);
      await this.#sim.sleep(takeoverMs);
      await this.#shipped(second, "a successor takes over once the owner is gone");
      await this.#write(owner, "late");
      await this.#end(second);
      await this.#shipped(owner, "losing the replica is never final");
      await this.#end(owner);
    } else {
      await this.#end(owner);
      await this.#sim.sleep(takeoverMs);
      await this.#shipped(second, "a successor without writes restores again");
      await this.#write(second, "late");
      await this.#shipped(second, "a running owner keeps the replica");
      await this.#end(second);
    }
    await this.#restore(owner);
    const found = await this.#insist("a restored node serves reads", () =>
      this.#call(owner, "/db/query", "SELECT group_concat(name) FROM (SELECT name FROM handover ORDER BY name)"),
    );
    if (!found.includes('"early,late,middle"'))
      throw new Violation("a takeover replaces newer data only to save writes", `the replica has ${found}`);
    owner.kill();
  }

  async #restore(node: SimulatedNode): Promise<void> {
    node.wipe();
    node.moreFlags = ["-restore-from=gs://replica/db"];
    node.start();
    await this.#insist("a restored node becomes ready", () => this.#call(node, "/readyz"));
  }

  async #end(node: SimulatedNode): Promise<void> {
    if (this.#rng.chance(0.5)) node.kill();
    else node.terminate();
    await this.#insist("a node stops", async () => (node.isUp ? null : ""));
  }

  async #write(node: SimulatedNode, name: string): Promise<void> {
    const sql = `CREATE TABLE IF NOT EXISTS handover (name PRIMARY KEY); REPLACE INTO handover VALUES ('${name}')`;
    await this.#insist("a write succeeds", () => this.#call(node, "/db/execute", sql));
  }

  async #shipped(node: SimulatedNode, property: string): Promise<void> {
    await this.#insist(property, async () => {
      const status = await this.#call(node, "/status?key=replication");
      return status !== null && JSON.parse(status).shipping && !status.includes("lacks_since") ? status : null;
    });
  }

  /** Returns the response's body, or null after any failure. */
  async #call(node: SimulatedNode, target: string, sql?: string): Promise<string | null> {
    const body = new TextEncoder().encode(JSON.stringify([sql]));
    const post = { method: "POST", headers: { "content-type": "application/json" }, body } as const;
    const reply = await node.request({ method: "GET", target, waitMsMax: 20_000, ...(sql === undefined ? {} : post) });
    const text = reply.type === "answer" && reply.status === 200 ? new TextDecoder().decode(reply.body) : null;
    return text?.includes('"error"') ? null : text;
  }

  async #insist(property: string, attempt: () => Promise<string | null>): Promise<string> {
    for (const endMs = this.#sim.nowMs + progressMsMax; this.#sim.nowMs < endMs; await this.#sim.sleep(250)) {
      const result = await attempt();
      if (result !== null) return result;
    }
    throw new Violation(property, `it did not happen within ${progressMsMax} ms`);
  }
}

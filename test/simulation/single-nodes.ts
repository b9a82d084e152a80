import type { Rng } from "../support/rng.ts";
import type { SimulatedNode } from "./harness/simulated-node.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";

const progressMsMax = 120_000;
const schema = "CREATE TABLE IF NOT EXISTS handover (name PRIMARY KEY)";

/** An operator and a client of single nodes that lose their disks. The client writes names into a table, and remembers those that were acknowledged. */
export class SingleNodes {
  readonly acknowledged = new Set<string>();
  readonly #sim: Simulation;
  readonly #rng: Rng;

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
  }

  /** Starts a node on a disk that has only these files. Returns false if it exits before it is ready. */
  async startEmpty(
    node: SimulatedNode,
    flags: readonly string[],
    files: Readonly<Record<string, string>> = {},
  ): Promise<boolean> {
    node.wipe();
    for (const [path, text] of Object.entries(files)) node.disk.put(path, new TextEncoder().encode(text));
    node.moreFlags = flags;
    return this.start(node);
  }

  /** Returns false if the node exits before it is ready. */
  async start(node: SimulatedNode): Promise<boolean> {
    node.start();
    await this.insist(
      "a node becomes ready or exits",
      async () => !node.isUp || (await this.call(node, "/readyz")) !== null,
    );
    return node.isUp;
  }

  async end(node: SimulatedNode, how = this.#rng.pick(["kill", "terminate"] as const)): Promise<void> {
    node[how]();
    await this.insist("a node stops", async () => !node.isUp);
  }

  /** Returns whether the write was acknowledged. */
  async tryWrite(node: SimulatedNode, name: string): Promise<boolean> {
    const isDone =
      (await this.call(node, "/db/execute", `${schema}; REPLACE INTO handover VALUES ('${name}')`)) !== null;
    if (isDone) this.acknowledged.add(name);
    return isDone;
  }

  write(node: SimulatedNode, name: string, property = "a write succeeds"): Promise<void> {
    return this.insist(property, () => this.tryWrite(node, name));
  }

  shipped(node: SimulatedNode, property: string): Promise<void> {
    return this.insist(property, async () => {
      const status = await this.call(node, "/status?key=replication");
      return status !== null && JSON.parse(status).shipping && !status.includes("lacks_since");
    });
  }

  /** Throws unless the node has every acknowledged write. */
  async checkWrites(node: SimulatedNode, property: string): Promise<void> {
    let found = "";
    await this.insist(property, async () => {
      found = (await this.call(node, "/db/query", "SELECT name FROM handover")) ?? "";
      return found !== "";
    });
    const lost = [...this.acknowledged].find((name) => !found.includes(`"${name}"`));
    if (lost !== undefined) throw new Violation(property, `${node.name} lacks the write "${lost}": ${found}`);
  }

  /** Returns the response's body, or null after any failure. */
  async call(node: SimulatedNode, target: string, sql?: string): Promise<string | null> {
    const body = new TextEncoder().encode(JSON.stringify([sql]));
    const post = { method: "POST", headers: { "content-type": "application/json" }, body } as const;
    const reply = await node.request({ method: "GET", target, waitMsMax: 30_000, ...(sql === undefined ? {} : post) });
    const text = reply.type === "answer" && reply.status === 200 ? new TextDecoder().decode(reply.body) : null;
    return text?.includes('"error"') ? null : text;
  }

  async insist(property: string, attempt: () => Promise<boolean>): Promise<void> {
    for (const endMs = this.#sim.nowMs + progressMsMax; !(await attempt()); await this.#sim.sleep(250))
      if (this.#sim.nowMs > endMs) throw new Violation(property, `it did not happen within ${progressMsMax} ms`);
  }
}

import { txid, txidText } from "../../src/core/storage/ltx/mod.ts";
import type { Rng } from "../support/rng.ts";
import type { SimulatedNode } from "./harness/simulated-node.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";
import { SingleNodes } from "./single-nodes.ts";

const replica = "gs://replica/lost";
const planPath = "/backup.json";
const intervalMs = 2_000;
/** Longer than the retries of a request to the store. */
const awayMs = 45_000;
const survives = "a backup survives a cluster that does not descend from it";

/**
 * A single node loses its disk, and its supervisor restarts it with the same flags before the operator restores it.
 * It is only ever killed, because the check after a clean stop expects the workloads' tables.
 */
export class LostDisk {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #node: SimulatedNode;
  readonly #nodes: SingleNodes;
  readonly #isScheduled: boolean;
  readonly #isReplicated: boolean;
  readonly #plan: string;

  /** The node must be down. */
  constructor(sim: Simulation, node: SimulatedNode) {
    const rng = sim.rng("lost disk");
    this.#sim = sim;
    this.#rng = rng;
    this.#node = node;
    this.#nodes = new SingleNodes(sim, rng);
    this.#isScheduled = rng.chance(0.7);
    this.#isReplicated = !this.#isScheduled || rng.chance(0.5);
    const names = rng.chance(0.5) ? { timestamp: true, keep: 2 } : {};
    const sub = { bucket: "replica", name: "scheduled/db" };
    this.#plan = JSON.stringify({ type: "gcs", interval: `${intervalMs}ms`, no_compress: true, sub, ...names });
  }

  async run(): Promise<void> {
    const node = this.#node;
    const nodes = this.#nodes;
    await this.#mustStart([], "a first node starts beside an empty store");
    await this.#save("first");
    node.kill();
    await this.#restartEmpty();
    const fromReplica = this.#isReplicated && (!this.#isScheduled || this.#rng.chance(0.5));
    const restore = fromReplica ? [`-restore-from=${replica}`] : [`-auto-restore=${planPath}`, "-replicate-takeover"];
    const flags = this.#isReplicated ? restore : restore.slice(0, 1);
    for (const name of ["second", "third"]) {
      await this.#mustStart(flags, "a restored node starts beside its own backups");
      await nodes.checkWrites(node, survives);
      await this.#save(name);
      node.kill();
    }
    if (fromReplica) await this.#rollBackTwice(flags);
  }

  /** Only an unreachable store lets the empty node start. Its writes then don't count, because nothing has backed them up. */
  async #restartEmpty(): Promise<void> {
    const node = this.#node;
    const isAway = this.#rng.chance(0.6);
    if (isAway) node.store.leave(awayMs);
    if ((await this.#start([])) !== isAway)
      throw new Violation("an empty node beside a backup starts only if the store is away", `away: ${isAway}`);
    if (!isAway) return;
    this.#sim.coverage.hit("empty node starts while the store is away");
    const stranger = new SingleNodes(this.#sim, this.#rng);
    for (let round = 0; round < 20; round++) {
      await stranger.tryWrite(node, `stranger ${round}`);
      await this.#sim.sleep(awayMs / 8);
    }
    node.kill();
  }

  async #rollBackTwice(restore: readonly string[]): Promise<void> {
    const node = this.#node;
    const nodes = this.#nodes;
    await this.#mustStart(restore, "a restored node starts beside its own backups");
    await this.#save("good");
    const { last_txid: point } = JSON.parse((await nodes.call(node, "/status?key=replication")) ?? "{}");
    await this.#save("bad");
    nodes.acknowledged.delete("bad");
    node.kill();
    const flags = [...restore, `-restore-at=${txidText(txid(point))}`];
    await this.#mustStart(flags, "a first rollback starts");
    await this.#save("after the rollback");
    node.kill();
    this.#sim.coverage.hit("rollback repeated");
    if (!(await this.#start(flags))) await this.#mustStart(restore, "a restored node starts after a rollback");
    await nodes.checkWrites(node, "a restart with the same flags rolls nothing back");
    node.kill();
  }

  /** Writes a name, and waits until every kind of backup has it. */
  async #save(name: string): Promise<void> {
    const node = this.#node;
    const nodes = this.#nodes;
    const property = "a cluster continues its own backups";
    await nodes.write(node, name);
    if (this.#isReplicated) await nodes.shipped(node, property);
    const hasName = ([key, { bytes }]: [string, { bytes: Uint8Array }]): boolean =>
      key.startsWith("scheduled/") && Buffer.from(bytes).includes(name);
    if (this.#isScheduled) await nodes.insist(property, async () => [...node.store.objects].some(hasName));
  }

  #start(flags: readonly string[]): Promise<boolean> {
    const scheduled = this.#isScheduled ? [`-auto-backup=${planPath}`] : [];
    // The run's own replica belongs to another cluster, so a scenario without one gets a new URL at each start.
    const url = this.#isReplicated ? replica : `${replica}-${Math.round(this.#sim.nowMs)}`;
    const retention = ["-replicate-retention=24h", "-replicate-fine-retention=24h"];
    const all = [`-replicate=${url}`, ...retention, ...scheduled, ...flags];
    return this.#nodes.startEmpty(this.#node, all, { [planPath]: this.#plan });
  }

  async #mustStart(flags: readonly string[], property: string): Promise<void> {
    if (!(await this.#start(flags))) throw new Violation(property, `${this.#node.name} has exited`);
  }
}

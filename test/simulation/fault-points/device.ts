/** A guest's connection, over which a scenario delivers one file of an outbox. It has no copy, which every point would have to replace. */
import { createHasher, present } from "../../../src/core/base/mod.ts";
import { readValue, writeArguments } from "../../../src/core/peers/wire/call-payloads.ts";
import type { OutboxDelivery, OutboxTarget } from "../../../src/core/peers/wire/mod.ts";
import { decodeOutboxAnswer, joinBatch, type OutboxAnswer } from "../../../src/core/sql/request/mod.ts";
import { Liar } from "../guests/liar.ts";
import { Violation } from "../harness/simulation.ts";
import { Thread } from "../harness/thread.ts";
import type { SimulatedCluster } from "../sql/simulated-cluster.ts";

export type Batch = Pick<OutboxDelivery, "format" | "after" | "isLastTry">;

/** Every point can use the same file, because it begins with a backup that has no mark. */
const fileSecret = "f".repeat(32);
const host = "device";
const hasher = await createHasher();

export class Device {
  readonly #cluster: SimulatedCluster;
  readonly #secret: string;
  readonly #database: string | null;
  readonly #main: Thread;
  #connection: Liar | null = null;
  #target: OutboxTarget = { type: "default" };

  /** `database` is null for the default one. */
  constructor(cluster: SimulatedCluster, secret: string, database: string | null) {
    const { sim, network } = cluster;
    this.#cluster = cluster;
    this.#secret = secret;
    this.#database = database;
    this.#main = new Thread(sim, `${host}/main`, (error) => sim.fail(error));
    network.addHost(host);
  }

  /** Replaces its connection. */
  async connect(): Promise<void> {
    const { network, nodes, sim } = this.#cluster;
    const name = this.#database;
    this.#disconnect();
    const hub = present(nodes.at(-1), "a cluster has a node");
    const connection = new Liar(network.dialHubOf({ host, main: this.#main }), hasher, hub.name, this.#secret);
    this.#connection = connection;
    await connection.greeted;
    if (name !== null) {
      const found = readValue("identity", await connection.call({ name: "identity", args: [name] }).answer());
      const identity = present(found.ok ? found.value.identity : null, "the hub has the database");
      this.#target = { type: "named", name, identity };
    }
    // This leaves the device's thread.
    await sim.sleep(0);
  }

  /** Returns null unless the hub has answered with a mark. */
  async send(batch: Batch, writes: readonly unknown[], signal?: AbortSignal): Promise<OutboxAnswer | null> {
    const connection = present(this.#connection, "the device has connected");
    const args = writeArguments("outbox-send", { ...batch, fileSecret, target: this.#target, isCompressed: false });
    const body = joinBatch(writes.map((write) => Buffer.from(JSON.stringify(write))));
    this.#cluster.note(`outbox ${JSON.stringify(batch)} ${JSON.stringify(writes)}`);
    const aborted = new Promise((resolve) => signal?.addEventListener("abort", resolve));
    const value = await Promise.race([connection.call({ name: "outbox-send", args, body }, 120_000).answer(), aborted]);
    if (signal?.aborted) this.#disconnect();
    const reply = value === null || signal?.aborted ? new Uint8Array(0) : connection.body;
    await this.#cluster.sim.sleep(0);
    this.#cluster.note(
      `  -> ${JSON.stringify(value, (_, one) => (typeof one === "bigint" ? `${one}` : one))} ${Buffer.from(reply)}`,
    );
    return decodeOutboxAnswer(reply);
  }

  /** Asks for the mark with a batch that has no writes. */
  async mark(): Promise<OutboxAnswer> {
    await this.connect();
    const mark = await this.send({ format: "json", after: 0, isLastTry: false }, []);
    if (mark === null) throw new Violation("the next request works", "the hub doesn't tell its mark");
    return mark;
  }

  #disconnect(): void {
    this.#connection?.socket.close();
  }
}

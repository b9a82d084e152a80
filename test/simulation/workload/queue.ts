import { type Action, type Client, numberOf, rowsOf, type Workload, type WorkloadContext } from "./workload-context.ts";

/** The acknowledgement of a queued write. */
interface Place {
  /** The process with the queue. */
  readonly process: string;
  readonly sequenceNumber: bigint;
}

/**
 * Writes through the nodes' queues. An acknowledged write may be lost with its node, unless a client has waited for it.
 * But no write happens twice, and the writes of one process keep their order.
 */
export class Queue implements Workload {
  readonly #context: WorkloadContext;
  readonly #places = new Map<number, Place>();
  readonly audits = ["SELECT count(*) - count(DISTINCT number) FROM queued"];

  constructor(context: WorkloadContext) {
    this.#context = context;
  }

  setup(): readonly string[] {
    return ["CREATE TABLE queued(id INTEGER PRIMARY KEY, number INTEGER NOT NULL)"];
  }

  readonly actions: readonly Action[] = [
    { name: "queue", weight: 5, run: (client) => this.#enqueue(client) },
    { name: "queue and wait", weight: 2, run: (client) => this.#wait(client) },
    { name: "look at what was queued", weight: 1, run: (client) => this.#look(client) },
  ];

  judge(): void {}

  async #enqueue(client: Client): Promise<void> {
    for (let left = client.rng.within(1, 4); left > 0; left--) await this.#one(client, "queue");
  }

  /** Queues one write and returns its number if it was acknowledged. */
  async #one(client: Client, query: string): Promise<number | null> {
    const number = this.#context.fresh();
    // A failing statement would undo a whole transaction.
    const failing = query === "queue" && client.rng.chance(0.1) ? [["INSERT INTO nowhere VALUES(1)"] as const] : [];
    const { reply, place } = await client.enqueue(
      [["INSERT INTO queued(number) VALUES(?)", number], ...failing],
      query,
    );
    if (place !== null) this.#places.set(number, place);
    return reply.outcome === "done" ? number : null;
  }

  /** Checks that a confirmed write is there, unless its database has been replaced. */
  async #wait(client: Client): Promise<void> {
    const before = await this.#strong(client, "SELECT id, 0 FROM epoch");
    const number = await this.#one(client, "queue&wait");
    if (before === null || number === null) return;
    const after = await this.#strong(
      client,
      `SELECT id, (SELECT count(*) FROM queued WHERE number = ${number}) FROM epoch`,
    );
    if (after === null || after[0] !== before[0]) return;
    this.#context.check(
      after[1] === 1,
      "what was queued and waited for is there",
      `${number} is there ${after[1]} times`,
    );
    this.#context.sim.coverage.hit("queued write waited for");
  }

  async #strong(client: Client, sql: string): Promise<readonly [epoch: number, count: number] | null> {
    const reply = await client.statements("query", [[sql]], "level=strong");
    if (reply.outcome !== "done") return null;
    const [epoch, count] = rowsOf(reply.results[0], "a look at a queued write")[0] ?? [];
    return [numberOf(epoch), numberOf(count)];
  }

  async #look(client: Client): Promise<void> {
    const reply = await client.query([["SELECT number FROM queued ORDER BY id"]]);
    if (reply.outcome !== "done") return;
    const last = new Map<string, bigint>();
    for (const [value] of rowsOf(reply.results[0], "what was queued")) {
      const place = this.#places.get(numberOf(value));
      if (place === undefined) continue;
      const { process, sequenceNumber } = place;
      const isNext = sequenceNumber > (last.get(process) ?? 0n);
      this.#context.check(isNext, "what was queued is written in order", `${value}, ${sequenceNumber} of ${process}`);
      last.set(process, sequenceNumber);
    }
    if (last.size > 1) this.#context.sim.coverage.hit("queued writes of several nodes");
  }
}

import type { Client } from "../workload/workload-context.ts";

const property = "a change stream has no gap without a reset";

/** A client that copies the table `paid` from `/db/changes`, and resumes with its last event ID whatever has happened to the cluster. */
export class ResumedStream {
  readonly #client: Client;
  #lastId = "";
  /** The rows that were delivered since the last reset. Their IDs are consecutive. */
  #rows: { readonly id: number; readonly number: number }[] = [];

  constructor(client: Client) {
    this.#client = client;
  }

  /** Reads from a node for a while. Returns whether the stream has begun. */
  async follow(node: string, waitMsMax: number): Promise<boolean> {
    const { context } = this.#client;
    const headers = { accept: "application/x-ndjson", "last-event-id": this.#lastId };
    const reply = await this.#client.send(
      { method: "GET", target: "/db/changes?table=paid", headers, waitMsMax },
      node,
    );
    if (reply.type === "refused" || (reply.type === "answer" ? reply.status : reply.heard) !== 200) return false;
    // The last line may be cut off.
    const lines = new TextDecoder().decode(reply.body).split("\n").slice(0, -1);
    const events = lines.map((line) => JSON.parse(line)).filter(({ type }) => type !== "end");
    for (const { type, id, reason, events: changes = [] } of events) {
      this.#lastId = id;
      if (type === "reset") context.sim.coverage.hit(`stream reset: ${reason}`);
      if (type === "reset") this.#rows = [];
      for (const { after } of changes) {
        const last = this.#rows.at(-1)?.id ?? after.id - 1;
        context.check(after.id === last + 1, property, `${node} sent the row ${after.id} after ${last}`);
        this.#rows.push(after);
      }
    }
    return events.length > 0;
  }

  /** Checks that the database has what the stream has delivered. Call it once the stream has resumed on a node that is up to date. */
  judge(numbers: readonly number[]): void {
    const lost = this.#rows.find(({ number }) => !numbers.includes(number));
    this.#client.context.check(lost === undefined, property, `the database has lost the payment ${lost?.number}`);
  }
}

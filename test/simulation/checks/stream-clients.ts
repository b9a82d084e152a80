import { RowDecoder } from "../../../src/core/storage/rows/mod.ts";
import { Client, type WorkloadContext } from "../workload/workload-context.ts";
import type { ReceivedEntries } from "./log-follower.ts";
import type { RaftSafety } from "./raft-safety.ts";

/** One line of a stream of changes. */
interface ChangeEvent {
  readonly type: "position" | "commit" | "reset" | "end";
  readonly id: string;
  readonly index: number;
  readonly row?: number;
  readonly more?: boolean;
  readonly reason?: string;
  readonly events: readonly unknown[];
}

/** The part of the log that one reader has followed without a reset. */
interface Stretch {
  readonly from: number;
  to: number;
  readonly indexes: Set<number>;
}

/** Clients with these numbers send nothing else. */
const firstNumber = 1_000;
const decoder = new TextDecoder();

/**
 * Clients of `/db/changes`. They change nodes, read slowly and leave at any moment. Each goes on with the ID of its last
 * event. Checks that no commit is missing, twice, or another one on another node.
 */
export class StreamClients {
  readonly #context: WorkloadContext;
  readonly #safety: RaftSafety;
  /** Changes of every commit that a client has received as a whole, as JSON. */
  readonly commits = new Map<number, string>();
  readonly #stretches: Stretch[] = [];

  constructor(context: WorkloadContext, safety: RaftSafety) {
    this.#safety = safety;
    this.#context = context;
  }

  /** Lets so many clients follow the changes until `isOver`. */
  start(count: number, isOver: () => boolean): void {
    for (let nth = 0; nth < count; nth++) void this.#read(new Client(this.#context, firstNumber + nth), isOver);
  }

  /** Checks that everybody has received what anybody has. `entries`: those that any node has committed. */
  judge(entries: ReceivedEntries): void {
    const loads = [...entries.values()].filter(({ pages }) => pages === "all");
    for (const { from, to, indexes } of this.#stretches) {
      const load = loads.find(({ index }) => index > from && index <= to);
      this.#context.check(
        load === undefined,
        "streams tell of loads",
        `entry ${load?.index} has replaced the database`,
      );
      for (const index of this.commits.keys())
        this.#context.check(
          index <= from || index > to || indexes.has(index),
          "streams miss no commit",
          `entry ${index} is missing between ${from} and ${to}`,
        );
    }
  }

  async #read(client: Client, isOver: () => boolean): Promise<void> {
    const { rng, context } = client;
    let stretch: Stretch | null = null;
    let id = "";
    /** Changes of a commit whose last part is missing. */
    let begun: { readonly index: number; readonly events: unknown[] } | null = null;
    let nextRow = 0;
    while (!isOver()) {
      const reply = await client.send({
        method: "GET",
        target: "/db/changes",
        headers: { accept: "application/x-ndjson", "last-event-id": id },
        waitMsMax: rng.within(100, 3_000),
        pauseMs: rng.chance(0.3) ? rng.within(1, 300) : 0,
      });
      const status = reply.type === "answer" ? reply.status : reply.type === "broken" ? reply.heard : null;
      const lines = reply.type === "refused" || status !== 200 ? [] : decoder.decode(reply.body).split("\n");
      // The last line may be cut off.
      for (const line of lines.slice(0, -1)) {
        const event: ChangeEvent = JSON.parse(line);
        if (event.type === "end") break;
        id = event.id;
        const { index, row = 0, events, more = false } = event;
        if (event.type === "reset") {
          context.sim.coverage.hit(`stream reset: ${event.reason}`);
          stretch = null;
          begun = null;
          nextRow = 0;
        }
        if (stretch === null) {
          stretch = { from: event.type === "commit" ? index - 1 : index, to: index, indexes: new Set() };
          this.#stretches.push(stretch);
        }
        if (event.type !== "commit") {
          stretch.to = Math.max(stretch.to, index);
          continue;
        }
        const isNext = begun === null ? index > stretch.to : index === begun.index;
        const place = `entry ${index}, row ${row}, after ${begun === null ? `entry ${stretch.to}` : `row ${nextRow}`}`;
        const isNextRow = row === nextRow || this.#areOfOtherDatabases(index, nextRow, row);
        context.check(isNext && isNextRow, "streams repeat nothing and keep the order", place);
        begun ??= { index, events: [] };
        begun.events.push(...events);
        nextRow = more ? Number(/\.(\d+)-/.exec(id)?.[1]) : 0;
        if (more) continue;
        this.#received(index, JSON.stringify(begun.events));
        begun = null;
        stretch.to = index;
        stretch.indexes.add(index);
      }
      // Changes are recorded no longer while all are away for so long.
      await context.sim.sleep(rng.chance(0.12) ? rng.within(10_000, 20_000) : rng.within(1, 500));
    }
  }

  /** Returns whether an entry's rows from `from` up to `to` all belong to named databases, which these streams leave out. */
  #areOfOtherDatabases(index: number, from: number, to: number): boolean {
    const rows = this.#safety.rowsOf(index);
    if (!(rows instanceof Uint8Array) || to < from) return false;
    const changes = new RowDecoder(rows);
    for (let row = 0; row < to; row++)
      if (changes.next() === null || (row >= from && changes.database === null)) return false;
    return true;
  }

  #received(index: number, text: string): void {
    const known = this.commits.get(index);
    this.commits.set(index, text);
    this.#context.check(
      known === undefined || known === text,
      "streams of all nodes tell the same changes",
      `entry ${index}: ${text.slice(0, 200)}, and before ${known?.slice(0, 200)}`,
    );
    this.#context.sim.coverage.hit("commit streamed");
  }
}

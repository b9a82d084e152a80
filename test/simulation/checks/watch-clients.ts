import { Client, rowsOf, type WorkloadContext } from "../workload/workload-context.ts";
import type { QueryHistory } from "./query-history.ts";

/** One line of a stream of results. */
interface ResultEvent {
  readonly type: "position" | "result" | "end";
  readonly id: string;
  readonly index: number;
  readonly query: number;
  readonly error?: string;
  readonly result?: { readonly values: readonly (readonly unknown[])[] };
}

/** A client that stays with one node, and the newest result of each query. */
interface Watcher {
  readonly node: string;
  readonly results: string[];
}

/** Queries that clients watch. The second depends on the first page alone. */
export const watchedQueries = ["SELECT count(*) || ' ' || total(number) FROM mark", "PRAGMA user_version"] as const;

const target = `/db/watch?interval=10ms&${watchedQueries.map((sql) => `q=${encodeURIComponent(sql)}`).join("&")}`;
/** Number of the first client here. */
const firstNumber = 2_000;
const rounds = 3;
/** Time for the final results to arrive, with everything that a node has to catch up on before. */
const arrivalMsMax = 60_000;

/**
 * Clients of `/db/watch`, who leave at any moment and come again. Checks that each result is that of the query at its
 * index, and that the last one is the final one.
 */
export class WatchClients {
  readonly #context: WorkloadContext;
  readonly #history: QueryHistory;
  #started = 0;

  constructor(context: WorkloadContext, history: QueryHistory) {
    this.#context = context;
    this.#history = history;
  }

  /** Lets so many clients watch through changing nodes until `isOver`. */
  start(count: number, isOver: () => boolean): void {
    for (let nth = 0; nth < count; nth++) void this.#watch(null, [], isOver);
  }

  /**
   * Lets a client watch through each node while `write` is called in bursts. Resolves once all of them have had the final
   * results of each burst. Nobody else may write.
   */
  async settle(client: Client, write: (client: Client) => Promise<unknown>): Promise<true> {
    const { rng, context } = client;
    let isOver = false;
    const watchers = context.site.names.map((node): Watcher => ({ node, results: [] }));
    for (const { node, results } of watchers) void this.#watch(node, results, () => isOver);
    for (let round = 0; round < rounds; round++) {
      const burst = Array.from({ length: rng.within(1, 4) }, async () => {
        await context.sim.sleep(rng.random() * 20);
        await write(this.#client());
      });
      await Promise.all(burst);
      // Only the first page changes.
      if (rng.chance(0.5)) await client.statements("execute", [[`PRAGMA user_version = ${context.fresh()}`]]);
      await this.#arrival(client, watchers);
    }
    isOver = true;
    return true;
  }

  /** Waits until all have the results that an ordinary read gives. */
  async #arrival(client: Client, watchers: readonly Watcher[]): Promise<void> {
    const { sim } = this.#context;
    const untilMs = sim.nowMs + arrivalMsMax;
    let final: string | null = null;
    for (let waits = 0; ; waits++) {
      // A write without an answer may come late.
      if (waits % 50 === 0) final = await this.#read(client);
      const late = watchers.find(({ results }) => results.join() !== final);
      if (late === undefined) return;
      const message = `${late.node} shows ${late.results.join()} instead of ${final}`;
      this.#context.check(sim.nowMs < untilMs, "the last live result is the final one", message);
      await sim.sleep(20);
    }
  }

  /** Returns the newest results, or null. */
  async #read(client: Client): Promise<string | null> {
    const reply = await client.statements(
      "query",
      watchedQueries.map((sql) => [sql]),
      "level=strong",
    );
    return reply.outcome === "done" ? reply.results.map((result) => rowsOf(result, "a query")[0]?.[0]).join() : null;
  }

  /** `node`: the only one that is asked, or null. `results`: the newest one of each query. */
  async #watch(node: string | null, results: string[], isOver: () => boolean): Promise<void> {
    const client = this.#client();
    const { rng, context } = client;
    let id = "";
    while (!isOver()) {
      /** A line without its end. */
      let begun = "";
      const indexes: number[] = [];
      const decoder = new TextDecoder();
      const request = {
        method: "GET",
        target,
        headers: { accept: "application/x-ndjson", "last-event-id": id },
        // A new stream would have the newest result anyway.
        waitMsMax: node === null ? rng.within(100, 3_000) : 2 * arrivalMsMax,
        pauseMs: rng.chance(0.3) ? rng.within(1, 300) : 0,
        received: (chunk: Uint8Array) => {
          const lines = `${begun}${decoder.decode(chunk, { stream: true })}`.split("\n");
          begun = lines.pop() ?? "";
          for (const line of lines) {
            // Other texts are refusals.
            const event: ResultEvent | null = line.startsWith(`{"type":"result"`) ? JSON.parse(line) : null;
            if (event === null) continue;
            const { query, index } = event;
            context.check(index >= (indexes[query] ?? 0), "live results never go back", `${client.name}: ${line}`);
            indexes[query] = index;
            id = event.id;
            results[query] = this.#textOf(event);
          }
        },
      } as const;
      await (node === null ? client.send(request) : client.send(request, node));
      client.tempDir = null;
      await context.sim.sleep(rng.within(1, 500));
    }
  }

  #client(): Client {
    return new Client(this.#context, firstNumber + this.#started++);
  }

  #textOf({ query, index, error, result }: ResultEvent): string {
    const text = error ?? String(result?.values[0]?.[0]);
    const expected = this.#history.resultAt(index, query);
    this.#context.check(
      // A query that ran for too long has failed.
      expected === null || error !== undefined || text === expected,
      "a live result is that of its query at its index",
      `query ${query} at entry ${index}: ${text} instead of ${expected}`,
    );
    this.#context.sim.coverage.hit(expected === null ? "result watched after a load" : "result watched");
    return text;
  }
}

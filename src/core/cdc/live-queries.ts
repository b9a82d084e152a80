import { Budget, type Hasher, logIndex, type ProcessMemory, protocolTexts, Reservation } from "../base/mod.ts";
import { type Clock, type ConnectionInfo, type Timers, unlessAborted } from "../ports/mod.ts";
import type {
  CommittedLog,
  EventsReply,
  LiveReads,
  LogSubscription,
  RequestOptions,
  Snapshots,
  WatchCall,
} from "../service/mod.ts";
import { textReply, withTimeout } from "../sql/results/mod.ts";
import { ChangedPages } from "./changed-pages.ts";
import type { EventStream } from "./event-stream.ts";
import type { EventStreams } from "./event-streams.ts";
import { LiveQuery } from "./live-query.ts";
import { WatchingClient } from "./watching-client.ts";

/** Timeout for one run of a query. */
const runMsMax = 5_000;
/** Minimum interval between checks of the changed pages against the pages that queries have read. */
const checkMs = 10;
/** Retry delay after a run has failed as a whole, for example on an overloaded node. */
const retryMs = 1_000;

/** Extra memory that lets existing results grow once new clients are being refused. */
const growthBytes = 4 * 1024 * 1024;

interface LiveQueriesNode {
  readonly committedLog: CommittedLog;
  readonly snapshots: Snapshots;
  readonly reads: LiveReads;
  readonly processMemory: ProcessMemory;
}

interface LiveQueriesPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly hasher: Hasher;
}

/** Reruns a query of `/db/watch` when a commit changes a page that it has read. Identical queries run once for all clients. */
export class LiveQueries {
  readonly #node: LiveQueriesNode;
  readonly #ports: LiveQueriesPorts;
  readonly #streams: EventStreams;
  readonly #resultBytesMax: number;
  readonly #memory: Budget;
  readonly #queries = new Map<string, LiveQuery>();
  readonly #changed = new ChangedPages();
  #subscription: LogSubscription | null = null;
  /** The newest entry that was received. */
  #index = logIndex(0);
  /** Page 1 was compared up to this entry. */
  #firstPageIndex = logIndex(0);
  #runs = 0;
  /** No query runs before this time, because the last run failed. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #plannedMs = Number.POSITIVE_INFINITY;
  #cancelPlan = (): void => {};

  /** `resultBytesMax` is the memory limit for the latest results of all clients together. */
  constructor(node: LiveQueriesNode, ports: LiveQueriesPorts, streams: EventStreams, resultBytesMax: number) {
    this.#node = node;
    this.#ports = ports;
    this.#streams = streams;
    this.#resultBytesMax = resultBytesMax;
    this.#memory = new Budget(resultBytesMax + growthBytes, { processMemory: node.processMemory });
  }

  /** Resolves once every query has a result. Refuses statements that are not queries. */
  async watch(call: WatchCall, connection: ConnectionInfo): Promise<EventsReply> {
    const { database } = call.options.target;
    const refusal = this.#streams.refusal(database) ?? (this.#isFullFor(database ?? null) ? "busy" : null);
    if (refusal !== null) return this.#streams.refuse(call.format, refusal);
    this.#follow();
    const queries = call.queries.map((sql) => this.#query(sql, call.options));
    let stream: EventStream | null = null;
    const client = new WatchingClient(call, connection, queries, {
      index: () => this.#index,
      changed: () => stream?.wake(),
      closed: () => this.#leave(queries),
    });
    stream = this.#streams.open(call.format, client, database);
    this.#plan(0);
    await unlessAborted(this.#streams.stopping, client.ready).catch(() => undefined);
    const refused = queries.find((query) => query.isRefused);
    if (refused === undefined) return { type: "stream", body: stream.body };
    await stream.body.cancel();
    return textReply({ code: "INVALID_REQUEST", message: refused.result?.errorText ?? "" });
  }

  /** Call when results in the default database may have changed without a commit. */
  refreshDefault(): void {
    for (const query of this.#queries.values()) query.isOutdated ||= query.options.target.database === undefined;
    if (this.#queries.size > 0) this.#plan(0);
  }

  #isFullFor(database: string | null): boolean {
    // A database with few results may use the budget's headroom.
    if (this.#memory.heldBy(database) < this.#resultBytesMax / 8) return false;
    let resultBytes = 0;
    for (const { result } of this.#queries.values()) resultBytes += result?.sizeBytes ?? 0;
    return resultBytes >= this.#resultBytesMax;
  }

  #query(sql: string, options: RequestOptions["options"]): LiveQuery {
    const { transaction, output, target, local } = options;
    const key = JSON.stringify([sql, transaction, Object.values(output), Object.values(target), local.settings]);
    const known = this.#queries.get(key);
    if (known !== undefined) return known;
    const query = new LiveQuery(
      sql,
      options,
      this.#ports.hasher,
      new Reservation(this.#memory, options.target.database),
    );
    this.#queries.set(key, query);
    return query;
  }

  #leave(watched: readonly LiveQuery[]): void {
    const unused = new Set(watched.filter((query) => query.watchers.size === 0));
    for (const query of unused) query.memory.resize(0);
    for (const [key, query] of this.#queries) if (unused.has(query)) this.#queries.delete(key);
    if (this.#queries.size > 0) return;
    this.#subscription?.unsubscribe();
    this.#subscription = null;
    this.#cancelPlan();
    this.#plannedMs = Number.POSITIVE_INFINITY;
  }

  // Changes

  /** Subscribes to the log from now on. Queries that run later see all earlier commits anyway. */
  #follow(): void {
    const { committedLog, snapshots } = this.#node;
    while (this.#subscription === null) {
      const snapshot = snapshots.open();
      if (snapshot === null) {
        // Too many snapshots are open.
        this.#ports.timers.after(retryMs, () => this.#queries.size > 0 && this.#followAgain());
        return;
      }
      snapshot.release();
      this.#index = snapshot.index;
      const subscription = committedLog.follow(snapshot.index, {
        committed: (entry) => {
          this.#index = entry.index;
          this.#changed.add(entry);
          this.#plan(this.#checkedMs + checkMs);
        },
        compacted: () => this.#followAgain(),
      });
      if (subscription !== "compacted") this.#subscription = subscription;
    }
  }

  /** Entries are missing, so every result may have changed. */
  #followAgain(): void {
    this.#subscription = null;
    this.#follow();
    this.#changed.addAll(this.#index);
    this.#plan(0);
  }

  /** Schedules `#check` for this time, unless an earlier check is already scheduled. */
  #plan(atMs: number): void {
    if (atMs >= this.#plannedMs) return;
    this.#cancelPlan();
    this.#plannedMs = atMs;
    this.#cancelPlan = this.#ports.timers.after(Math.max(0, atMs - this.#ports.clock.monotonicMs()), () => {
      this.#plannedMs = Number.POSITIVE_INFINITY;
      this.#check();
    });
  }

  /** Finds the queries whose results may have changed, and runs those that are due. */
  #check(): void {
    const nowMs = this.#ports.clock.monotonicMs();
    this.#checkedMs = nowMs;
    const queries = [...this.#queries.values()];
    for (const query of queries) if (!query.isRunning) query.check(this.#changed);
    // Running queries are checked after they finish, so keep the changed pages until then.
    if (this.#runs === 0) this.#changed.clear();
    if (nowMs < this.#pausedUntilMs) {
      this.#plan(this.#pausedUntilMs);
      return;
    }
    const due = queries.filter((query) => query.dueMs <= nowMs);
    const groups = Map.groupBy(due, (query) => (query.mayShareRun ? JSON.stringify(query.options) : query));
    for (const group of groups.values()) {
      const [first] = group;
      if (first !== undefined) this.#run(group, first.options);
    }
    const [any] = queries;
    // Every run reads page 1, too.
    if (this.#runs === 0 && any !== undefined && this.#changed.firstPageIndex > this.#firstPageIndex)
      this.#run([], any.options);
    this.#plan(Math.min(...queries.map((query) => query.dueMs)));
  }

  /** Runs the queries with these options, all on the same snapshot. */
  async #run(queries: readonly LiveQuery[], options: RequestOptions["options"]): Promise<void> {
    this.#runs++;
    for (const query of queries) query.began();
    const texts = queries.map(({ sql }) => sql);
    const outcome = await this.#node.reads.run(texts, withTimeout(options, runMsMax));
    this.#runs--;
    const nowMs = this.#ports.clock.monotonicMs();
    if (outcome === protocolTexts.ended) {
      for (const query of queries) query.cancel(this.#index, nowMs);
    } else if (typeof outcome === "string") {
      this.#pausedUntilMs = nowMs + retryMs;
      for (const query of queries) query.failed(nowMs);
    } else {
      const { index, firstPage, results } = outcome;
      for (const [nth, result] of results.entries()) queries[nth]?.ran(result, index, firstPage, nowMs);
      for (const query of this.#queries.values()) if (!query.isRunning) query.checkFirstPage(firstPage, index);
      if (index > this.#firstPageIndex) this.#firstPageIndex = index;
    }
    for (const query of queries) query.check(this.#changed);
    this.#plan(nowMs);
  }
}

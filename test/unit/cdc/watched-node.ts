import { createHasher, type LogIndex, logIndex } from "../../../src/core/base/mod.ts";
import { EventStreams } from "../../../src/core/cdc/event-streams.ts";
import { LiveQueries } from "../../../src/core/cdc/live-queries.ts";
import type {
  LiveReads,
  LogFollower,
  LogSubscription,
  Snapshot,
  WatchCall,
  WatchedResults,
} from "../../../src/core/service/mod.ts";
import { kinds } from "../../../src/core/sql/kinds/mod.ts";
import { plainOptions } from "../../../src/core/sql/results/mod.ts";
import type { FromReader, ToReader } from "../../../src/core/storage/work/mod.ts";
import { SmallNode } from "../storage/workers/small-node.ts";
import type { WorkerDouble } from "../storage/workers/worker-double.ts";
import { resultText } from "../storage/writer/group-fixture.ts";
import { EventClient } from "./event-client.ts";
import { VirtualTime } from "./virtual-time.ts";

/** One event of a stream, with its type and its data. */
export interface SentEvent {
  readonly type: string;
  readonly id?: string;
  readonly query?: number;
  readonly index: number;
  readonly result?: unknown;
  readonly error?: string;
  readonly at?: number;
  readonly remove?: number;
  readonly insert?: readonly unknown[];
}

export type Client = EventClient<SentEvent>;

interface Limits {
  readonly streamsMax: number;
  readonly resultBytesMax: number;
}

/** Live queries over the programs of the storage threads, with virtual time. */
export class WatchedNode implements LiveReads {
  readonly node: SmallNode;
  readonly time = new VirtualTime();
  isProcessFull = false;
  readonly queries: LiveQueries;
  readonly streams: EventStreams;
  /** Number of queries that have run. */
  runs = 0;
  /** Called before each run. */
  beforeRun: () => Promise<void> = () => Promise.resolve();
  /** Null: reads work. */
  failure: string | null = null;
  readonly #reader: WorkerDouble<ToReader, FromReader>;
  #follower: LogFollower | null = null;

  private constructor(
    node: SmallNode,
    reader: WorkerDouble<ToReader, FromReader>,
    hasher: Awaited<ReturnType<typeof createHasher>>,
    { streamsMax, resultBytesMax }: Limits,
  ) {
    this.node = node;
    this.#reader = reader;
    const committedLog = {
      start: { index: logIndex(0), pageSize: 0, pageCount: 0, checksum: 0n },
      follow: (index: LogIndex, follower: LogFollower) => this.#follow(index, follower),
    };
    const snapshots = { open: () => this.#snapshot() };
    const { time } = this;
    this.streams = new EventStreams(streamsMax, time);
    const ports = { clock: time, timers: time, hasher };
    const processMemory = { allows: () => !this.isProcessFull };
    this.queries = new LiveQueries(
      { committedLog, snapshots, reads: this, processMemory },
      ports,
      this.streams,
      resultBytesMax,
    );
  }

  static async start(limits: Limits = { streamsMax: 100, resultBytesMax: 1 << 24 }): Promise<WatchedNode> {
    const node = await SmallNode.startInMemory();
    return new WatchedNode(node, await node.reader(), await createHasher(), limits);
  }

  #snapshot(): Snapshot {
    const { committed: index } = this.node;
    return { index, pageSize: 0, pageCount: 0, checksum: 0n, read: async () => null, release: () => undefined };
  }

  #follow(index: LogIndex, follower: LogFollower): LogSubscription {
    this.#follower = follower;
    return { index, unsubscribe: () => (this.#follower = null) };
  }

  /** Notifies the live queries that the log was compacted. */
  compact(): void {
    const follower = this.#follower;
    this.#follower = null;
    follower?.compacted();
  }

  get isFollowed(): boolean {
    return this.#follower !== null;
  }

  /** Commits each SQL string as one entry. */
  async commit(...sql: string[]): Promise<void> {
    for (const text of sql) {
      const before = this.node.committed;
      await this.node.execute({ sql: [text] });
      this.#tell(before);
    }
  }

  async load(image: Uint8Array): Promise<void> {
    const before = this.node.committed;
    if ((await this.node.load(image)) !== null) throw new Error("the image is sound");
    this.#tell(before);
  }

  #tell(after: LogIndex): void {
    for (const { index, term, pageSize, pageCount, checksum, pgnos, image, leaderTimeMs } of this.node.frames) {
      if (index <= after) continue;
      const pages = image === null ? pgnos : "all";
      this.#follower?.committed({ index, term, timeMs: leaderTimeMs, pageSize, pageCount, checksum, pages });
    }
  }

  /** See `LiveReads`. */
  async run(queries: readonly string[], options: WatchCall["options"]): Promise<WatchedResults | string> {
    await this.beforeRun();
    if (this.failure !== null) return this.failure;
    this.runs += queries.length;
    const request = { ...this.node.request({ sql: queries }), options, kind: kinds.watch };
    this.time.working++;
    const [answer] = await this.node.read(this.#reader, [request]);
    this.time.working--;
    if (answer?.type !== "watched") return `${answer && resultText(answer)}`;
    // A slow query is rerun less often. The reader's clock is a real one, and the machine may be busy.
    return { ...answer, results: answer.results.map((result) => ({ ...result, tookMs: 0 })) };
  }

  /** Returns the query's entry as `/db/query` gives it now. */
  async ask(sql: string): Promise<unknown> {
    const [answer] = await this.node.read(this.#reader, [this.node.request({ endpoint: "query", sql: [sql] })]);
    return JSON.parse(answer === undefined ? "" : resultText(answer)).results[0];
  }

  /** Watches queries. Returns the client, or the error message. */
  async watch(queries: readonly string[], terms: Partial<WatchCall> = {}): Promise<Client | string> {
    const call: WatchCall = {
      queries,
      options: plainOptions,
      format: "ndjson",
      patch: false,
      hasPositions: true,
      intervalMs: 100,
      refreshMs: null,
      lastEventId: null,
      isAllowed: async () => true,
      ...terms,
    };
    const watching = this.queries.watch(call, { isClosed: () => false, remoteAddress: "" });
    await this.time.pass(0);
    const reply = await watching;
    if (reply.type === "stream") return new EventClient(reply.body, this.time);
    return "message" in reply ? reply.message : reply.type;
  }
}

import { type LogIndex, present } from "../../base/mod.ts";
import type { NodeEvent } from "../../consensus/node/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import { type RuntimePorts, threadDelays } from "../../ports/mod.ts";
import { RecentWrites } from "../../requests/deduplication/mod.ts";
import { QueryLog, StatementCollector } from "../../sql/statistics/mod.ts";
import type { CheckpointCommand } from "../../storage/files/mod.ts";
import type { BaseShape, EntryFrames } from "../../storage/pages/mod.ts";
import {
  type CancelTokenPool,
  FrameHistory,
  type OverlaySource,
  ReaderPool,
  type ReaderPoolEvents,
  type ReaderPoolOptions,
  SettingsHistory,
  ShortReads,
} from "../../storage/threads/mod.ts";
import { type FromEngine, rerunCounts, type ThreadData } from "../../storage/work/mod.ts";
import { loadInlineReader } from "../../storage/workers/mod.ts";

export type RecoveredStore = Extract<FromEngine, { type: "recovered" }>;

interface OpenStoreOptions {
  readonly ports: Pick<RuntimePorts, "clock" | "timers" | "entropy" | "files" | "workers">;
  readonly cancelTokens: CancelTokenPool;
  readonly readers: ReaderPoolOptions;
  /** Whether the main thread runs short reads. */
  readonly readsInline: boolean;
  readonly cpus: number;
  readonly metrics: Metrics;
}

/** Callbacks of an open store. `dispatch` receives the events that affect checkpoints. */
interface OpenStoreEvents
  extends Pick<ReaderPoolEvents, "pagesRead" | "ran" | "reported" | "log" | "outlives" | "failed"> {
  dispatch(event: NodeEvent): void;
}

/** Threads that read the latest snapshot without asking the main thread each time. */
export interface OtherReaders {
  /** Called after `count` entries commit, before any of their writes is acknowledged. */
  committed(frames: readonly EntryFrames[], count: number): void;
  /** Called when the consistency levels that they may serve could have changed. */
  changed(): void;
  /** Resolves once none of them reads a snapshot older than `index`. */
  leaveBefore(index: LogIndex): Promise<void>;
  /** Tells them that the database file has all versions of pages up to `base`. */
  dropVersions(base: BaseShape): void;
}

/** The main thread's reader number. Reader threads are numbered from 1. */
const mainReader = 0;
/**
 * Time budget for inline reads per event loop iteration. They block Raft, so further reads go to reader threads. The budget is larger
 * without spare cores, because a reader thread would then compete with the main thread for the CPU, and fill a second page cache.
 */
const turnMs = { withSpareCores: 1, without: 8 };

/** The parts of a node that exist once its log is recovered. */
export class OpenStore {
  readonly recovered: RecoveredStore;
  readonly history: FrameHistory;
  readonly recent: RecentWrites;
  readonly settings: SettingsHistory;
  readonly pool: ReaderPool;
  readonly shortReads: ShortReads;
  /** Measures the statements of the main thread. */
  readonly collector: StatementCollector;
  readonly #options: OpenStoreOptions;
  /** The latest checkpoint plan, or null if there was nothing to copy. */
  checkpointCommand: CheckpointCommand | null = null;
  /** The database file as the newest checkpoint left it. */
  checkpointBase: BaseShape | null = null;
  otherReaders: OtherReaders | null = null;
  /** Null except on a guest whose reads see its pending writes. */
  overlays: OverlaySource | null = null;
  readonly #loadWatchers = new Set<() => void>();
  #lastCommitMs = 0;

  /** Starts the reader threads. Entries through `commitIndex` are known to be committed. */
  constructor(recovered: RecoveredStore, commitIndex: LogIndex, options: OpenStoreOptions, events: OpenStoreEvents) {
    const { ports, cancelTokens, metrics, readers } = options;
    const { dispatch } = events;
    this.#options = options;
    this.recovered = recovered;
    this.history = new FrameHistory(recovered.base, recovered.baseChecksum, recovered.frames);
    this.history.commit(commitIndex);
    this.recent = new RecentWrites(recovered.checkpointIndex, ports.clock);
    const { receipts, checkpointIndex, lastIndex } = recovered;
    this.recent.receipts.restore(receipts, checkpointIndex, lastIndex);
    this.recent.logged(recovered.answers, recovered.frames);
    this.recent.commit(commitIndex);
    this.settings = new SettingsHistory(recovered.log.settings, commitIndex);
    const queryLog = QueryLog.of(readers.data.queryLog, ports.timers, (note) =>
      events.reported({ type: "note", request: null, note }),
    );
    this.collector = new StatementCollector({ ...ports, queryLog }, (rows) =>
      events.reported({ type: "statements", rows }),
    );
    const load = () =>
      loadInlineReader({ ...this.readerData(), counts: metrics.db }, { ...ports, collector: this.collector });
    this.shortReads = new ShortReads(ports, {
      history: this.history,
      turnMs: readers.readersMin > 1 ? turnMs.withSpareCores : turnMs.without,
      load,
      threadDelays: () => threadDelays(ports.files),
      threads: { idle: () => Math.min(this.pool.readersIdle, options.cpus - 1), dispatch: () => this.pool.dispatch() },
      isForNodeOnly: !options.readsInline,
      joined: (through) => dispatch({ type: "reader-joined", reader: mainReader, through }),
      left: () => dispatch({ type: "reader-left", reader: mainReader }),
      released: (through) => dispatch({ type: "reader-released", reader: mainReader, through }),
      failed: events.failed,
    });
    this.pool = new ReaderPool(ports, cancelTokens, this.history, readers, events, this.shortReads);
  }

  /** Returns the startup data for another SQLite instance that runs short reads. */
  readerData(): ThreadData {
    const { data, memory } = this.#options.readers;
    return { ...data, memory: memory.share() };
  }

  /** The number of reruns in all threads, by reason. */
  get reruns(): Readonly<Record<string, number>> {
    return rerunCounts(this.#options.cancelTokens.flags);
  }

  /** Wall-clock time, or 0 if nothing was committed since startup. */
  get lastCommitMs(): number {
    return this.#lastCommitMs;
  }

  /** Makes entries up to `through` visible to reads. */
  commit(through: LogIndex): void {
    const before = this.history.newest;
    this.history.commit(through);
    this.otherReaders?.committed(this.history.since(before), through - before);
    this.recent.commit(through);
    this.settings.commit(through);
    this.pool.limitSnapshots();
    this.#lastCommitMs = this.#options.ports.clock.nowMs();
    if (this.history.lastLoad > before) for (const watcher of this.#loadWatchers) watcher();
  }

  /** Calls `watcher` whenever an entry that replaces the whole database is committed. */
  watchLoads(watcher: () => void): void {
    this.#loadWatchers.add(watcher);
  }

  /** Calls `copy` with the planned checkpoint, once no reader needs the pages that it overwrites. */
  beginCheckpoint(copy: (command: CheckpointCommand) => void): void {
    const command = present(this.checkpointCommand, "a checkpoint was planned");
    if (this.otherReaders === null) copy(command);
    else this.otherReaders.leaveBefore(command.index).then(() => copy(command));
  }

  /** Log segments that the newest checkpoint copied pages from. */
  get checkpointedSegments(): number {
    return new Set(this.checkpointCommand?.segments).size;
  }

  /** Tells the readers that the database file has all pages of the newest checkpoint. Forgets older frames afterwards. */
  dropVersions(): void {
    const base = present(this.checkpointBase, "a checkpoint has been noted");
    this.#options.metrics.store.num_snapshots++;
    this.pool.dropVersions(base);
    this.shortReads.dropVersions(base);
    this.otherReaders?.dropVersions(base);
    this.history.dropThrough(base);
  }

  /** Ends all readers. */
  close(): void {
    this.pool.close();
    this.shortReads.close();
    this.collector.flush();
  }
}

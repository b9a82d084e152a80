import type { ClusterState, NodeEvent } from "../../consensus/node/mod.ts";
import {
  DamageError,
  failureText,
  type RuntimePorts,
  type Timers,
  type WorkerHandle,
  type Workers,
} from "../../ports/mod.ts";
import type { StatementCollector } from "../../sql/statistics/mod.ts";
import {
  type BackgroundData,
  countAppend,
  createAppendsPosted,
  type EngineData,
  type FromBackground,
  type FromEngine,
  handleMessage,
  type MessageHandlers,
  type SqlMemory,
  type ToBackground,
  type ToEngine,
} from "../work/mod.ts";
import { loadInlineWriter } from "../workers/mod.ts";
import type { CancelTokenPool } from "./cancel-tokens.ts";
import type { FrameHistory } from "./frame-history.ts";
import { InlineWrites, type InlineWritesEvents, type LoadInlineWriter } from "./inline-writes.ts";
import { startSqliteThread } from "./sqlite-thread.ts";
import type { StorageMetrics } from "./storage-metrics.ts";

/** Timeout for the engine thread's reply to a ping. Any statement that can be interrupted has ended by then. */
const pingMsMax = 10_000;

const heavyWorkEnds: ReadonlySet<FromBackground["type"]> = new Set<FromBackground["type"]>([
  "checkpoint-done",
  "checkpoint-failed",
  "spare-made",
  "spare-failed",
]);

/** Messages that preallocate files, which a node needs only once its log has grown or its disk is full. */
const preparations: ReadonlySet<ToBackground["type"]> = new Set<ToBackground["type"]>(["make-spare", "make-reserve"]);
/** Once this much has been logged since startup, the next segment will be needed soon. */
const quietLogBytes = 256 * 1024;

/** The inline writer's ID among the readers of the log. Reader threads are numbered from 1. */
const inlineWriter = -1;

type InlinePorts = Pick<RuntimePorts, "clock" | "timers" | "entropy" | "files"> & {
  readonly collector: StatementCollector;
};

/** The node that owns the log. */
interface InlineContext {
  readonly cancelTokens: Pick<CancelTokenPool, "takenTotal">;
  readonly store: { readonly history: FrameHistory };
  readonly cluster: ClusterState;
  dispatch(event: NodeEvent): void;
}

/** Handlers for the thread messages that `StorageThreads` does not handle itself, and other callbacks. */
export interface StorageThreadsEvents {
  readonly fromEngine: Omit<MessageHandlers<FromEngine>, "write-lease" | "want-spare" | "pong">;
  readonly fromBackground: Omit<MessageHandlers<FromBackground>, "spare-made" | "spare-failed">;
  log(text: string): void;
  exited(thread: "engine" | "background", error: string | null): void;
}

/** Owns the engine thread and the background thread, and routes their messages. */
export class StorageThreads {
  /** The memory budget shared by all threads that run SQLite. */
  readonly memory: SqlMemory;
  readonly #workers: Workers;
  readonly #engineData: Omit<EngineData, "appendsPosted" | "memory">;
  readonly #backgroundData: BackgroundData;
  readonly #events: StorageThreadsEvents;
  readonly #engineHandlers: MessageHandlers<FromEngine>;
  readonly #backgroundHandlers: MessageHandlers<FromBackground>;
  readonly #metrics: StorageMetrics;
  readonly #engine: WorkerHandle;
  readonly #appendsPosted = createAppendsPosted();
  /** Started lazily, with the first message for it. */
  #background: WorkerHandle | null = null;
  /** Null until `enableInlineWrites`. */
  inline: InlineWrites | null = null;
  #cancelPing: (() => void) | null = null;
  /** Messages that wait for `startBackground`. Null afterwards. */
  #heldMessages: ToBackground[] | null = [];
  #isOpen = false;
  #isClosing = false;
  /** Bytes logged since startup. */
  #loggedBytes = 0;

  /** Starts the engine thread. */
  constructor(
    workers: Workers,
    engine: Omit<EngineData, "appendsPosted" | "memory">,
    memory: SqlMemory,
    metrics: StorageMetrics,
    events: StorageThreadsEvents,
  ) {
    const { dir, dirInode, cells, wasm, extensions } = engine;
    const { sqlBytesMax } = engine.bounds;
    this.memory = memory;
    this.#workers = workers;
    this.#engineData = engine;
    this.#backgroundData = { dir, dirInode, cells, wasm, extensions, memory: this.memory.share(), sqlBytesMax };
    this.#events = events;
    this.#metrics = metrics;
    this.#engineHandlers = {
      ...events.fromEngine,
      "write-lease": ({ lease }) => this.inline?.receiveLease(lease),
      "want-spare": ({ path, sizeBytes }) => this.toBackground({ type: "make-spare", path, sizeBytes }),
      pong: () => this.#cancelPing?.(),
    };
    this.#backgroundHandlers = {
      ...events.fromBackground,
      "spare-made": ({ path }) => this.toEngine({ type: "spare", path }),
      "spare-failed": ({ path, reason }) => {
        events.log(`no spare log segment: ${reason}`);
        this.toEngine({ type: "spare-failed", path });
      },
    };
    const data: EngineData = { ...engine, memory: this.memory.share(), appendsPosted: this.#appendsPosted };
    this.#engine = startSqliteThread<FromEngine>(workers, "engine", data, {
      message: (message) => this.#fromEngine(message),
      exit: (error) => events.exited("engine", error),
    });
  }

  toEngine(message: ToEngine, transfer?: readonly ArrayBuffer[]): void {
    if (message.type === "run-group") this.#metrics.writer.posted(message.jobId);
    if (message.type === "stop") this.#isClosing = true;
    if (this.inline?.intercept(message) === true) return;
    if (message.type === "append-entries") countAppend(this.#appendsPosted);
    this.#engine.post(message, transfer);
    this.inline?.posted(message);
  }

  /** Allows short writes to run on the main thread, after `writesBefore` of them in a row. */
  enableInlineWrites(ports: InlinePorts, node: InlineContext, writesBefore: number): void {
    const load: LoadInlineWriter = (post) =>
      loadInlineWriter({ ...this.#engineData, memory: this.memory.share() }, ports, post);
    const events: InlineWritesEvents = {
      requestsTotal: () => node.cancelTokens.takenTotal,
      isInQuorum: () => node.cluster.others.some(({ voter }) => voter) && node.cluster.own?.voter === true,
      post: (message) => this.#engine.post(message),
      message: (message) => this.#fromEngine(message),
      joined: (through) => node.dispatch({ type: "reader-joined", reader: inlineWriter, through }),
      left: () => node.dispatch({ type: "reader-left", reader: inlineWriter }),
    };
    const timers = { soon: (run: () => void) => ports.timers.soon(() => this.#guard(run)) };
    this.inline = new InlineWrites({ ...ports, timers }, node.store.history, load, events, writesBefore);
  }

  toBackground(message: ToBackground, transfer?: readonly ArrayBuffer[]): void {
    this.#metrics.toBackground(message);
    if (this.#isOpen && !preparations.has(message.type)) this.startBackground();
    if (this.#heldMessages !== null) {
      this.#heldMessages.push(message);
      return;
    }
    if (message.type === "checkpoint" || message.type === "make-spare") this.inline?.changeHeavyWork(1);
    this.#background ??= startSqliteThread<FromBackground>(this.#workers, "background", this.#backgroundData, {
      message: (message) => this.#fromBackground(message),
      exit: (error) => this.#events.exited("background", error),
    });
    this.#background.post(message, transfer);
  }

  /** Allows the background work that was deferred so as not to slow down startup. Preallocation still waits. */
  opened(): void {
    this.#isOpen = true;
    if (this.#heldMessages?.some(({ type }) => !preparations.has(type)) === true) this.startBackground();
  }

  /** Starts all deferred background work. */
  startBackground(): void {
    const held = this.#heldMessages ?? [];
    this.#heldMessages = null;
    for (const message of held) this.toBackground(message);
  }

  /** Preallocates the reserve file, which lets the log continue when the disk is full. */
  makeReserve(sizeBytes: number): void {
    this.toBackground({ type: "make-reserve", sizeBytes });
  }

  /** Calls `lost` if the engine thread does not respond. */
  checkEngine(timers: Timers, lost: (reason: string) => void): void {
    this.toEngine({ type: "ping" });
    this.#cancelPing = timers.after(pingMsMax, () =>
      lost(
        "the disk hangs or a statement can't be stopped, so db.sqlite is incomplete until the next start recovers the log",
      ),
    );
  }

  terminate(): void {
    this.#engine.terminate();
    this.#background?.terminate();
  }

  /** An exception in an inline write fails the node, as it does in the engine thread. */
  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#engineHandlers.failed({
        type: "failed",
        reason: failureText(error),
        ...(error instanceof DamageError && { isDamage: true }),
      });
    }
  }

  /** Handles a message from the engine thread, or from the inline writer acting for it. */
  #fromEngine(message: FromEngine): void {
    this.#metrics.fromEngine(message);
    if (message.type === "executed" || message.type === "appended") {
      this.inline?.synced(message.syncMs);
      this.#loggedBytes += message.logBytes;
      if (this.#heldMessages !== null && this.#isOpen && this.#loggedBytes > quietLogBytes) this.startBackground();
    }
    handleMessage(this.#engineHandlers, message);
  }

  #fromBackground(message: FromBackground): void {
    // The closing engine renames files that the background thread may still be using, and checks its own work.
    if (this.#isClosing && message.type === "failed") return;
    this.#metrics.fromBackground(message);
    if (heavyWorkEnds.has(message.type)) this.inline?.changeHeavyWork(-1);
    handleMessage(this.#backgroundHandlers, message);
  }
}

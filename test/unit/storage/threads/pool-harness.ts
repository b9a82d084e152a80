/** A reader pool with fake threads, a manually advanced clock, and a record of all its events. */
import { isBytes, logIndex, memorySizes, type RequestId, requestId } from "../../../../src/core/base/mod.ts";
import type { WorkerEvents } from "../../../../src/core/ports/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { optionsOf, plainOptions } from "../../../../src/core/sql/results/mod.ts";
import type { EntryFrames } from "../../../../src/core/storage/pages/mod.ts";
import { CancelTokenPool } from "../../../../src/core/storage/threads/cancel-tokens.ts";
import { FrameHistory } from "../../../../src/core/storage/threads/frame-history.ts";
import type { ReadJob, ReadJobState } from "../../../../src/core/storage/threads/read-job.ts";
import { ReaderPool } from "../../../../src/core/storage/threads/reader-pool.ts";
import {
  type BackupCommand,
  beginCancelToken,
  type CancelToken,
  type FromReader,
  isStopped,
  type ReaderData,
  ResultPacker,
  SqlMemory,
  type StatementRequest,
  type ToReader,
  type UnpackedResult,
  unpackRequests,
} from "../../../../src/core/storage/work/mod.ts";
import { ReportedCalls } from "../../../../src/core/storage/work/watched-calls.ts";

const text = (words: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(words);

export function entryFrames(index: number, pages = 0): EntryFrames {
  return {
    index: logIndex(index),
    term: 1 as EntryFrames["term"],
    pageSize: 4096,
    pageCount: index,
    checksum: BigInt(index),
    leaderTimeMs: index * 1000,
    pgnos: new Uint32Array(pages),
    segments: new Uint32Array(0),
    positions: new Float64Array(0),
    image: null,
  };
}

/** A fake reader thread. It begins requests as a real one does, and responds when the test says so. */
export class ThreadDouble {
  readonly received: ToReader[] = [];
  /** Indexes of the entries whose frames it has received, at its start or later. */
  readonly frames: number[];
  terminated = false;
  isReady = false;
  /** The limit for each read of its batch. */
  trialMs = Infinity;
  /** Runs user-defined functions as a real thread does. Null if the pool has none. */
  readonly calls: ReportedCalls | null;
  /** Number of progress checks that its running statement has passed. By default, a silent thread counts as working. */
  readonly progress: Int32Array;
  readonly #cells: Int32Array;
  readonly #events: WorkerEvents;
  #batch: readonly { readonly id: RequestId; readonly cancelToken: CancelToken }[] = [];

  constructor(cells: Int32Array, data: Pick<ReaderData, "calls" | "frames" | "progress">, events: WorkerEvents) {
    this.#cells = cells;
    this.progress = data.progress.fill(10_000);
    this.#events = events;
    this.calls = data.calls && new ReportedCalls(data.calls, () => this.say({ type: "calls-begin" }));
    this.frames = data.frames.map(({ index }) => index);
  }

  post(message: ToReader): void {
    this.received.push(message);
    if ("frames" in message) this.frames.push(...message.frames.map(({ index }) => index));
    if (message.type === "read") this.#batch = unpackRequests(message.requests);
    if (message.type === "read") this.trialMs = message.contention?.trialMs || Infinity;
    if (message.type === "backup") this.#batch = [message];
  }

  say(message: FromReader): void {
    if (!this.terminated) this.#events.message(message);
  }

  ready(): void {
    this.isReady = true;
    this.say({ type: "ready" });
  }

  /** Request IDs of its current batch. */
  get batch(): readonly RequestId[] {
    return this.#batch.map(({ id }) => id);
  }

  /** Begins a request of its batch. Returns false if the main thread has reclaimed it. */
  begin(id: RequestId): boolean {
    const request = this.#batch.find((one) => one.id === id);
    return request !== undefined && beginCancelToken(this.#cells, request.cancelToken);
  }

  isStopped(id: RequestId): boolean {
    const request = this.#batch.find((one) => one.id === id);
    return request === undefined || isStopped(this.#cells, request.cancelToken);
  }

  /** Sends results for part of its batch. */
  answer(results: readonly UnpackedResult[], done: boolean): void {
    const packer = new ResultPacker();
    for (const result of results) packer.add(result.id, result);
    if (done) this.#batch = [];
    this.say({ type: "results", results: packer.take(), done });
  }

  /** Ends the first request of its batch, which has begun or was stopped. */
  finishFirst(): void {
    const [first, ...rest] = this.#batch;
    if (first === undefined) return;
    const { id } = first;
    const answer = { type: "json", id, body: text("{}"), failure: null, statements: 1 } as const;
    const result: UnpackedResult = this.isStopped(id) ? { type: "stopped", id } : answer;
    this.#batch = rest;
    this.answer([result], rest.length === 0);
  }

  /** Runs its whole batch instantly, and finishes the requests that it had already begun. */
  work(): void {
    const results = this.#batch.map(({ id, cancelToken }): UnpackedResult => {
      if (!beginCancelToken(this.#cells, cancelToken) && isStopped(this.#cells, cancelToken))
        return { type: "stopped", id };
      return { type: "json", id, body: text(`answer ${id}`), failure: null, statements: 1 };
    });
    this.answer(results, true);
  }

  die(error: string): void {
    this.terminated = true;
    this.#events.exit(error);
  }
}

/** One read, with a record of its results. */
export class ReadDouble implements ReadJob {
  readonly id: RequestId;
  cancelToken: CancelToken;
  lane: ReadJobState = "fresh";
  slotLimit: ReadJob["slotLimit"];
  readonly work: StatementRequest | BackupCommand;
  readonly told: string[] = [];

  constructor(id: RequestId, cancelToken: CancelToken, work: StatementRequest | BackupCommand) {
    this.id = id;
    this.cancelToken = cancelToken;
    this.work = work;
  }

  result(result: UnpackedResult): void {
    this.told.push(result.type);
  }
  chunk(bytes: Uint8Array): void {
    this.told.push(`chunk ${bytes.length}`);
  }
  end(): void {
    this.told.push("end");
  }
  broken(reason: string): void {
    this.told.push(`broken: ${reason}`);
  }
}

export class PoolHarness {
  outlivesDamage = false;
  readonly cells = new CancelTokenPool();
  readonly history = new FrameHistory({ index: logIndex(0), file: "db.sqlite", pageSize: 4096, pageCount: 0 }, 0n, []);
  readonly threads: ThreadDouble[] = [];
  readonly pins = new Map<number, number>();
  readonly events: string[] = [];
  readonly pool: ReaderPool;
  nowMs = 0;
  mayBeFull = false;
  soon = (run: () => void): void => run();
  #timers: { readonly atMs: number; readonly run: () => void }[] = [];
  #lastRequest = 0;

  constructor(readersMin = 1, readersMax = 4, startsLate = false) {
    const data = {
      dir: "/data",
      foreignKeys: false,
      bounds: { sqlBytesMax: 1e6, resultBytesMax: 1e6 },
      cells: this.cells.flags,
      wasm: null,
      extensions: { packs: [], files: [{ name: "own.js", module: null }] },
      slowMs: Number.POSITIVE_INFINITY,
    };
    this.pool = new ReaderPool(
      {
        workers: {
          start: (_role, input, events) => {
            const thread = new ThreadDouble(this.cells.flags, input as ReaderData, events);
            this.threads.push(thread);
            return {
              post: (message) => thread.post(message as ToReader),
              terminate: () => {
                thread.terminated = true;
              },
            };
          },
        },
        timers: {
          after: (delayMs, run) => {
            const timer = { atMs: this.nowMs + delayMs, run };
            this.#timers.push(timer);
            return () => {
              this.#timers = this.#timers.filter((one) => one !== timer);
            };
          },
          soon: (run) => this.soon(run),
        },
        clock: { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
      },
      this.cells,
      this.history,
      {
        readersMin,
        readersMax,
        data,
        memory: new SqlMemory(1e9, { ...memorySizes(1e9), transactionPagesMax: 100, receivedBytesPerCollection: 1e6 }),
        mayBeFull: () => this.mayBeFull,
      },
      {
        dispatch: (event) => {
          if (event.type === "pinned") this.pins.set(event.pin, event.at);
          else if (event.type === "unpinned") this.pins.delete(event.pin);
          else if (event.type === "reader-left") this.events.push(`left ${event.reader}`);
          else if (event.type === "reader-joined") this.events.push(`joined ${event.reader} at ${event.through}`);
          else this.events.push(`released ${event.reader} ${event.through}`);
        },
        ran: () => undefined,
        reported: ({ type }) => this.events.push(type),
        pagesRead: (ask, bytes) => this.events.push(`pages for ${ask}: ${isBytes(bytes) ? bytes.length : undefined}`),
        log: (line) => this.events.push(`log: ${line}`),
        outlives: (damage) => (this.outlivesDamage ? Promise.resolve(`${damage}, but the node goes on`) : null),
        failed: (reason) => this.events.push(`failed: ${reason}`),
      },
    );
    if (!startsLate) this.pool.start();
  }

  /** Returns the nth thread that was started, counting from 0. */
  thread(place: number): ThreadDouble {
    const thread = this.threads[place];
    if (thread === undefined) throw new Error(`no thread ${place}, there are ${this.threads.length}`);
    return thread;
  }

  /** Advances the clock, and runs the timers that become due. */
  pass(timeMs: number): void {
    const untilMs = this.nowMs + timeMs;
    for (;;) {
      const due = this.#timers.filter(({ atMs }) => atMs <= untilMs).sort((left, right) => left.atMs - right.atMs)[0];
      if (due === undefined) break;
      this.#timers = this.#timers.filter((one) => one !== due);
      this.nowMs = due.atMs;
      due.run();
    }
    this.nowMs = untilMs;
  }

  get hasTimers(): boolean {
    return this.#timers.length > 0;
  }

  add(database?: string): ReadDouble {
    const cancelToken = this.cells.take();
    if (cancelToken === null) throw new Error("no cell");
    const id = requestId(++this.#lastRequest);
    const read = new ReadDouble(id, cancelToken, {
      id,
      kind: kinds.query.json,
      body: text("[]"),
      options: database === undefined ? plainOptions : optionsOf({ database }),
      cancelToken,
      forwardId: null,
      urgency: "ordinary",
    });
    this.pool.add(read);
    return read;
  }

  addBackup(): ReadDouble {
    const cancelToken = this.cells.take();
    if (cancelToken === null) throw new Error("no cell");
    const read = new ReadDouble(requestId(++this.#lastRequest), cancelToken, {
      format: "binary",
      vacuum: false,
      tables: [],
    });
    this.pool.add(read);
    return read;
  }

  commit(index: number, pages?: number): void {
    this.history.ahead.logged(null, [entryFrames(index, pages)]);
    this.history.commit(logIndex(index));
  }
}

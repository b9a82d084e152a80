import { assert, done, type LogIndex, type RequestId, unreachable } from "../../base/mod.ts";
import { analyse } from "../../sql/executor/mod.ts";
import { noSuchDatabase, parseBody, refusedBody } from "../../sql/request/mod.ts";
import type { ReadStep } from "../../sql/results/mod.ts";
import { noMemoryForResponse, type RunLimit } from "../../sql/results/mod.ts";
import { type Sqlite, SqliteCrash } from "../../sql/sqlite/mod.ts";
import { timeoutMsOf } from "../databases/mod.ts";
import { PageVersions, RecordedPages, SnapshotPages } from "../files/mod.ts";
import { type EntryFrames, encodePageChunk, type PageList } from "../pages/mod.ts";
import type { FromReader, ProgramPorts, ReaderData, StatementRequest, ThreadResult, ToReader } from "../work/mod.ts";
import {
  beginCancelToken,
  buffersOf,
  failedRequest,
  freeBody,
  RequestLimit,
  ResultPacker,
  SlowRequests,
  SqliteRecycler,
  scratchName,
  unpackRequests,
} from "../work/mod.ts";
import { backedUp, openBackup, openVacuumedBackup } from "./backup-source.ts";
import type { ChunkSource } from "./read-streams.ts";
import { ReadStreams } from "./read-streams.ts";
import { SessionProgram } from "./session-program.ts";
import { orDamage, type SnapshotConnection, SnapshotConnections, showDatabase } from "./snapshot-connections.ts";
import { runWatched } from "./watched-reads.ts";

/** Largest result in a single message. Longer ones come in chunks of about this size. */
const chunkBytes = 256 * 1024;
/** Chunks of binary backups are larger, because their pages need less work. */
const pageChunkBytes = 512 * 1024;
/** Longest time that finished results wait for others of their batch. */
const gatherMs = 2;

type BackupMessage = Extract<ToReader, { type: "backup" }>;

/** The surroundings of a reader's program. */
interface ReaderPorts extends ProgramPorts<FromReader> {
  /** Loads an instance for one vacuumed copy, which may be as large as the disk allows. */
  loadForVacuum(): Promise<Sqlite>;
}

/** Program of a reader thread. It runs batches of reads at one snapshot each, and streams long results. */
export class ReaderProgram {
  readonly #ports: ReaderPorts;
  readonly #data: ReaderData;
  readonly #versions: PageVersions;
  readonly #connections: SnapshotConnections;
  readonly #watchedConnections: SnapshotConnections<RecordedPages>;
  readonly #recycler: SqliteRecycler;
  readonly #streams: ReadStreams;
  readonly #sessions: SessionProgram;
  readonly #slow: SlowRequests;
  readonly #packer = new ResultPacker();
  #gatheringSinceMs = 0;

  constructor(sqlite: Sqlite, ports: ReaderPorts, data: ReaderData) {
    this.#ports = ports;
    this.#data = data;
    this.#versions = new PageVersions(ports.files, data.folder, ports.hasher, data.base);
    this.#recycler = new SqliteRecycler(sqlite, () => ports.loadSqlite());
    const versions = this.#versions;
    const { longAnswersMax } = data.memory.sizes;
    const plainPages = (): SnapshotPages => new SnapshotPages(versions);
    this.#connections = new SnapshotConnections(sqlite, ports.clock, data, longAnswersMax, plainPages);
    this.#watchedConnections = new SnapshotConnections(sqlite, ports.clock, data, 1, () => new RecordedPages(versions));
    this.#streams = new ReadStreams((message, transfer) => ports.post(message, transfer));
    this.#sessions = new SessionProgram(sqlite, this.#versions, ports, data);
    this.#slow = new SlowRequests(data.slowMs, ports.clock, (message) => ports.post(message));
    this.#add(data.frames);
    ports.post({ type: "ready" });
  }

  /** Handles a message. Returns a promise only if the task is not done yet. */
  receive(message: ToReader): Promise<void> | undefined {
    if ("frames" in message) this.#add(message.frames);
    switch (message.type) {
      case "read":
        this.#read(message.at, unpackRequests(message.requests));
        break;
      case "backup":
        if (message.order.vacuum)
          return this.#ports.loadForVacuum().then((sqlite) => this.#answer(message.id, this.#backup(message, sqlite)));
        this.#answer(message.id, this.#backup(message, null));
        break;
      case "drop-versions":
        this.#versions.dropThrough(message.base.index);
        this.#ports.post({ type: "released", through: message.base.index });
        break;
      case "snapshot-ask":
        this.#answerAsk(message);
        break;
      case "session":
        this.#sessions.receive(message.id, message.at, message.order);
        if (message.order.type === "end") this.#ports.post({ type: "session-ended", id: message.id });
        break;
      case "credit":
        this.#streams.advance(message.id);
        break;
      case "cancel-stream":
        this.#streams.cancel(message.id);
        break;
      default:
        unreachable(message);
    }
    this.#makeRoom();
    return undefined;
  }

  #add(frames: readonly EntryFrames[]): void {
    for (const entryFrames of frames) {
      this.#versions.index.add(entryFrames);
      if (entryFrames.image === null) continue;
      this.#connections.beginEra();
      this.#watchedConnections.beginEra();
      this.#sessions.beginEra();
    }
  }

  #read(at: LogIndex, requests: readonly StatementRequest[]): void {
    this.#gatheringSinceMs = this.#ports.clock.monotonicMs();
    let snapshot: SnapshotConnection | null = null;
    for (const request of requests) {
      this.#flushIfLate();
      if (!beginCancelToken(this.#data.cells, request.cancelToken)) {
        this.#packer.add(request.id, { type: "stopped" });
        continue;
      }
      if (request.endpoint === "watch") {
        const createLimit = (timeoutMs: number): RunLimit =>
          this.#flushingLimit(new RequestLimit(this.#data.cells, request.cancelToken, this.#ports.clock, timeoutMs));
        const run = (): ThreadResult => runWatched(this.#watchedConnections, this.#ports, request, at, createLimit);
        this.#packer.add(request.id, this.#orCrash(request, run));
        continue;
      }
      snapshot ??= this.#connections.take(at);
      if (snapshot === null) {
        this.#packer.add(request.id, tooManyStreams);
        continue;
      }
      const taken = snapshot;
      const start = (): ThreadResult => this.#start(request, taken);
      const fail = (message: string): ThreadResult => failedRequest(request, "SQLITE_ERROR", message, null);
      const result = this.#orCrash(request, () => orDamage(taken, start, fail));
      this.#packer.add(request.id, result);
      // A long answer keeps the connection.
      if (result.type === "stream") snapshot = null;
      else freeBody(request);
    }
    if (snapshot !== null) this.#connections.give(snapshot);
    this.#flush(true);
  }

  /** Answers the request and those before it, if SQLite crashes. Another thread then takes over the rest. */
  #orCrash(request: StatementRequest, run: () => ThreadResult): ThreadResult {
    try {
      return run();
    } catch (error) {
      if (!(error instanceof SqliteCrash)) throw error;
      this.#packer.add(request.id, failedRequest(request, "SQLITE_ERROR", error.message, null));
      this.#flush(false);
      throw error;
    }
  }

  #makeRoom(): void {
    this.#recycler.check((sqlite) => {
      this.#connections.renew(sqlite);
      this.#watchedConnections.renew(sqlite);
      this.#sessions.renew(sqlite);
    });
  }

  #start(request: StatementRequest, snapshot: SnapshotConnection): ThreadResult {
    const { id, endpoint, options, cancelToken } = request;
    assert(endpoint !== "execute" && endpoint !== "load", "what writes does not go to a reader");
    assert(endpoint !== "watch", "live queries have a connection of their own");
    const parsed = parseBody(request.format, request.body, this.#data.bounds);
    if (!parsed.ok) return refusedBody(parsed.error);
    const statements = parsed.value.statements.length;
    const shown = showDatabase(snapshot, options);
    if (shown === null) return noSuchDatabase(options.database ?? "");
    if (endpoint === "check")
      return { type: "json", body: new Uint8Array(0), failed: parsed.value.disallowedPragma, statements };
    if (endpoint === "analyse") {
      const body = analyse(shown.connection, this.#ports.clock, parsed.value, options);
      return body === null ? noMemoryForResponse : { type: "json", body, failed: false, statements };
    }
    const limit = new RequestLimit(
      this.#data.cells,
      cancelToken,
      this.#ports.clock,
      timeoutMsOf(options, shown.limits, false),
    );
    const run = shown.runner.startRead(endpoint, parsed.value, options, this.#flushingLimit(limit));
    if ("to" in run) return run;
    this.#packer.counter.add(endpoint, options.transaction, statements);
    const first = run.next(chunkBytes);
    this.#slow.ran(parsed.value, limit);
    if (first.type === "stream") {
      if (!this.#hasRoomFor(options.database)) {
        run.close();
        return tooManyStreams;
      }
      const ended = (): void => {
        this.#packer.counter.tally("query", run.tally);
        this.#connections.give(snapshot);
        freeBody(request);
      };
      this.#streams.begin(id, { source: run, database: options.database, chunkBytes, limit, ended });
      return { type: "stream", body: first.body, statements };
    }
    this.#packer.counter.tally("query", run.tally);
    run.close();
    assert(first.type !== "chunk" && first.type !== "broken", "a body has a beginning");
    return first.type === "json" ? { ...first, statements } : first;
  }

  #hasRoomFor(database: string | undefined): boolean {
    return this.#streams.hasRoomFor(database, this.#data.memory.sizes.longAnswersMax);
  }

  #answerAsk({ id, at, ask }: Extract<ToReader, { type: "snapshot-ask" }>): void {
    const pages = new SnapshotPages(this.#versions);
    pages.target(at);
    pages.pin();
    const bytes = "hashes" in ask ? encodePageChunk(pages, ask, this.#ports.hasher) : readList(pages, ask);
    pages.release();
    this.#ports.post({ type: "snapshot-chunk", id, bytes }, [bytes.buffer]);
  }

  #backup(message: BackupMessage, sqlite: Sqlite | null): ThreadResult {
    const { at, order } = message;
    const snapshot = this.#hasRoomFor(order.database) ? this.#connections.take(at) : null;
    if (snapshot === null) return tooManyStreams;
    const begin = (): ThreadResult => this.#beginBackup(message, snapshot, sqlite);
    const result = orDamage(snapshot, begin, (text): ThreadResult => ({ type: "text", status: 500, message: text }));
    if (result.type !== "stream") this.#connections.give(snapshot);
    return result;
  }

  #beginBackup(
    { id, order, cancelToken }: BackupMessage,
    snapshot: SnapshotConnection,
    sqlite: Sqlite | null,
  ): ThreadResult {
    const { files, clock } = this.#ports;
    const { cells, folder } = this.#data;
    const limit = new RequestLimit(cells, cancelToken, clock, 0);
    const fail = (message: string, status: 404 | 500 = 500): ThreadResult =>
      limit.stopReason() === "stopped" ? { type: "stopped" } : { type: "text", status, message };
    if (!beginCancelToken(cells, cancelToken)) return fail("stopped");
    const database = backedUp(snapshot, order);
    if (database === null) return fail(noSuchDatabase(order.database ?? "").message, 404);
    const opened =
      sqlite === null
        ? done(openBackup(database, order, limit))
        : openVacuumedBackup({ sqlite, files, scratchPath: `${folder}/${scratchName(id)}` }, database.pages, limit);
    if (!opened.ok) return fail(opened.error);
    const backup = opened.value;
    const first = backup.next(pageChunkBytes);
    if (first.type !== "chunk") {
      backup.close();
      return fail(first.type === "broken" ? first.reason : "stopped");
    }
    const source: ChunkSource = first.state === "done" ? { next: noMoreBytes, close: () => backup.close() } : backup;
    this.#streams.begin(id, {
      source,
      database: order.database,
      chunkBytes: pageChunkBytes,
      limit,
      ended: () => this.#connections.give(snapshot),
    });
    return { type: "stream", body: first.bytes };
  }

  #answer(id: RequestId, result: ThreadResult): void {
    this.#packer.add(id, result);
    this.#flush(true);
  }

  /**
   * Returns a limit that sends finished results whenever it is checked. So a long read does not delay others of its
   * batch.
   */
  #flushingLimit(limit: RequestLimit): RunLimit {
    return {
      stopReason: () => {
        this.#flushIfLate();
        return limit.stopReason();
      },
    };
  }

  #flushIfLate(): void {
    if (this.#packer.isEmpty || this.#ports.clock.monotonicMs() - this.#gatheringSinceMs < gatherMs) return;
    this.#flush(false);
    this.#gatheringSinceMs = this.#ports.clock.monotonicMs();
  }

  #flush(isLast: boolean): void {
    const results = this.#packer.take();
    this.#ports.post({ type: "results", results, done: isLast }, buffersOf(results));
  }
}

/** Reads consecutive pages at once. */
function readList(pages: SnapshotPages, { pgnos }: PageList): Uint8Array<ArrayBuffer> {
  const { pageSize } = pages;
  const bytes = new Uint8Array(pgnos.length * pageSize);
  for (let from = 0, end = 1; from < pgnos.length; from = end++) {
    const first = pgnos[from] ?? 0;
    while (pgnos[end] === first + end - from) end++;
    pages.readPages(first, bytes.subarray(from * pageSize, end * pageSize));
  }
  return bytes;
}

const noMoreBytes = (): ReadStep => ({ type: "chunk", bytes: new Uint8Array(0), state: "done" });

const tooManyStreams: ThreadResult = { type: "text", status: 500, message: "too many long answers are under way" };

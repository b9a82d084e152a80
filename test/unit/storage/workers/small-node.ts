import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type LogIndex, logIndex, type RequestId, requestId, term } from "../../../../src/core/base/mod.ts";
import type { Files } from "../../../../src/core/ports/mod.ts";
import type {} from "../../../../src/core/sql/executor/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import type { DatabaseCommand } from "../../../../src/core/sql/request/mod.ts";
import { type DatabaseChoice, optionsOf } from "../../../../src/core/sql/results/mod.ts";
import type { BaseShape, EntryFrames } from "../../../../src/core/storage/pages/mod.ts";
import type { EntryRows } from "../../../../src/core/storage/rows/mod.ts";
import {
  type BackupCommand,
  type CommitWork,
  type Contention,
  createAppendsPosted,
  createCancelTokens,
  DiskWatch,
  type FromBackground,
  type FromEngine,
  type FromReader,
  packRequests,
  queueCancelToken,
  type SessionCommand,
  type SessionStep,
  type SnapshotAnswer,
  type SnapshotAsk,
  type StatementRequest,
  stopCancelToken,
  type ToBackground,
  type ToEngine,
  type ToReader,
  type UnpackedResult,
  unpackResults,
  type WorkRequest,
} from "../../../../src/core/storage/work/mod.ts";
import { files as realFiles } from "../../../../src/runtime/shared/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import type { Ask } from "../writer/group-fixture.ts";
import { WorkerDouble, wasm } from "./worker-double.ts";

export type Reader = WorkerDouble<ToReader, FromReader>;
type Recovered = Extract<FromEngine, { type: "recovered" }>;

const firstTerm = term(1);

const bounds = { sqlBytesMax: 1e9, resultBytesMax: 1 << 29 };

/** The programs of the storage threads on real files, with the parts of a host that they need. */
export class SmallNode {
  readonly dir: string;
  readonly files: Files;
  readonly cells = createCancelTokens();
  engine: WorkerDouble<ToEngine, FromEngine>;
  background: WorkerDouble<ToBackground, FromBackground>;
  base: BaseShape = { index: logIndex(0), file: "db.sqlite", pageSize: 4096, pageCount: 0 };
  committed: LogIndex = logIndex(0);
  frames: EntryFrames[] = [];
  /** Row changes of the last group. */
  rows: readonly EntryRows[] = [];
  /** The last index whose frames each reader has received. */
  readonly #known = new WeakMap<Reader, LogIndex>();
  #requests = 0;
  #jobId = 0;

  readonly #segmentBytes: number;

  private constructor(dir: string, files: Files, segmentBytes = 256 * 1024) {
    this.dir = dir;
    this.files = files;
    this.#segmentBytes = segmentBytes;
    this.engine = this.#startEngine();
    this.background = new WorkerDouble("background", { dir, cells: this.cells, wasm, ...bounds }, files);
  }

  /** Starts with a new temporary directory on disk. */
  static async start(): Promise<SmallNode> {
    const node = new SmallNode(mkdtempSync(join(tmpdir(), "quolite-node-")), realFiles);
    await node.recover();
    return node;
  }

  /** Starts with files in memory. */
  static async startInMemory(segmentBytes?: number): Promise<SmallNode> {
    const node = new SmallNode("data", new FaultyFiles(), segmentBytes);
    await node.recover();
    return node;
  }

  /** Number of `append-entries` on their way. A test may claim that there are more. */
  readonly appendsPosted = createAppendsPosted();

  #startEngine(): WorkerDouble<ToEngine, FromEngine> {
    const { dir, cells } = this;
    return new WorkerDouble(
      "engine",
      {
        dir,
        cells,
        wasm,
        foreignKeys: false,
        bounds,
        slowMs: Number.POSITIVE_INFINITY,
        segmentBytes: this.#segmentBytes,
        keptBytesMax: 1 << 20,
        appendsPosted: this.appendsPosted,
        diskCalls: new DiskWatch().calls,
      },
      this.files,
    );
  }

  /** Starts like a lone leader: recovers, saves the term, appends a no-op. */
  async recover(): Promise<Recovered> {
    const recovered = await this.engine.next("recovered", "want-spare");
    this.base = recovered.base;
    this.frames = [...recovered.frames];
    this.engine.post({ type: "save-hard-state", jobId: 0, term: firstTerm, votedFor: "me" });
    await this.engine.next("hard-state-saved", "want-spare");
    this.engine.post({ type: "append-noop", term: firstTerm });
    const noop = await this.engine.next("executed", "want-spare");
    this.committed = noop.lastIndex;
    return recovered;
  }

  async stop(): Promise<void> {
    this.engine.post({ type: "stop" });
    await this.engine.next("stopped", "want-spare");
  }

  async restart(): Promise<Recovered> {
    await this.stop();
    return this.crash();
  }

  /** Starts another engine in the same directory and abandons the current one. */
  crash(): Promise<Recovered> {
    this.engine = this.#startEngine();
    return this.recover();
  }

  remove(): void {
    if (this.files === realFiles) rmSync(this.dir, { recursive: true });
  }

  request({ endpoint = "execute", sql, options, forwardId = null, urgency = "ordinary" }: Ask): StatementRequest {
    const number = ++this.#requests;
    const cell = { slot: number % 1000, key: number };
    queueCancelToken(this.cells, cell);
    const isText = typeof sql === "string";
    return {
      id: requestId(number),
      kind: isText || endpoint === "load" ? kinds[endpoint].text : kinds[endpoint].json,
      body: new TextEncoder().encode(isText ? sql : JSON.stringify(sql)),
      options: optionsOf({ errors: "v1", ...options }),
      cancelToken: cell,
      forwardId,
      urgency,
    };
  }

  stopRequest(request: StatementRequest): void {
    stopCancelToken(this.cells, request.cancelToken);
  }

  execute(...asks: Ask[]): Promise<UnpackedResult[]> {
    return this.#write(asks.map((ask) => this.request(ask)));
  }

  /** Changes the list of named databases. */
  command(...orders: DatabaseCommand[]): Promise<UnpackedResult[]> {
    return this.#write(
      orders.map((command) => ({
        ...this.request({ sql: JSON.stringify(command) }),
        kind: kinds.catalog,
      })),
    );
  }

  /** Commits the changes of an open transaction, in one group with a request whose client is gone. */
  async commit(body: CommitWork["body"], options: DatabaseChoice = {}): Promise<UnpackedResult | undefined> {
    const gone = this.request({ sql: ["DROP TABLE everything"] });
    this.stopRequest(gone);
    const head = this.request({ sql: [], options });
    const commit: WorkRequest =
      body instanceof Uint8Array ? { ...head, kind: kinds.record, body } : { ...head, kind: kinds.commit, body };
    const results = await this.#write([gone, commit]);
    return results[1];
  }

  async #write(requests: readonly WorkRequest[]): Promise<UnpackedResult[]> {
    this.engine.post({
      type: "run-group",
      jobId: ++this.#jobId,
      term: firstTerm,
      requests: packRequests(requests).packed,
    });
    return [...unpackResults((await this.#executed()).results)];
  }

  /** Turns change capture on or off. */
  async capture(isOn: boolean): Promise<void> {
    const change = { capture: isOn };
    this.engine.post({ type: "append-settings", jobId: ++this.#jobId, term: firstTerm, change });
    await this.#executed();
  }

  async #executed(): Promise<Extract<FromEngine, { type: "executed" }>> {
    const executed = await this.engine.next("executed", "want-spare");
    this.frames.push(...executed.frames);
    this.committed = executed.lastIndex;
    this.rows = executed.rows;
    return executed;
  }

  /** Uploads a file through the background thread and installs it. Returns null, or the reason for a failure. */
  async load(image: Uint8Array): Promise<string | null> {
    const { id, cancelToken: cell } = this.request({ sql: [] });
    this.background.post({ type: "upload-begin", id });
    for (let from = 0; from < image.length; from += 100_000) {
      this.background.post({ type: "upload-chunk", id, bytes: image.slice(from, from + 100_000) });
      await this.background.next("upload-credit");
    }
    this.background.post({ type: "upload-end", id, cancelToken: cell });
    const checked = await this.background.receive();
    if (checked.type === "upload-refused") return checked.reason;
    if (checked.type !== "upload-checked") return checked.type;
    this.engine.post({ type: "install", jobId: ++this.#jobId, term: firstTerm, image: checked.image });
    await this.#executed();
    return null;
  }

  /** Brings `db.sqlite` to this committed entry. */
  async checkpoint(readers: readonly Reader[], upTo = this.committed): Promise<void> {
    this.engine.post({ type: "plan-checkpoint", upTo });
    const { command } = await this.engine.next("checkpoint-plan", "want-spare");
    if (command === null) return;
    this.background.post({
      type: "checkpoint",
      command,
      receipts: { index: command.index, forgottenSeq: 0, replies: new Uint8Array() },
    });
    await this.background.next("checkpoint-done");
    this.engine.post({ type: "checkpointed", through: command.index, keepAfter: command.index });
    this.base = (await this.engine.next("checkpoint-noted", "want-spare")).base;
    for (const reader of readers) {
      reader.post({ type: "drop-versions", frames: this.#news(reader), base: this.base });
      await reader.next("released");
    }
    this.frames = this.frames.filter((entryFrames) => entryFrames.index > command.index);
    this.engine.post({ type: "recycle", through: command.index });
  }

  async reader(own: object = {}): Promise<Reader> {
    const { dir, cells, base, frames } = this;
    const data = { dir, cells, wasm, foreignKeys: false, bounds, slowMs: Number.POSITIVE_INFINITY, base, frames };
    const reader: Reader = new WorkerDouble("reader", { ...data, progress: new Int32Array(1), ...own }, this.files);
    await reader.next("ready");
    this.#known.set(reader, this.committed);
    return reader;
  }

  #news(reader: Reader): EntryFrames[] {
    const known = this.#known.get(reader) ?? 0;
    this.#known.set(reader, this.committed);
    return this.frames.filter(({ index }) => index > known);
  }

  /** Sends a command to an open transaction, which sees the newest snapshot from now on. */
  async commandSession(reader: Reader, id: number, command: SessionCommand, at: LogIndex): Promise<SessionStep> {
    reader.post({ type: "session", frames: this.#news(reader), at, id, command });
    return (await reader.next("session")).step;
  }

  async ask(reader: Reader, ask: SnapshotAsk, at = this.committed): Promise<SnapshotAnswer | null> {
    reader.post({ type: "snapshot-ask", frames: this.#news(reader), at, id: 1, ask });
    return (await reader.next("snapshot-chunk")).answer;
  }

  /** Reads the latest committed snapshot, or an older one. */
  async read(
    reader: Reader,
    requests: readonly StatementRequest[],
    at = this.committed,
    contention?: Contention,
  ): Promise<UnpackedResult[]> {
    reader.post({
      type: "read",
      frames: this.#news(reader),
      at,
      requests: packRequests(requests).packed,
      ...(contention && { contention }),
    });
    const results: UnpackedResult[] = [];
    for (let isDone = false; !isDone;) {
      const message = await reader.next("results", "postponed");
      results.push(...unpackResults(message.results));
      isDone = message.done;
    }
    return results;
  }

  /** Returns a complete backup, or the text of an error. */
  async backup(reader: Reader, command: Partial<BackupCommand>): Promise<Uint8Array | string> {
    const { id, cancelToken: cell } = this.request({ sql: [] });
    const whole = { format: "binary" as const, vacuum: false, tables: [], ...command };
    reader.post({
      type: "backup",
      frames: this.#news(reader),
      at: this.committed,
      id,
      cancelToken: cell,
      command: whole,
    });
    const [result] = unpackResults((await reader.next("results")).results);
    if (result?.type !== "stream") return result?.type === "text" ? result.message : `${result?.type}`;
    return this.rest(reader, id, result.body);
  }

  /** Returns the rest of a stream after its first bytes. */
  async rest(reader: Reader, id: RequestId, first: Uint8Array): Promise<Uint8Array | string> {
    const parts = [first];
    for (;;) {
      const early = reader.takeAll()[0];
      if (early === undefined) reader.post({ type: "credit", id });
      const message = early ?? (await reader.receive());
      if (message.type === "broken") return message.reason;
      if (message.type !== "chunk") throw new Error(`expected a chunk, got ${message.type}`);
      parts.push(message.bytes);
      if (message.state === "done") return Buffer.concat(parts);
    }
  }
}

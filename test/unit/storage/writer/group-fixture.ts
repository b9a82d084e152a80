import { createHasher, memorySizes, present, requestId, term } from "../../../../src/core/base/mod.ts";
import type { Clock } from "../../../../src/core/ports/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { parseBody } from "../../../../src/core/sql/request/mod.ts";
import { type GivenOptions, optionsOf, type StopReason } from "../../../../src/core/sql/results/mod.ts";
import { loadSqlite, type SqlConnection, type Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { noReplies } from "../../../../src/core/storage/log/mod.ts";
import {
  type CancelToken,
  createCancelTokens,
  queueCancelToken,
  stopCancelToken,
} from "../../../../src/core/storage/work/cancel-tokens.ts";
import {
  type StatementRequest,
  type UnpackedResult,
  type Urgency,
  unpackResults,
  type WorkRequest,
} from "../../../../src/core/storage/work/mod.ts";
import { type GroupResult, GroupRunner } from "../../../../src/core/storage/writer/group-runner.ts";
import { RowCapture } from "../../../../src/core/storage/writer/row-capture.ts";
import { Writer } from "../../../../src/core/storage/writer/writer.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { entropy, wasm } from "../workers/worker-double.ts";
import { GroupStorageDouble } from "./group-storage-double.ts";

/** A clock that only advances by a microsecond per reading. */
class StillClock implements Clock {
  #looks = 0;
  nowMs(): number {
    return 1_700_000_000_000;
  }
  monotonicMs(): number {
    return ++this.#looks / 1000;
  }
}

export const clock: Clock = new StillClock();

/** Settings and ports of a writer that reports nothing. */
export const writerParts = {
  files: new FaultyFiles(),
  dir: "/data",
  hasher: await createHasher(),
  clock,
  entropy,
  foreignKeys: false,
  bounds: { sqlBytesMax: 1e9, resultBytesMax: 1 << 29 },
  keysKeepMs: 86_400_000,
  slowMs: Number.POSITIVE_INFINITY,
  post: () => undefined,
};

/** Loads an instance for a test that changes it for good, for example by a heap limit, which SQL can only lower. */
export const ownSqlite = (): Promise<Sqlite> => loadSqlite(wasm, { clock, entropy, schemaCacheBytes: 4 << 20 });

let loading: Promise<Sqlite> | null = null;
/** Returns the instance that all test files of a worker share. Each engine has its own connection. */
export function sqlite(): Promise<Sqlite> {
  loading ??= ownSqlite();
  return loading;
}

/** A request as tests write it. */
export interface Ask {
  readonly endpoint?: "execute" | "request" | "query" | "load";
  /** Statements, or one SQL string that is sent as plain text. */
  readonly sql: readonly (string | readonly unknown[])[] | string;
  readonly options?: GivenOptions;
  readonly forwardId?: bigint | null;
  readonly urgency?: Urgency;
}

/** A writer with a group runner over storage in memory. */
export class GroupEngine {
  readonly storage: GroupStorageDouble;
  readonly writer: Writer;
  readonly runner: GroupRunner;
  readonly cells = createCancelTokens();
  /** Instances that take the place of crashed ones. */
  readonly spares: Sqlite[] = [];
  term = term(1);
  #requests = 0;

  constructor(sqlite: Sqlite, foreignKeys = false, pageSize = 4096, time = clock) {
    this.storage = new GroupStorageDouble(pageSize);
    const parts = { ...writerParts, foreignKeys, clock: time, cells: this.cells };
    this.writer = new Writer(sqlite, this.storage, new RowCapture(this.storage.pendingRows), parts);
    this.runner = new GroupRunner(this.writer, this.storage, { ...parts, memory: { sizes: memorySizes(2 ** 31) } });
  }

  get connection(): SqlConnection {
    return this.writer.connection;
  }

  /** Returns a request that is ready to run, with its own cancel token. */
  request({ endpoint = "execute", sql, options, forwardId = null, urgency = "ordinary" }: Ask): StatementRequest {
    const number = ++this.#requests;
    const cell: CancelToken = { slot: number % 1000, key: number };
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

  runGroup(requests: readonly WorkRequest[]): GroupResult {
    let outcome = this.runner.run(requests, this.term);
    while (outcome === null) outcome = this.runner.resume(present(this.spares.pop(), "SQLite has crashed too often"));
    return outcome;
  }

  runRequests(requests: readonly WorkRequest[]): UnpackedResult[] {
    return [...unpackResults(this.runGroup(requests).results)];
  }

  /** Runs the requests as one group. Returns their responses as text. */
  run(...asks: Ask[]): string[] {
    return this.runRequests(asks.map((ask) => this.request(ask))).map(resultText);
  }

  /** Runs a request alone, without the group runner, as for a single client. */
  runAlone(ask: Ask): string {
    const { kind, body, options } = this.request(ask);
    const parsed = parseBody(kind.format, body);
    if (!parsed.ok) throw new Error("the test's request is sound");
    const beganMs = clock.monotonicMs();
    const { dbTimeoutMs } = options.limits;
    const due = (): StopReason | null =>
      dbTimeoutMs > 0 && clock.monotonicMs() - beganMs >= dbTimeoutMs ? "timeout" : null;
    const counters = this.connection.counters();
    const outcome = this.writer.runner.runWrite(kind, parsed.value, options, "alone", { stopReason: due });
    if (outcome.type === "done") this.storage.appendPending(term(1), noReplies);
    else if (outcome.type === "undone" && kind.isLoad) {
      this.connection.resetState();
      this.storage.discardPending();
      this.writer.close(counters);
    } else throw new Error(`a request by itself is ${outcome.type}`);
    const { result } = outcome;
    return result.type === "json" ? new TextDecoder().decode(result.body) : JSON.stringify(result);
  }

  stop(request: StatementRequest): void {
    stopCancelToken(this.cells, request.cancelToken);
  }

  /** Cancels the request when its limit is checked for the `times`th time. Returns a function that ends this. */
  stopWhenAsked(request: StatementRequest, times: number): () => void {
    const { load } = Atomics;
    let asked = 0;
    Atomics.load = ((cells: Int32Array, slot: number): number => {
      if (slot === request.cancelToken.slot && ++asked === times) this.stop(request);
      return load(cells, slot);
    }) as typeof load;
    return () => {
      Atomics.load = load;
    };
  }

  /** Returns the rows of a query that has no effect visible to clients. */
  rows(sql: string): string {
    const counters = this.connection.counters();
    const [text = ""] = this.run({ endpoint: "request", sql: [sql] });
    this.connection.restoreCounters(counters);
    return text;
  }

  close(): void {
    this.writer.close();
  }
}

/** Returns a response as one line. */
export function resultText(result: UnpackedResult): string {
  if (result.type === "json") return new TextDecoder().decode(result.body);
  if (result.type === "rerun") return "not-read-only";
  return result.type === "text" ? `${result.status} ${result.message}` : result.type;
}

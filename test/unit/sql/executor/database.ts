import { StatementRunner } from "../../../../src/core/sql/executor/mod.ts";
import { type BodyFormat, kinds, type StatementEndpoint } from "../../../../src/core/sql/kinds/mod.ts";
import { type ParsedBody, parseBody } from "../../../../src/core/sql/request/mod.ts";
import {
  type GivenOptions,
  type GroupRunResult,
  optionsOf,
  type ReadRun,
  type RunLimit,
  type StopReason,
  type TransactionScope,
} from "../../../../src/core/sql/results/mod.ts";
import { loadSqlite, type SqlConnection, type Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { MemorySnapshots, MemoryStore } from "../sqlite/memory-store.ts";
import { wasm } from "../sqlite/sqlite-fixture.ts";

export type Options = GivenOptions;

/** A clock that tests control. Each reading takes `stepMs`. */
export class TestClock {
  timeMs = 1000;
  stepMs = 0;
  nowMs = (): number => this.timeMs;
  monotonicMs = (): number => {
    this.timeMs += this.stepMs;
    return this.timeMs;
  };
}

/** Returns an SQLite instance that all tests of a file share. */
export function startSqlite(): Promise<Sqlite> {
  return loadSqlite(wasm, {
    clock: { nowMs: () => 1_700_000_000_000, monotonicMs: () => 0 },
    entropy: { fill: (into) => into.fill(7) },
  });
}

export function bodyOf(body: readonly unknown[] | string, format: BodyFormat = "json"): ParsedBody {
  const bytes = new TextEncoder().encode(typeof body === "string" ? body : JSON.stringify(body));
  const parsed = parseBody(format, bytes);
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

/** A database in memory with a writer and a reader, each with a runner. Requests run as in the engine. */
export class TestDatabase {
  readonly store: MemoryStore;
  readonly writer: SqlConnection;
  readonly reader: SqlConnection;
  readonly clock = new TestClock();
  readonly writes: StatementRunner;
  readonly reads: StatementRunner;
  #due: StopReason | null = null;
  #questions = 0;

  constructor(sqlite: Sqlite, foreignKeys = false, store = new MemoryStore(), resultBytesMax?: number) {
    this.store = store;
    this.writer = sqlite.openWriter(this.store, { foreignKeys });
    this.reader = sqlite.openReader(new MemorySnapshots(this.store), { foreignKeys });
    this.writes = new StatementRunner(this.writer, this.clock, resultBytesMax);
    this.reads = new StatementRunner(this.reader, this.clock);
  }

  /** Sets the limit of the next request. The limit is reached after `questions` checks. */
  arm(due: StopReason, questions = 0): void {
    this.#due = due;
    this.#questions = questions;
  }

  #limit(): RunLimit {
    const due = this.#due;
    let left = this.#questions;
    this.#due = null;
    return { stopReason: () => (left-- > 0 ? null : due) };
  }

  close(): void {
    this.reader.close();
    this.writer.close();
  }

  /** Runs a write alone and publishes its changes. */
  write(endpoint: StatementEndpoint, body: readonly unknown[] | string, options: Options = {}): string {
    const format = endpoint === "load" ? "text" : "json";
    const outcome = this.run(endpoint, bodyOf(body, format), options, "alone");
    this.store.publish();
    return show(outcome);
  }

  execute = (body: readonly unknown[], options: Options = {}): string => this.write("execute", body, options);

  /** Runs a write as the only one of a group, and commits if necessary. */
  inGroup(endpoint: StatementEndpoint, body: readonly unknown[], options: Options = {}): string {
    this.writer.run("BEGIN IMMEDIATE");
    const outcome = this.run(endpoint, bodyOf(body), options, "group");
    if (outcome.type === "done") {
      const commit = this.writer.run("COMMIT");
      if (!commit.ok) throw new Error(commit.error.message);
      this.store.publish();
    } else this.writer.resetState();
    return show(outcome);
  }

  run(endpoint: StatementEndpoint, body: ParsedBody, options: Options, surroundings: TransactionScope): GroupRunResult {
    return this.writes.runWrite(
      kinds[endpoint].text,
      body,
      optionsOf({ errors: "v1", ...options }),
      surroundings,
      this.#limit(),
    );
  }

  startRead(endpoint: "query" | "request", body: ParsedBody, options: Options = {}): ReadRun | "not-read-only" {
    const run = this.reads.startRead(
      kinds[endpoint].text,
      body,
      optionsOf({ errors: "v1", ...options }),
      this.#limit(),
    );
    return "to" in run ? "not-read-only" : run;
  }

  query = (body: readonly unknown[] | string, options: Options = {}): string =>
    this.read("query", typeof body === "string" ? bodyOf(body, "text") : bodyOf(body), options);

  /** Returns the complete response of a read, streamed or not. */
  read(endpoint: "query" | "request", body: ParsedBody, options: Options = {}, bytesMax = 1 << 20): string {
    const run = this.startRead(endpoint, body, options);
    if (run === "not-read-only") return run;
    const decoder = new TextDecoder();
    let text = "";
    for (;;) {
      const step = run.next(bytesMax);
      if (step.type === "chunk") text += decoder.decode(step.bytes, { stream: true });
      else if (step.type === "stream") text += decoder.decode(step.body, { stream: true });
      else if (step.type === "json") text += decoder.decode(step.body);
      else
        text += show({
          type: "done",
          result:
            step.type === "broken"
              ? { type: "text", status: 500, code: "FAILED", message: `broken: ${step.reason}` }
              : step,
        });
      if (step.type !== "stream" && !(step.type === "chunk" && step.state === "more")) break;
    }
    run.close();
    return text;
  }

  /** Runs a `/db/request` as a node would: on a reader if possible, otherwise alone on the writer. */
  request = (body: readonly unknown[], options: Options = {}): string => {
    const answer = this.read("request", bodyOf(body), options);
    return answer === "not-read-only" ? this.write("request", body, options) : answer;
  };
}

export function show(outcome: GroupRunResult): string {
  if (outcome.type === "stopped") return "stopped";
  if (outcome.type === "rerun") return outcome.needsRollback ? "alone, touched" : "alone";
  const { result } = outcome;
  if (result.type === "stopped") return "stopped";
  return result.type === "json" ? new TextDecoder().decode(result.body) : `${result.status} ${result.message}`;
}

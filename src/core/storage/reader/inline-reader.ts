import type { Hasher, LogIndex } from "../../base/mod.ts";
import type { Clock, Files } from "../../ports/mod.ts";
import { DirectRunner } from "../../sql/executor/mod.ts";
import { parseBody } from "../../sql/request/mod.ts";
import { type DirectRow, type JsonReply, type Move, move } from "../../sql/results/mod.ts";
import { type Sqlite, SqliteCrash } from "../../sql/sqlite/mod.ts";
import { PageVersions, SnapshotPages } from "../files/mod.ts";
import type { BaseShape, EntryFrames } from "../pages/mod.ts";
import type { StatementRequest, StatementSettings } from "../work/mod.ts";
import { DeadlineExceeded, KnownSlowStatements, RunCounter, type RunCounts, StatementDeadline } from "../work/mod.ts";
import { type SnapshotConnection, SnapshotConnections, showDatabase } from "./snapshot-connections.ts";

const cacheBytes = 4 * 1024 * 1024;
const resultBytesMax = 64 * 1024;
/** Time for a read that opens a connection, because SQLite reads the whole schema then. */
const openingMs = 20;
/** A read with fewer calls of the limit did little work, so the disk or the system took the time. */
const questionsMin = 20;
/** Checks of the limit that never stop a direct read: some ms of work. */
const directQuestionsMin = 200;

export interface InlineReaderOptions extends StatementSettings {
  /** Counters for the requests that it answers. */
  readonly counts: RunCounts;
  /** Lets a read that does little work finish, even if the disk or other processes have taken its time. */
  readonly isPatient?: boolean;
}

/** The parts of a request that affect its result. */
export type InlineRequest = Pick<StatementRequest, "endpoint" | "format" | "body" | "options">;

export type InlineResult = JsonReply | Move<"thread">;

/**
 * Runs short reads in the thread that has their requests. It tries only reads that are surely short, stops them at their deadline, and
 * returns only successful results. A reader thread repeats everything else.
 */
export class InlineReader {
  readonly #sqlite: Sqlite;
  readonly #clock: Clock;
  readonly #options: InlineReaderOptions;
  readonly #openVersions: (base: BaseShape) => PageVersions;
  #versions: PageVersions;
  readonly #limit: StatementDeadline;
  readonly #refused = new KnownSlowStatements();
  readonly #counter: RunCounter;
  readonly #direct: DirectRunner;
  readonly #connections: SnapshotConnections;
  /** The connection for direct reads, which is not limited to short statements. Null until the next one. */
  #directOpen: Pick<SnapshotConnection, "pages" | "connection"> | null = null;

  constructor(
    sqlite: Sqlite,
    ports: { readonly files: Files; readonly clock: Clock; readonly hasher: Hasher },
    options: InlineReaderOptions,
    base: BaseShape,
  ) {
    this.#sqlite = sqlite;
    this.#clock = ports.clock;
    this.#options = options;
    this.#counter = new RunCounter(options.counts);
    this.#openVersions = (under) => new PageVersions(ports.files, options.folder, ports.hasher, under);
    this.#versions = this.#openVersions(base);
    this.#limit = new StatementDeadline(ports.clock);
    this.#direct = new DirectRunner(ports.clock);
    const bounds = { ...options.bounds, resultBytesMax: Math.min(resultBytesMax, options.bounds.resultBytesMax) };
    const openPages = (): SnapshotPages => new SnapshotPages(this.#versions);
    const short = { cacheBytes, isShort: true, onPageRead: this.#limit.onPageRead };
    this.#connections = new SnapshotConnections(sqlite, ports.clock, { ...options, bounds }, 1, openPages, short);
  }

  /** Adds the frames of committed entries, in order. */
  add(frames: readonly EntryFrames[]): void {
    for (const entryFrames of frames) {
      this.#versions.index.add(entryFrames);
      // The new database may have a schema of the same version.
      if (entryFrames.image !== null) this.#closeAll();
    }
  }

  /** Starts again with `base` and without frames. */
  restart(base: BaseShape): void {
    this.#closeAll();
    this.#versions.close();
    this.#versions = this.#openVersions(base);
  }

  dropThrough(index: LogIndex): void {
    this.#versions.dropThrough(index);
  }

  /**
   * Reads the snapshot `at` until `dueMs` by the clock. After an error this reader can't be used any more, but the node
   * goes on.
   */
  read(at: LogIndex, { endpoint, format, body, options }: InlineRequest, dueMs: number): InlineResult {
    const parsed = parseBody(format, body);
    if (!parsed.ok || (endpoint !== "query" && endpoint !== "request")) return move("thread");
    const { statements } = parsed.value;
    const beganMs = this.#clock.monotonicMs();
    if (this.#refused.has(parsed.value, beganMs)) return move("thread");
    const unstopped = this.#options.isPatient === true ? questionsMin : 0;
    this.#limit.begin(beganMs + openingMs, unstopped);
    let snapshot: SnapshotConnection | null = null;
    try {
      snapshot = this.#connections.take(at);
      const shown = snapshot && showDatabase(snapshot, options);
      if (shown === null) return move("thread");
      // Opening the connection has taken time of its own.
      this.#limit.begin(this.#clock.monotonicMs() - beganMs + dueMs, unstopped);
      const run = shown.runner.startRead(endpoint, parsed.value, options, this.#limit);
      if (!("to" in run)) {
        const first = run.next(resultBytesMax);
        const { faults } = run.tally;
        run.close();
        const isSuccess = first.type === "json" && !first.failed && faults === 0;
        if (isSuccess && !this.#limit.hasStopped && this.#clock.monotonicMs() - beganMs < this.#options.slowMs) {
          this.#counter.add(endpoint, options.transaction, statements.length);
          return { ...first, statements: statements.length };
        }
      }
    } catch (error) {
      // A named database may have pages that are too long for this connection, and that must not end the reader for all.
      const isUnusable = error instanceof SqliteCrash && options.database !== undefined;
      if (!(error instanceof DeadlineExceeded || isUnusable)) throw error;
      this.#connections.beginEra();
    } finally {
      // SQLite may have read only a part of the schema or of its statistics.
      if (this.#limit.hasStopped) this.#connections.beginEra();
      if (snapshot !== null) this.#connections.give(snapshot);
    }
    if (this.#limit.hasStopped && this.#limit.questions < questionsMin) return move("thread", true);
    this.#refused.add(parsed.value, beganMs);
    return move("thread", true);
  }

  /** Runs a direct read on the snapshot `at` (`DirectRunner`). Returns null after `limitMs`. Throws if SQLite or the disk is broken. */
  query(at: LogIndex, sql: string, values: readonly unknown[], limitMs: number): DirectRow[] | null {
    const beganMs = this.#clock.monotonicMs();
    if (!this.#direct.mayRun(sql, beganMs)) return null;
    this.#limit.begin(beganMs + Math.min(limitMs, this.#options.slowMs), directQuestionsMin);
    let rows: DirectRow[] | null = null;
    try {
      const { pages, connection } = this.#openDirect(at);
      pages.target(at);
      rows = this.#direct.read(connection, sql, values);
    } catch (error) {
      if (!(error instanceof DeadlineExceeded)) throw error;
    }
    if (this.#limit.hasStopped) {
      this.#direct.refuse(sql);
      // SQLite may have read only a part of the schema.
      this.#closeDirect();
    }
    if (rows !== null) this.#counter.add("query", false, 1);
    return rows;
  }

  close(): void {
    this.#sqlite.abandon();
    this.#versions.close();
  }

  #openDirect(at: LogIndex): Pick<SnapshotConnection, "pages" | "connection"> {
    if (this.#directOpen !== null) return this.#directOpen;
    const pages = new SnapshotPages(this.#versions);
    pages.target(at);
    const { sqlBytesMax } = this.#options.bounds;
    const { onPageRead } = this.#limit;
    // Direct reads keep foreign keys (`foreignKeysOf`), which `PRAGMA foreign_keys` shows.
    const connection = this.#sqlite.openReader(pages, { foreignKeys: true, sqlBytesMax, onPageRead });
    connection.setInterrupt(() => this.#limit.stopReason() !== null);
    this.#directOpen = { pages, connection };
    return this.#directOpen;
  }

  #closeDirect(): void {
    this.#directOpen?.connection.close();
    this.#directOpen = null;
  }

  #closeAll(): void {
    this.#connections.beginEra();
    this.#closeDirect();
  }
}

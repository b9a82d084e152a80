import type { LogIndex } from "../../base/mod.ts";
import { DirectRunner } from "../../sql/executor/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { parseBody } from "../../sql/request/mod.ts";
import { asOwnSql, type DirectRow, type JsonReply, plainOptions, type Rerun, rerun } from "../../sql/results/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";
import { type ShownDatabase, UnusableDatabase } from "../databases/mod.ts";
import { PageVersions, SnapshotPages } from "../files/mod.ts";
import type { BaseShape } from "../pages/mod.ts";
import {
  countRerun,
  DeadlineExceeded,
  type DirPorts,
  type InlineRequest,
  inline,
  inlineRead,
  RefusedStatements,
  RunCounter,
  type RunCounts,
  type SqliteData,
  StatementDeadline,
  type StatementSettings,
  type ThreadData,
} from "../work/mod.ts";
import { SessionWorker } from "./session-worker.ts";
import { ReaderView, type SnapshotConnection, SnapshotConnections, showDatabase } from "./snapshot-connections.ts";

export interface InlineReaderOptions extends StatementSettings, Pick<ThreadData, "cells"> {
  /** The statement counters that this reader increments. */
  readonly counts: RunCounts;
  /** Lets a read that does little work finish, even if the disk or other processes have made it overdue. */
  readonly isPatient?: boolean;
}

/** A read of the embedding application or of the node itself. Without `database`, it reads the default one. */
export interface DirectRead {
  readonly sql: string;
  readonly values: readonly unknown[];
  readonly database?: string | undefined;
}

/** Null means that the read was not attempted. */
export type InlineResult = JsonReply | Rerun<"reader"> | null;

/** A read that every database can answer, and that takes the same path as a client's. */
const warmUpRead: InlineRequest = {
  kind: kinds.query.json,
  body: new TextEncoder().encode(
    JSON.stringify([[asOwnSql("SELECT * FROM sqlite_schema WHERE rowid > ? ORDER BY rowid LIMIT 20"), 0]]),
  ),
  options: plainOptions,
};

/**
 * Runs short reads in the thread that received the request. It only attempts reads that are expected to be short, stops
 * them at their deadline, and only returns successful results. Everything else is retried on a reader thread.
 */
export class InlineReader extends ReaderView {
  readonly sessions: SessionWorker;
  readonly #limit: StatementDeadline;
  readonly #refused = new RefusedStatements(inlineRead.refusedMsMin);
  /** Separate, because direct reads have more time. */
  readonly #refusedDirect = new RefusedStatements();
  readonly #counter: RunCounter;
  readonly #cells: Int32Array;
  readonly #direct: DirectRunner;
  readonly #connections: SnapshotConnections;
  /** Connections for direct reads, which are not limited to short statements. */
  readonly #directConnections: SnapshotConnections;
  /** Stays checked out between direct reads, which saves 1 % of their time. Null until the next direct read. */
  #directOpen: SnapshotConnection | null = null;
  /** The database of the last direct read. A named one keeps its snapshot pinned, so that the next read need not look it up again. */
  #directShown: { readonly at: LogIndex; readonly name: string | undefined; readonly shown: ShownDatabase } | null =
    null;
  /** Number of initial deadline checks that never stop a short read. */
  readonly #unstopped: number;

  constructor(sqlite: Sqlite, parts: InlineReaderOptions & DirPorts & Pick<SqliteData, "memory">, base: BaseShape) {
    const resultBytesMax = Math.min(inlineRead.resultBytesMax, parts.bounds.resultBytesMax);
    const bounds = { ...parts.bounds, resultBytesMax };
    super(sqlite, { ...parts, bounds }, base);
    this.#counter = new RunCounter(parts.counts);
    this.#cells = parts.cells;
    this.#limit = new StatementDeadline(parts.clock, inlineRead.pausesMax);
    this.sessions = new SessionWorker(this, { ...parts, bounds }, { deadline: new StatementDeadline(parts.clock) });
    this.#direct = new DirectRunner(parts.clock, parts.collector);
    this.#unstopped = parts.isPatient === true ? inline.checksMin : 0;
    const { onPageRead } = this.#limit;
    const cacheBytes = parts.memory.sizes.shortCacheBytes;
    const options = { cacheBytes, hasScanCache: true, onPageRead };
    this.#connections = new SnapshotConnections(this, (versions) => new SnapshotPages(versions), 1, {
      ...options,
      isShort: true,
    });
    // Direct reads have foreign keys on (see `foreignKeysOf`), which is visible through `PRAGMA foreign_keys`.
    this.#directConnections = new SnapshotConnections(this, (versions) => new SnapshotPages(versions), 1, {
      hasScanCache: true,
      foreignKeys: true,
      onPageRead,
    });
  }

  /** Whether a session is open, which would have to move to a reader thread if this reader were closed. */
  get hasSessions(): boolean {
    return this.sessions.uses(this.sqlite);
  }

  /** See `Sqlite`. */
  get isWorthReplacing(): boolean {
    return this.sqlite.isWorthReplacing;
  }

  /** Resets the reader to the database file `base`, with an empty page index. */
  restart(base: BaseShape): void {
    const { files, dir, hasher } = this.parts;
    this.sessions.evictAll();
    this.renew();
    this.versions.close();
    this.versions = new PageVersions(files, dir, hasher, base);
  }

  dropThrough(index: LogIndex): void {
    this.#unpinDirect();
    this.versions.dropThrough(index);
  }

  /** Reads the snapshot `at` within `inlineRead.limitMs`. If it throws, this reader is unusable but the node continues. */
  read(at: LogIndex, request: InlineRequest): InlineResult {
    const result = this.#read(at, request, this.#counter);
    if (result?.type === "rerun") countRerun(this.#cells, result.reason);
    return result;
  }

  /** Opens the connection and parses the schema, by a read that is not counted. Throws like `read`. */
  warmUp(at: LogIndex): void {
    this.#read(at, warmUpRead, null);
  }

  #read(at: LogIndex, { kind, body, options }: InlineRequest, counter: RunCounter | null): InlineResult {
    const parsed = parseBody(kind.format, body);
    if (!parsed.ok || kind.type !== "statements" || kind.isWrite) return null;
    const { statements } = parsed.value;
    const { clock, slowMs, collector } = this.parts;
    const beganMs = clock.monotonicMs();
    if (this.#refused.has(parsed.value, beganMs)) return null;
    this.#limit.begin(beganMs + inline.openingMs, this.#unstopped);
    collector?.begin();
    let snapshot: SnapshotConnection | null = null;
    try {
      snapshot = this.#connections.take(at);
      const shown = snapshot && showDatabase(snapshot, options.target);
      if (shown === null) return null;
      this.#limit.begin(clock.monotonicMs() + inlineRead.limitMs, this.#unstopped);
      const run = shown.runner.startRead(kind, parsed.value, options, this.#limit);
      if (!("to" in run)) {
        const first = run.next(inlineRead.resultBytesMax);
        const { faults } = run.tally;
        run.close();
        const isSuccess = first.type === "json" && first.failure === null && faults === 0;
        if (isSuccess && !this.#limit.hasStopped && clock.monotonicMs() - beganMs < slowMs) {
          counter?.add(kind, options.transaction, statements.length);
          return { type: "json", body: first.body, failure: null, statements: statements.length };
        }
      }
    } catch (error) {
      // A named database's pages may exceed this connection's length limit, which must not disable the reader for other databases.
      const isUnusable = error instanceof UnusableDatabase;
      if (!(error instanceof DeadlineExceeded || isUnusable)) throw error;
      this.#connections.beginGeneration();
    } finally {
      // After an interrupt, SQLite may have loaded only part of the schema or its statistics.
      if (this.#limit.hasStopped) this.#connections.beginGeneration();
      if (snapshot !== null) this.#connections.give(snapshot);
    }
    if (!this.#limit.hasStopped || this.#limit.checks >= inline.checksMin) this.#refused.add(parsed.value, beganMs);
    collector?.retract();
    return rerun("inline_read");
  }

  /** Runs a direct read on the snapshot `at` (`DirectRunner`). Returns null after `limitMs`. Throws if SQLite or the disk is broken. */
  query(at: LogIndex, { sql, values, database }: DirectRead, limitMs: number): DirectRow[] | null {
    const { clock, slowMs, collector } = this.parts;
    const beganMs = clock.monotonicMs();
    const refusalKey = database === undefined ? sql : `${database}\0${sql}`;
    if (this.#refusedDirect.has(refusalKey, beganMs)) return null;
    const ownMs = Math.min(limitMs, slowMs);
    this.#limit.begin(beganMs + ownMs, inlineRead.directChecksMin);
    collector?.begin();
    let rows: DirectRow[] | null = null;
    try {
      const shown = this.#showDirect(at, database);
      const timeoutMs = shown?.limits.timeoutMs ?? ownMs;
      if (timeoutMs < ownMs) this.#limit.begin(beganMs + timeoutMs, 0);
      rows = shown && this.#direct.read(shown.connection, sql, values);
    } catch (error) {
      if (!(error instanceof DeadlineExceeded || error instanceof UnusableDatabase)) throw error;
      this.#closeDirect();
    }
    if (this.#limit.hasStopped) {
      this.#refusedDirect.add(refusalKey, clock.monotonicMs());
      // After an interrupt, SQLite may have loaded only part of the schema.
      this.#closeDirect();
    }
    if (rows !== null) this.#counter.add(kinds.query.json, false, 1);
    else {
      collector?.retract();
      countRerun(this.#cells, "inline_read");
    }
    return rows;
  }

  close(): void {
    this.sessions.evictAll();
    this.sqlite.abandon();
    this.versions.close();
  }

  override renew(): void {
    super.renew();
    this.#closeDirect();
  }

  /** Returns null if the database does not exist, or if there is no memory for a connection. */
  #showDirect(at: LogIndex, name: string | undefined): ShownDatabase | null {
    if (this.#directShown?.at === at && this.#directShown.name === name) return this.#directShown.shown;
    this.#unpinDirect();
    this.#directOpen ??= this.#directConnections.take(at);
    this.#directOpen?.pages.target(at);
    const shown = this.#directOpen && showDatabase(this.#directOpen, name === undefined ? {} : { database: name });
    shown?.connection.setInterrupt(this.#isOverdue);
    this.#directShown = shown && { at, name, shown };
    return shown;
  }

  readonly #isOverdue = (): boolean => this.#limit.stopReason() !== null;

  #unpinDirect(): void {
    // An expired deadline must not interrupt the statements that switch between databases.
    this.#directShown?.shown.connection.setInterrupt(null);
    this.#directShown = null;
    if (this.#directOpen !== null) showDatabase(this.#directOpen, {});
  }

  #closeDirect(): void {
    this.#unpinDirect();
    this.#directConnections.beginGeneration();
    if (this.#directOpen !== null) this.#directConnections.give(this.#directOpen);
    this.#directOpen = null;
  }
}

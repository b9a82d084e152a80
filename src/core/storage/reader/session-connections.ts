import { type LogIndex, Reservation } from "../../base/mod.ts";
import { RunContext } from "../../sql/executor/mod.ts";
import type { DatabaseChoice } from "../../sql/results/mod.ts";
import type { ConnectionOptions, SqlConnection, Sqlite } from "../../sql/sqlite/mod.ts";
import { PendingPages, PendingRows, SnapshotPages, TransactionPages } from "../files/mod.ts";
import { type MemoryShare, transactionName } from "../work/mod.ts";
import { RowCapture, TableCatalog } from "../writer/mod.ts";
import { NamedSession } from "./named-session.ts";
import type { SessionMemory } from "./session-memory.ts";
import { type ReaderView, SnapshotConnections } from "./snapshot-connections.ts";

/** A session's view of its database. The optional members exist only for named databases, or only for the default one. */
interface SessionPages
  extends Pick<NamedSession, keyof NamedSession & keyof TransactionPages>,
    Partial<Pick<NamedSession, "main" | "attached" | "hasAllLocks">>,
    Partial<Pick<TransactionPages, "isReplacedAt" | "hasOnlyNewSizesAt">> {}

/** A connection that serves one session at a time, with its private pages and row changes. */
export interface SessionConnection {
  readonly sqlite: Sqlite;
  readonly connection: SqlConnection;
  readonly context: RunContext;
  readonly pages: SessionPages;
  readonly rows: PendingRows;
  readonly observer: RowCapture;
  readonly catalog: TableCatalog;
  /** Equal for connections that can access the same databases. */
  readonly reach: string;
  readonly generation: number;
  /** True until it has served a session. */
  isNew: boolean;
}

/** After a transaction with longer lists of pages, which is about 64 pages, the page cache is freed. */
const smallListBytes = 2048;

/** The pool of a thread's session connections. Opening one and parsing its schema costs many times as much as a small transaction. */
export class SessionConnections {
  /** `SessionWorker.uses` knows the connections that are in use. */
  readonly isUnused = true;
  readonly #view: ReaderView;
  readonly #sizes: MemoryShare["sizes"];
  readonly #memory: SessionMemory;
  readonly #options: Partial<ConnectionOptions>;
  /** Connections to the default database, through which sessions in named databases read their pages. */
  readonly #below: SnapshotConnections;
  /** The least recently used comes first. */
  readonly #idle: SessionConnection[] = [];
  #generation = 0;
  /** Table definitions cached from earlier sessions. */
  #tables: TableCatalog["tables"] = new Map();

  constructor(
    view: ReaderView,
    sizes: MemoryShare["sizes"],
    memory: SessionMemory,
    options: Partial<ConnectionOptions>,
  ) {
    this.#view = view;
    this.#sizes = sizes;
    this.#memory = memory;
    this.#options = options;
    const { cacheBytes } = options;
    const below = { hasLookaside: false, ...(cacheBytes !== undefined && { cacheBytes }) };
    this.#below = new SnapshotConnections(
      view,
      (versions) => new SnapshotPages(versions),
      Number.POSITIVE_INFINITY,
      below,
    );
    this.#below.idleMax += sizes.idleSessionsMax / 8;
    view.pools.push(this);
  }

  /** Returns a connection to the snapshot `at` for the session `id`, or null if the database does not exist. Throws NoMemoryError. */
  take(id: number, at: LogIndex, choice: DatabaseChoice): SessionConnection | null {
    const reach = choice.database === undefined ? "" : `${choice.database} ${choice.isConfined === true}`;
    const place = this.#idle.findLastIndex((idle) => idle.reach === reach);
    const [idle] = place < 0 ? [] : this.#idle.splice(place, 1);
    return idle !== undefined && this.#reopen(idle, at) ? idle : this.#open(id, at, choice, reach);
  }

  /** Rolls back the connection's transaction, and keeps it for another session if that is safe and memory allows. */
  give(given: SessionConnection, isReusable: boolean): void {
    const { connection, pages, catalog, generation } = given;
    if (catalog.version !== -1) this.#tables = catalog.tables;
    const isKept = isReusable && generation === this.#generation && this.#sizes.idleSessionsMax > 0;
    if (isKept && (!connection.inTransaction || connection.run("ROLLBACK").ok) && connection.settings.isUntouched) {
      connection.rowIds.release();
      if (pages.listBytes > smallListBytes) void connection.run("PRAGMA shrink_memory");
      given.isNew = false;
      this.#idle.push(given);
    } else connection.close();
    pages.close();
    if (this.#idle.length > this.#sizes.idleSessionsMax) this.#idle.shift()?.connection.close();
    this.trim();
  }

  /** Closes the idle connections if open sessions need their memory. */
  trim(): void {
    const [idle] = this.#idle;
    if (idle === undefined || !(this.#memory.check(idle.connection) || this.#memory.isProcessShort)) return;
    for (const { connection } of this.#idle.splice(0)) connection.close();
  }

  renew(): void {
    this.#generation++;
    for (const { connection } of this.#idle.splice(0)) connection.close();
  }

  /** Closes the connection unless it can serve the snapshot `at`. */
  #reopen(idle: SessionConnection, at: LogIndex): boolean {
    let isOpen = false;
    try {
      isOpen = idle.pages.reopen(at);
      return isOpen;
    } finally {
      if (!isOpen) this.give(idle, false);
    }
  }

  #open(
    id: number,
    at: LogIndex,
    { database, isConfined = false }: DatabaseChoice,
    reach: string,
  ): SessionConnection | null {
    const { versions, parts } = this.#view;
    const { files, dir, hasher } = parts;
    const { temporaryBytes, transactionPagesMax, sessionRowBytesMax: handedBytesMax, idleSessionsMax } = this.#sizes;
    const limits = () => ({
      reservation: new Reservation(this.#memory.changes, database),
      transactionPagesMax,
      handedBytesMax,
    });
    const rows = new PendingRows(files, `${dir}/${transactionName(id)}-rows`, temporaryBytes, limits());
    const openPending = (attached: number, pageSize: number): PendingPages =>
      new PendingPages(files, `${dir}/${transactionName(id, attached)}`, pageSize, temporaryBytes, limits());
    const named = { connections: this.#below, hasher, rows, isConfined, isKept: idleSessionsMax > 0, openPending };
    const pages =
      database === undefined
        ? new TransactionPages(versions, at, openPending(0, versions.index.shape(at).pageSize), rows)
        : NamedSession.open(database, at, named);
    try {
      return pages && this.#connect(pages, rows, reach);
    } catch (error) {
      pages?.close();
      throw error;
    }
  }

  #connect(pages: SessionPages, rows: PendingRows, reach: string): SessionConnection {
    const { sqlite, parts } = this.#view;
    const { bounds, foreignKeys, clock } = parts;
    const catalog = new TableCatalog(this.#tables);
    const observer = new RowCapture(rows, catalog);
    // A small cache makes dirty pages spill early to `PendingPages`.
    const cacheBytes = this.#sizes.readerSoftHeapBytes / 8;
    const options = { foreignKeys, sqlBytesMax: bounds.sqlBytesMax, observer, cacheBytes, hasLookaside: false };
    const connection = pages.connect(sqlite, { ...options, ...this.#options }, observer);
    const context = new RunContext(connection, clock, bounds.resultBytesMax, parts.collector);
    const age = { generation: this.#generation, isNew: true };
    return { sqlite, connection, context, observer, rows, pages, catalog, reach, ...age };
  }
}

import type { LogIndex } from "../../base/mod.ts";
import { failedStep, HranaSession, type SessionStep } from "../../sql/executor/mod.ts";
import {
  type ConnectionOptions,
  NoMemoryError,
  type SqlConnection,
  type Sqlite,
  type TransactionStore,
} from "../../sql/sqlite/mod.ts";
import { orUnusable, timeoutMsOf } from "../databases/mod.ts";
import { type PageVersions, PendingPages, PendingRows, SnapshotPages, TransactionPages } from "../files/mod.ts";
import type { FromReader, ProgramPorts, ReaderData, SessionOrder } from "../work/mod.ts";
import { beginCancelToken, RequestLimit, transactionName } from "../work/mod.ts";
import { RowCapture, TableCatalog } from "../writer/mod.ts";
import { NamedSession, noMemory } from "./named-session.ts";
import { SnapshotConnections } from "./snapshot-connections.ts";

type RunOrder = Extract<SessionOrder, { readonly type: "run" }>;
type SessionData = Pick<ReaderData, "folder" | "bounds" | "cells" | "foreignKeys" | "memory" | "slowMs">;

interface OpenSession {
  readonly session: HranaSession;
  readonly connection: SqlConnection;
  readonly pages: TransactionPages | NamedSession;
  readonly catalog: TableCatalog;
  /** The limit of the current request. It stands still while the session waits. */
  limit: RequestLimit | null;
  /** Begins or ends recording the changes of rows (`PendingRows`), between transactions or before the first change. */
  capture(isOn: boolean, isOptional: boolean): void;
}

/** Open transactions of clients in a reader thread. */
export class SessionProgram {
  readonly #versions: PageVersions;
  readonly #ports: ProgramPorts<FromReader>;
  readonly #data: SessionData;
  readonly #sessions = new Map<number, OpenSession>();
  /** Connections to the first database, below the sessions in named ones. */
  readonly #below: SnapshotConnections;
  /** See `SessionOrder`. */
  #isCapturing = false;
  /** Tables that earlier sessions have seen. */
  #tables: TableCatalog["tables"] = new Map();
  /** Opens the connections of new sessions. */
  #sqlite: Sqlite;

  constructor(sqlite: Sqlite, versions: PageVersions, ports: ProgramPorts<FromReader>, data: SessionData) {
    this.#sqlite = sqlite;
    this.#versions = versions;
    this.#ports = ports;
    this.#data = data;
    const openPages = (): SnapshotPages => new SnapshotPages(versions);
    this.#below = new SnapshotConnections(sqlite, ports.clock, data, Number.POSITIVE_INFINITY, openPages);
  }

  /** See `SnapshotConnections`. */
  beginEra(): void {
    this.#below.beginEra();
  }

  /** See `SnapshotConnections`. */
  renew(sqlite: Sqlite): void {
    this.#sqlite = sqlite;
    this.#below.renew(sqlite);
  }

  /** Carries out an order. `at` is the snapshot for statements that begin no transaction before they read. */
  receive(id: number, at: LogIndex, order: SessionOrder): void {
    orUnusable(
      () => this.#carryOut(id, at, order),
      (message) => this.#post(id, failedStep({ code: "SQLITE_ERROR", message })),
    );
  }

  #carryOut(id: number, at: LogIndex, order: SessionOrder): void {
    const open = this.#sessions.get(id);
    if (order.type === "run" || order.type === "locked") this.#isCapturing = order.isCapturing;
    // SQLite compares only the version number of the schema, and both databases may have the same.
    if (order.type !== "end" && open?.pages instanceof TransactionPages && open.pages.isReplacedAt(at))
      open.session.forgetSchema();
    const error = order.type === "run" || order.type === "resume" ? open?.pages.target(at) : null;
    if (error) this.#post(id, failedStep(error));
    else if (order.type === "run") {
      if (open?.session.isInTransaction === false) open.capture(true, !order.isCapturing);
      const opened = open ?? this.#open(id, at, order);
      if ("session" in opened) this.#run(id, opened, order);
      else this.#post(id, opened);
    } else if (open !== undefined) this.#continue(id, open, at, order);
  }

  #continue(id: number, open: OpenSession, at: LogIndex, order: Exclude<SessionOrder, RunOrder>): void {
    const { session, pages } = open;
    open.limit?.resume();
    if (order.type === "end") {
      session.close();
      pages.close();
      this.#tables = open.catalog.tables;
      this.#sessions.delete(id);
    } else if (order.type === "resume") {
      // It has no lock, or no more.
      open.capture(true, !this.#isCapturing);
      this.#answer(id, open, session.resume(order.error));
    } else if (pages.advance(at) || this.#passesGrowth(open, at)) {
      open.capture(order.isCapturing, false);
      this.#answer(id, open, session.resume(null));
    } else this.#answer(id, open, { type: "outdated" });
  }

  /** Moves a transaction of the first database past changes of its file's size, which named databases cause all the time. */
  #passesGrowth({ pages, session, connection }: OpenSession, at: LogIndex): boolean {
    if (pages instanceof NamedSession || !pages.hasOnlyNewSizesAt(at)) return false;
    // It reads no page.
    const hasNamed = connection.run("SELECT 1 FROM main.sqlite_databases LIMIT 0").ok;
    return hasNamed && session.beginAgain(() => pages.target(at));
  }

  #run(id: number, open: OpenSession, { cancelToken, request, hasLock }: RunOrder): void {
    const { cells } = this.#data;
    if (beginCancelToken(cells, cancelToken)) {
      const { pages } = open;
      // The transactions of other databases wait for this thread.
      const timeoutMs =
        pages instanceof NamedSession
          ? timeoutMsOf({ ...request.options, dbTimeoutMs: 0 }, pages.main.limits, true)
          : 0;
      open.limit = new RequestLimit(cells, cancelToken, this.#ports.clock, timeoutMs);
      this.#answer(id, open, open.session.begin(request, hasLock, open.limit));
    } else this.#post(id, { type: "stopped" });
  }

  #post(id: number, step: SessionStep): void {
    this.#ports.post({ type: "session", id, step });
  }

  #answer(id: number, { pages, limit }: OpenSession, step: SessionStep): void {
    limit?.pause();
    const isNamed = pages instanceof NamedSession;
    if (step.type === "done" ? step.isResting === true : isNamed && step.type === "snapshot") pages.forgetReads();
    const needsLocks = isNamed && (step.type === "lock" || step.type === "commit");
    this.#post(id, needsLocks ? { ...step, attached: pages.attached } : step);
  }

  /** Returns the last step if the session can't be opened. */
  #open(id: number, at: LogIndex, order: RunOrder): OpenSession | SessionStep {
    const { folder, memory } = this.#data;
    const rows = new PendingRows(
      this.#ports.files,
      `${folder}/${transactionName(id)}-rows`,
      memory.sizes.temporaryBytes,
    );
    const { database } = order.request.options;
    try {
      const opened =
        database === undefined ? this.#openFirst(id, at, order, rows) : this.#openNamed(id, at, order, rows, database);
      if (opened === null) return { type: "missing" };
      // Without the lock, somebody may need the changes before it commits.
      opened.capture(order.isCapturing || !order.hasLock, !order.isCapturing);
      this.#sessions.set(id, opened);
      return opened;
    } catch (error) {
      if (error instanceof NoMemoryError) return failedStep(noMemory);
      throw error;
    }
  }

  #openFirst(id: number, at: LogIndex, order: RunOrder, rows: PendingRows): OpenSession {
    const pending = this.#openPending(id, 0, this.#versions.index.shape(at).pageSize);
    const pages = new TransactionPages(this.#versions, at, pending, rows);
    const { observer, ...opened } = this.#connect(pages, pages, order, rows, {});
    const capture = (isOn: boolean, isOptional: boolean): void => {
      opened.connection.reportChanges(isOn);
      rows.clear();
      rows.capture(isOn, isOptional);
      // Others may have changed the schema.
      observer.restart();
    };
    return { ...opened, capture };
  }

  /** Returns null if there is no such database. */
  #openNamed(id: number, at: LogIndex, order: RunOrder, rows: PendingRows, database: string): OpenSession | null {
    const pages = NamedSession.open(database, at, {
      connections: this.#below,
      hasher: this.#ports.hasher,
      rows,
      isConfined: order.request.options.isConfined === true,
      openPending: (attached, pageSize) => this.#openPending(id, attached, pageSize),
    });
    if (pages === null) return null;
    try {
      const attach: ConnectionOptions["attach"] = (name) => pages.attach(name);
      const { observer, ...opened } = this.#connect(pages, pages.main, order, rows, { attach });
      observer.enter(database);
      pages.connected(opened.connection, () => {
        opened.session.forgetSchema();
        observer.restart();
      });
      // Its lock does not keep the cluster from beginning to record changes.
      return { ...opened, capture: () => rows.capture(true, !this.#isCapturing) };
    } catch (error) {
      pages.close();
      throw error;
    }
  }

  #openPending(id: number, attached: number, pageSize: number): PendingPages {
    const { folder, memory } = this.#data;
    const path = `${folder}/${transactionName(id, attached)}`;
    return new PendingPages(this.#ports.files, path, pageSize, memory.sizes.temporaryBytes);
  }

  #connect(
    pages: OpenSession["pages"],
    store: TransactionStore,
    { request }: RunOrder,
    rows: PendingRows,
    options: Pick<ConnectionOptions, "attach">,
  ) {
    const { bounds, foreignKeys } = this.#data;
    const catalog = new TableCatalog(this.#tables);
    const observer = new RowCapture(rows, catalog);
    const connection = this.#sqlite.openSession(store, {
      ...options,
      foreignKeys,
      sqlBytesMax: bounds.sqlBytesMax,
      observer,
    });
    const session = new HranaSession(
      connection,
      this.#ports.clock,
      bounds.resultBytesMax,
      request.endpoint === "execute" ? null : true,
      () => pages.takeChanges(),
      bounds,
      () => !(pages instanceof NamedSession) || pages.hasAllLocks,
    );
    return { connection, observer, session, pages, catalog, limit: null };
  }
}

import { type LogIndex, Reservation } from "../../base/mod.ts";
import { failedStep, HranaSession, type SessionStep } from "../../sql/executor/mod.ts";
import { NoMemoryError, type SqlConnection, type Sqlite } from "../../sql/sqlite/mod.ts";
import { orUnusable, timeoutMsOf } from "../databases/mod.ts";
import { PendingPages, PendingRows, SnapshotPages, TransactionPages } from "../files/mod.ts";
import type { FromReader, ReaderData, SessionOrder, ThreadPorts } from "../work/mod.ts";
import { beginCancelToken, MeasuredMemory, RequestLimit, transactionName } from "../work/mod.ts";
import { RowCapture, TableCatalog } from "../writer/mod.ts";
import { NamedSession, noMemory } from "./named-session.ts";
import { noSessionMemory, SessionMemory } from "./session-memory.ts";
import { type ReaderView, SnapshotConnections } from "./snapshot-connections.ts";

type RunOrder = Extract<SessionOrder, { readonly type: "run" }>;
type SessionParts = ReaderData & ThreadPorts<FromReader>;

interface OpenSession {
  readonly session: HranaSession;
  readonly sqlite: Sqlite;
  readonly connection: SqlConnection;
  readonly pages: TransactionPages | NamedSession;
  readonly rows: PendingRows;
  readonly observer: RowCapture;
  readonly catalog: TableCatalog;
  /** The current request's time limit. It is paused while the session waits. */
  limit: RequestLimit | null;
  /** The memory that the session holds between requests (see `SessionMemory`). */
  readonly kept: Reservation;
  /** True once the current request has handed changes to the engine. */
  hasCommitted: boolean;
}

/** Runs the sessions (clients' open transactions) of one reader thread. */
export class SessionWorker {
  readonly #view: ReaderView;
  readonly #parts: SessionParts;
  readonly #sessions = new Map<number, OpenSession>();
  /** Connections to the default database, through which sessions in named databases read their pages. */
  readonly #below: SnapshotConnections;
  readonly #memory: SessionMemory;
  /** See `SessionOrder`. */
  #isCapturing = false;
  /** Table definitions cached from earlier sessions. */
  #tables: TableCatalog["tables"] = new Map();

  constructor(view: ReaderView, parts: SessionParts) {
    this.#view = view;
    this.#parts = parts;
    this.#memory = new SessionMemory(parts.memory, new MeasuredMemory(parts, parts.memory));
    this.#below = new SnapshotConnections(view, SnapshotPages, Number.POSITIVE_INFINITY, { hasLookaside: false });
  }

  /** True if replacing the thread's SQLite instance would only use more memory, because sessions keep the old one alive. */
  get mustKeepInstance(): boolean {
    const { sqlite } = this.#view;
    return this.#memory.isInstanceFull || (sqlite.isLarge && this.uses(sqlite) && this.#memory.isProcessShort);
  }

  /** Returns whether a session is open in this instance. */
  uses(sqlite: Sqlite): boolean {
    return [...this.#sessions.values()].some((open) => open.sqlite === sqlite);
  }

  /** Executes a command. `at` is the snapshot to use unless a transaction has already pinned one. */
  receive(id: number, at: LogIndex, order: SessionOrder): void {
    orUnusable(
      () => this.#carryOut(id, at, order),
      (message) => this.#post(id, failedStep({ code: "SQLITE_ERROR", message })),
    );
  }

  #carryOut(id: number, at: LogIndex, order: SessionOrder): void {
    const open = this.#sessions.get(id);
    if (order.type === "run" || order.type === "locked") this.#isCapturing = order.isCapturing;
    // SQLite only compares schema version numbers, and the replacement database may have the same number.
    if (order.type !== "end" && open?.pages instanceof TransactionPages && open.pages.isReplacedAt(at))
      open.connection.forgetSchema();
    const error = order.type === "run" || order.type === "resume" ? open?.pages.target(at) : null;
    if (error) this.#post(id, failedStep(error));
    else if (order.type === "run") {
      if (open?.session.isInTransaction === false) this.#capture(open, true, !order.isCapturing);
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
      open.kept.resize(0);
      this.#tables = open.catalog.tables;
      this.#sessions.delete(id);
      this.#memory.check(this.#sessions.values().next().value?.connection);
    } else if (order.type === "resume") {
      // The session holds no lock, so change capture may be turned on at any time.
      this.#capture(open, true, !this.#isCapturing);
      this.#answer(id, open, session.resume(order.error));
    } else if (pages.advance(at) || this.#passesGrowth(open, at)) {
      this.#capture(open, order.isCapturing, false);
      this.#answer(id, open, session.resume(null));
    } else this.#answer(id, open, { type: "outdated" });
  }

  /** Turns change capture (`PendingRows`) on or off. Call it between transactions or before the first change. */
  #capture({ pages, connection, rows, observer }: OpenSession, isOn: boolean, isOptional: boolean): void {
    // A named database's lock does not prevent the cluster from turning on change capture.
    if (pages instanceof NamedSession) rows.capture(true, !this.#isCapturing);
    else {
      connection.reportChanges(isOn);
      rows.clear();
      rows.capture(isOn, isOptional);
      // Other connections may have changed the schema.
      observer.restart();
    }
  }

  /** Rebases a default-database transaction if only the file size has changed, which named databases cause all the time. */
  #passesGrowth({ pages, session, connection }: OpenSession, at: LogIndex): boolean {
    if (pages instanceof NamedSession || !pages.hasOnlyNewSizesAt(at)) return false;
    // This statement reads no page.
    const hasNamed = connection.run("SELECT 1 FROM main.sqlite_databases LIMIT 0").ok;
    return hasNamed && session.beginAgain(() => pages.target(at));
  }

  #run(id: number, open: OpenSession, { cancelToken, request, hasLock }: RunOrder): void {
    if (beginCancelToken(this.#parts.cells, cancelToken)) {
      const { pages } = open;
      // Apply the database's timeout, because sessions of other databases wait for this thread.
      const timeoutMs =
        pages instanceof NamedSession
          ? timeoutMsOf({ ...request.options, dbTimeoutMs: 0 }, pages.main.limits, true)
          : 0;
      open.hasCommitted = false;
      open.limit = new RequestLimit(this.#parts, cancelToken, timeoutMs);
      this.#answer(id, open, open.session.begin(request, hasLock, open.limit));
    } else this.#post(id, { type: "stopped" });
  }

  #post(id: number, step: SessionStep): void {
    this.#parts.post({ type: "session", id, step });
  }

  #answer(id: number, open: OpenSession, given: SessionStep): void {
    const { pages, limit } = open;
    limit?.pause();
    open.hasCommitted ||= given.type === "commit" && given.body !== null;
    const continues = given.type === "done" && (given.isOpen || given.isResting === true);
    const step = continues && !this.#mayKeep(open) ? failedStep(noSessionMemory) : given;
    const isNamed = pages instanceof NamedSession;
    if (step.type === "done" ? step.isResting === true : isNamed && step.type === "snapshot") pages.forgetReads();
    const needsLocks = isNamed && (step.type === "lock" || step.type === "commit");
    this.#post(id, needsLocks ? { ...step, attached: pages.attached } : step);
  }

  /** Reserves the memory that a session holds until its next request. Returns false if the session has to end instead. */
  #mayKeep({ connection, pages, session, kept, hasCommitted }: OpenSession): boolean {
    // After a commit, keep the session anyway, because an error would hide the commit from the client.
    return this.#memory.keep(kept, connection, pages.listBytes + session.textBytes) || hasCommitted;
  }

  /** Opens a session. If that fails, returns the final step to report instead. */
  #open(id: number, at: LogIndex, { request, isCapturing, hasLock }: RunOrder): OpenSession | SessionStep {
    const { files, folder, hasher, memory } = this.#parts;
    const { versions } = this.#view;
    const { database, isConfined = false } = request.options;
    const kept = this.#memory.admit(database ?? null);
    if (kept === null) return failedStep(noSessionMemory);
    const { temporaryBytes, transactionPagesMax, sessionRowBytesMax: handedBytesMax } = memory.sizes;
    const limits = () => ({
      reservation: new Reservation(this.#memory.changes, database),
      transactionPagesMax,
      handedBytesMax,
    });
    const rows = new PendingRows(files, `${folder}/${transactionName(id)}-rows`, temporaryBytes, limits());
    const openPending = (attached: number, pageSize: number): PendingPages =>
      new PendingPages(files, `${folder}/${transactionName(id, attached)}`, pageSize, temporaryBytes, limits());
    let pages: OpenSession["pages"] | null = null;
    try {
      pages =
        database === undefined
          ? new TransactionPages(versions, at, openPending(0, versions.index.shape(at).pageSize), rows)
          : NamedSession.open(database, at, { connections: this.#below, hasher, rows, isConfined, openPending });
      if (pages === null) return { type: "missing" };
      const opened = this.#connect(pages, rows, kept, request.endpoint === "execute" ? null : true);
      // Without the lock, the cluster may turn on change capture before the session commits.
      this.#capture(opened, isCapturing || !hasLock, !isCapturing);
      this.#sessions.set(id, opened);
      return opened;
    } catch (error) {
      pages?.close();
      if (error instanceof NoMemoryError) return failedStep(noMemory);
      throw error;
    } finally {
      if (!this.#sessions.has(id)) kept.resize(0);
    }
  }

  /** `requestKeys`: see `foreignKeysOf`. */
  #connect(pages: OpenSession["pages"], rows: PendingRows, kept: Reservation, requestKeys: true | null): OpenSession {
    const { bounds, foreignKeys, clock, memory } = this.#parts;
    const { sqlite } = this.#view;
    const catalog = new TableCatalog(this.#tables);
    const observer = new RowCapture(rows, catalog);
    // A small cache makes dirty pages spill early to `PendingPages`.
    const cacheBytes = memory.sizes.readerSoftHeapBytes / 8;
    const options = { foreignKeys, sqlBytesMax: bounds.sqlBytesMax, observer, cacheBytes, hasLookaside: false };
    const isNamed = pages instanceof NamedSession;
    const connection = isNamed
      ? sqlite.openSession(pages.main, {
          ...options,
          attach: (name) => pages.attach(name),
          tenant: () => ({ name: pages.main.name, tableBytesMax: pages.main.limits.bytesMax }),
        })
      : sqlite.openSession(pages, options);
    const changes = () => pages.takeChanges();
    const hasLocks = (): boolean => !isNamed || pages.hasAllLocks;
    const session = new HranaSession(connection, clock, bounds.resultBytesMax, requestKeys, changes, bounds, hasLocks);
    if (isNamed) {
      observer.enter(pages.main.name);
      pages.connected(connection, () => {
        connection.forgetSchema();
        observer.restart();
      });
    }
    return { sqlite, connection, observer, rows, session, pages, catalog, limit: null, kept, hasCommitted: false };
  }
}

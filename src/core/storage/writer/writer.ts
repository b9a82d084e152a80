import { StatementRunner } from "../../sql/executor/mod.ts";
import {
  type ChangeCounters,
  type ConnectionOptions,
  noCounters,
  type SqlConnection,
  type Sqlite,
  type WritablePageStore,
} from "../../sql/sqlite/mod.ts";
import {
  DatabasePages,
  DatabaseRows,
  DefaultDatabasePages,
  hasNamedDatabases,
  NamedConnection,
  SchemaCache,
  vacuumRefusal,
} from "../databases/mod.ts";
import type { DirPorts, StatementSettings } from "../work/mod.ts";
import { NamedWriter } from "./named-writer.ts";
import type { RowCapture } from "./row-capture.ts";

type WriterParts = DirPorts & Pick<StatementSettings, "foreignKeys" | "bounds">;

const otherCacheBytes = 4 * 1024 * 1024;

interface Opened {
  readonly connection: SqlConnection;
  readonly runner: StatementRunner;
  readonly named: NamedWriter;
  readonly isCaptured: boolean;
}

/**
 * Manages the only write connection. `close` discards everything that SQLite has cached, `outdate` only the pages. A
 * closed connection is reopened on its next use. It is also reopened when change capture is turned on or off, because
 * statements prepared earlier would delete rows without reporting them.
 */
export class Writer {
  #sqlite: Sqlite;
  readonly #store: WritablePageStore;
  readonly #options: ConnectionOptions;
  readonly #parts: WriterParts;
  readonly #capture: RowCapture;
  #opened: Opened | null;
  #past: ChangeCounters | null = null;
  #isOutdated = false;

  constructor(
    sqlite: Sqlite,
    store: WritablePageStore,
    capture: RowCapture,
    parts: WriterParts,
    options: Partial<ConnectionOptions> = {},
  ) {
    this.#sqlite = sqlite;
    this.#store = store;
    this.#options = { ...options, foreignKeys: parts.foreignKeys, sqlBytesMax: parts.bounds.sqlBytesMax };
    this.#parts = parts;
    this.#capture = capture;
    this.#opened = this.#open();
  }

  get connection(): SqlConnection {
    return this.#get().connection;
  }

  get runner(): StatementRunner {
    const { connection, runner } = this.#get();
    connection.settings.setSecureDelete(false);
    return runner;
  }

  get named(): NamedWriter {
    return this.#get().named;
  }

  /** Index, within its batch, of the queued write that ran last. It doesn't call SQLite, which may have crashed. */
  get batchIndex(): number {
    return (this.#opened?.named.runner ?? this.#opened?.runner)?.batchIndex ?? 0;
  }

  /** What clients can see of earlier statements, such as `last_insert_rowid()`. Null if there is nothing. */
  get counters(): ChangeCounters | null {
    return this.#opened?.connection.counters() ?? this.#past;
  }

  /** Closes the connection. The change counters `past` are restored when it is reopened. */
  close(past: ChangeCounters | null = null): void {
    this.#opened?.named.close();
    this.#opened?.connection.close();
    this.#opened = null;
    this.#past = past;
  }

  /**
   * Marks the page cache as stale, after entries were appended without this connection. The log must only have grown
   * since the connection's last use; if the database was replaced, call `close`. `past` is as for `close`.
   */
  outdate(past: ChangeCounters | null): void {
    this.#opened?.connection.restoreCounters(past ?? noCounters);
    this.#past = past;
    this.#isOutdated = true;
  }

  /** Opens another connection, by default to the log's pages. It is interrupted every `limitMs`, and the caller closes it. */
  openOther(limitMs: number, store: WritablePageStore | DatabasePages = this.#store): SqlConnection {
    const options = { foreignKeys: false, cacheBytes: otherCacheBytes, survivesAborts: true };
    const connection =
      store instanceof DatabasePages
        ? this.#sqlite.openSession(store, { ...this.#options, ...options, isShared: true })
        : this.#sqlite.openWriter(store, options);
    connection.transientErrors.watch("shortages");
    let dueMs = this.#parts.clock.monotonicMs() + limitMs;
    connection.setInterrupt((isWatchdog) => {
      const isDue = this.#parts.clock.monotonicMs() > dueMs;
      if (isDue && !isWatchdog) dueMs += limitMs;
      return isDue;
    });
    return connection;
  }

  /** Switches to another SQLite instance. Must not be called during a transaction. */
  renew(sqlite: Sqlite): void {
    this.close(this.counters);
    this.#sqlite = sqlite;
  }

  /** Like `renew`, and warms up unless the connection was closed: a follower doesn't need it, and after a stop the files are closed. */
  renewWarm(sqlite: Sqlite): void {
    const wasOpen = this.#opened !== null;
    this.renew(sqlite);
    if (wasOpen) this.warmUp();
  }

  /** Opens the connection and reads the schema, so that the next write need not. Returns whether that has succeeded. */
  warmUp(): boolean {
    return this.connection.run("SELECT 1 FROM sqlite_schema LIMIT 0").ok;
  }

  /** Replaces a crashed instance without closing its connection. `past` is as for `close`. */
  replace(sqlite: Sqlite, past: ChangeCounters): void {
    this.#opened = null;
    this.#past = past;
    this.#sqlite = sqlite;
  }

  #open(): Opened {
    const observer = this.#observer;
    observer?.restart();
    const options = observer === null ? this.#options : { ...this.#options, observer };
    const store = new DefaultDatabasePages(this.#store);
    const running = (connection: SqlConnection): Pick<Opened, "connection" | "runner"> => ({
      connection,
      runner: new StatementRunner(
        connection,
        this.#parts.clock,
        this.#parts.bounds.resultBytesMax,
        this.#parts.collector,
      ),
    });
    const refusal = (connection: SqlConnection): string | null => {
      // VACUUM moves the rows of named databases, too.
      store.isClearing ||= hasNamedDatabases(connection);
      return vacuumRefusal(connection, store);
    };
    const first = running(this.#sqlite.openWriter(store, { ...options, vacuumRefusal: refusal }));
    const nested = observer?.nested() ?? null;
    const shared = { ...this.#options, ...(nested && { observer: nested }), isShared: true };
    const named = new NamedConnection(
      new DatabaseRows(first.connection, null, this.#parts.quotaReached),
      (pages, own) => running(this.#sqlite.openSession(pages, { ...shared, ...own })),
      new SchemaCache(this.#sqlite),
    );
    const ports = { ...this.#parts, openOther: this.openOther.bind(this) };
    return { ...first, named: new NamedWriter(named, store, nested, ports), isCaptured: observer !== null };
  }

  get #observer(): RowCapture | null {
    return this.#capture.isOn ? this.#capture : null;
  }

  #get(): Opened {
    if (this.#isOutdated) this.#refresh();
    if (this.#opened !== null && this.#opened.isCaptured === (this.#observer !== null)) return this.#opened;
    if (this.#opened !== null) this.close(this.counters);
    this.#opened = this.#open();
    if (this.#past !== null) this.#opened.connection.restoreCounters(this.#past);
    return this.#opened;
  }

  #refresh(): void {
    this.#isOutdated = false;
    if (this.#opened === null) return;
    if (this.#opened.connection.refresh()) this.#observer?.restart();
    else this.close(this.counters);
  }
}

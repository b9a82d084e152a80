import { StatementRunner } from "../../sql/executor/mod.ts";
import {
  type ChangeCounters,
  type ConnectionOptions,
  noCounters,
  type SqlConnection,
  type Sqlite,
  type WritablePageStore,
} from "../../sql/sqlite/mod.ts";
import { DatabaseRows, FirstPages, hasNamedDatabases, NamedConnection, vacuumRefusal } from "../databases/mod.ts";
import type { FolderPorts, StatementSettings } from "../work/mod.ts";
import { NamedWriter } from "./named-writer.ts";
import type { RowCapture } from "./row-capture.ts";

type WriterParts = FolderPorts & Pick<StatementSettings, "foreignKeys" | "bounds">;

interface Opened {
  readonly connection: SqlConnection;
  readonly runner: StatementRunner;
  readonly named: NamedWriter;
  readonly isCaptured: boolean;
}

/**
 * The only writing connection, and the way to a fresh one. `close` discards everything that SQLite holds in
 * memory, `outdate` only the pages. A closed connection is opened at its next use, and so is another one when capture is
 * turned on or off: statements that were prepared before would delete rows without a report.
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

  /** Values that clients see of earlier statements. Null if there are none. */
  get counters(): ChangeCounters | null {
    return this.#opened?.connection.counters() ?? this.#past;
  }

  /** Closes the connection. `past` has the values that clients see of earlier statements after the connection is opened again. */
  close(past: ChangeCounters | null = null): void {
    this.#opened?.named.close();
    this.#opened?.connection.close();
    this.#opened = null;
    this.#past = past;
  }

  /**
   * Called when the store gets new entries without the connection, whose cache does not know their pages. The log must
   * only have grown since its last use, and another database needs `close`. `past` is as for `close`.
   */
  outdate(past: ChangeCounters | null): void {
    this.#opened?.connection.restoreCounters(past ?? noCounters);
    this.#past = past;
    this.#isOutdated = true;
  }

  /** Uses another instance from now on. Not allowed during a transaction. */
  renew(sqlite: Sqlite): void {
    this.close(this.counters);
    this.#sqlite = sqlite;
  }

  /** Forgets an instance that has crashed, and uses another. `past` is as for `close`. */
  replace(sqlite: Sqlite, past: ChangeCounters): void {
    this.#opened = null;
    this.#past = past;
    this.#sqlite = sqlite;
  }

  #open(): Opened {
    const observer = this.#observer;
    observer?.restart();
    const options = observer === null ? this.#options : { ...this.#options, observer };
    const store = new FirstPages(this.#store);
    const running = (connection: SqlConnection): Pick<Opened, "connection" | "runner"> => ({
      connection,
      runner: new StatementRunner(connection, this.#parts.clock, this.#parts.bounds.resultBytesMax),
    });
    const refusal = (connection: SqlConnection): string | null => {
      // VACUUM moves the rows of named databases, too.
      store.isClearing ||= hasNamedDatabases(connection);
      return vacuumRefusal(connection, store.pageCount * store.pageSize);
    };
    const first = running(this.#sqlite.openWriter(store, { ...options, vacuumRefusal: refusal }));
    const nested = observer?.nested() ?? null;
    const shared = { ...this.#options, ...(nested && { observer: nested }), isShared: true };
    const named = new NamedConnection(new DatabaseRows(first.connection), (pages, own) =>
      running(this.#sqlite.openSession(pages, { ...shared, ...own })),
    );
    return { ...first, named: new NamedWriter(named, store, nested, this.#parts), isCaptured: observer !== null };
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

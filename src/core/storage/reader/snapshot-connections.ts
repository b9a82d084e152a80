import type { LogIndex } from "../../base/mod.ts";
import { StatementRunner } from "../../sql/executor/mod.ts";
import type { DatabaseChoice } from "../../sql/results/mod.ts";
import { type ConnectionOptions, NoMemoryError, type SnapshotStore, type Sqlite } from "../../sql/sqlite/mod.ts";
import { DatabaseRows, NamedConnection, SchemaCache, type ShownDatabase, UnusableDatabase } from "../databases/mod.ts";
import { PageVersions, type SnapshotPages } from "../files/mod.ts";
import type { BaseShape, EntryFrames } from "../pages/mod.ts";
import type { DirPorts, StatementSettings } from "../work/mod.ts";

/** A read-only connection and the snapshot that it reads. */
export interface SnapshotConnection<Pages extends SnapshotPages = SnapshotPages> extends ShownDatabase {
  readonly pages: Pages;
  /** Gives access to the named databases in the same snapshot (see `showDatabase`). */
  readonly named: NamedConnection;
  /** The pool's generation when the connection was opened. Connections of earlier generations are not reused. */
  readonly generation: number;
}

/**
 * Selects a request's database, or returns null if it does not exist. A named database keeps the snapshot pinned until
 * the next call, or until the connection is returned to the pool.
 */
export function showDatabase(
  snapshot: SnapshotConnection,
  { database, isConfined, identity }: DatabaseChoice,
): ShownDatabase | null {
  const { connection, named, pages } = snapshot;
  if (database === undefined) {
    if (connection.inTransaction) connection.resetState();
    return snapshot;
  }
  if (!connection.inTransaction) named.rows.run("BEGIN");
  let shown = named.show(database, pages, identity);
  if (shown?.connection.isAborted === true) {
    named.close();
    shown = named.show(database, pages, identity);
  }
  if (shown !== null) named.begin(isConfined === true);
  return shown;
}

/** Like `orUnusable`, but after a failure also closes the connection to named databases, so that it is reopened. */
export function orDamage<T>({ named }: SnapshotConnection, run: () => T, failed: (message: string) => T): T {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof UnusableDatabase || error instanceof NoMemoryError)) throw error;
    named.close();
    return failed(error.message);
  }
}

function close({ named, connection }: SnapshotConnection): void {
  named.close();
  connection.close();
}

/** One reader's view of the database: the page index, the SQLite instance, and the connection pools that use them. */
export class ReaderView {
  readonly parts: DirPorts & StatementSettings;
  /** The instance on which new connections are opened. */
  sqlite: Sqlite;
  versions: PageVersions;
  readonly pools: Pick<SnapshotConnections, "renew" | "isUnused">[] = [];

  constructor(sqlite: Sqlite, parts: DirPorts & StatementSettings, base: BaseShape) {
    this.parts = parts;
    this.sqlite = sqlite;
    this.versions = new PageVersions(parts.files, parts.dir, parts.hasher, base);
  }

  /** Adds the frames of committed entries, in order. */
  add(frames: readonly EntryFrames[]): void {
    for (const entryFrames of frames) {
      this.versions.index.add(entryFrames);
      if (entryFrames.image !== null) this.renew();
    }
  }

  /** Replaces each connection as soon as it is idle. The previous instance is freed when its last connection closes. */
  renew(sqlite = this.sqlite): void {
    this.sqlite = sqlite;
    for (const pool of this.pools) pool.renew();
  }
}

type OpenPages<Pages> = (versions: PageVersions) => Pages;

/** A pool of read-only connections. It usually has one, plus one for each streamed result in progress. */
export class SnapshotConnections<Pages extends SnapshotPages = SnapshotPages> {
  /** Maximum idle connections. They keep their parsed schema and a warm cache. */
  idleMax = 2;
  readonly #view: ReaderView;
  readonly #openPages: OpenPages<Pages>;
  readonly #connectionsMax: number;
  readonly #options: Partial<ConnectionOptions>;
  readonly #idle: SnapshotConnection<Pages>[] = [];
  /** The only connection to the default database that gets `hasScanCache`. It is kept and used in preference to the others. */
  #scanning: SnapshotConnection<Pages> | null = null;
  /** Outlives generations, so that one interrupted read does not cost all tenants their parsed schemas. */
  #schemas: SchemaCache;
  #taken = 0;
  /** How many of the checked-out connections belong to the current generation. */
  #takenOfGeneration = 0;
  #generation = 0;

  /** `connectionsMax` limits the connections in use, because each has its own page cache in WASM memory. */
  constructor(
    view: ReaderView,
    openPages: OpenPages<Pages>,
    connectionsMax: number,
    options: Partial<ConnectionOptions> = {},
  ) {
    this.#view = view;
    this.#openPages = openPages;
    this.#connectionsMax = connectionsMax;
    this.#options = options;
    this.#schemas = new SchemaCache(view.sqlite);
    view.pools.push(this);
  }

  /** True if no connection of the current generation is in use. */
  get isUnused(): boolean {
    return this.#takenOfGeneration === 0;
  }

  /** Checks out a connection that reads the snapshot `at`. Null if all are in use or memory has run out. */
  take(at: LogIndex): SnapshotConnection<Pages> | null {
    const taken = this.#idle.pop() ?? this.#open(at);
    if (taken === null) return null;
    this.#taken++;
    this.#takenOfGeneration++;
    taken.pages.target(at);
    return taken;
  }

  give(connection: SnapshotConnection<Pages>): void {
    this.#taken--;
    if (connection.generation === this.#generation) this.#takenOfGeneration--;
    showDatabase(connection, {});
    if (connection.generation !== this.#generation || connection.connection.isAborted) close(connection);
    else if (this.#idle.at(-1) !== this.#scanning) this.#idle.push(connection);
    else this.#idle.unshift(connection);
    if (this.#idle.length > this.idleMax) this.#idle.splice(0, 1).forEach(close);
  }

  /** Empties the scan cache near the soft heap limit, where it would keep the caches of other connections from growing. */
  trim(softHeapBytes: number): void {
    const idle = this.#idle.at(-1);
    if (idle !== this.#scanning) return;
    const { instanceBytes, scanBytes } = idle.connection.memoryUse();
    if (scanBytes === 0 || instanceBytes + scanBytes <= 0.95 * softHeapBytes) return;
    void idle.connection.run("PRAGMA shrink_memory");
    idle.named.shrink();
  }

  /** Returns `taken`, or a replacement if the watchdog has aborted it. Null if there is no memory for a replacement. */
  usable(taken: SnapshotConnection<Pages>, at: LogIndex): SnapshotConnection<Pages> | null {
    if (!taken.connection.isAborted) return taken;
    this.give(taken);
    return this.take(at);
  }

  /** Retires all connections and cached schemas, when the instance or the database is replaced. Schema versions may be equal then. */
  renew(): void {
    this.#schemas.close();
    this.#schemas = new SchemaCache(this.#view.sqlite);
    this.beginGeneration();
  }

  /** Starts a new generation, retiring all connections. */
  beginGeneration(): void {
    this.#generation++;
    this.#scanning = null;
    this.#takenOfGeneration = 0;
    for (const connection of this.#idle.splice(0)) close(connection);
  }

  #open(at: LogIndex): SnapshotConnection<Pages> | null {
    if (this.#taken === this.#connectionsMax) return null;
    const { sqlite, versions, parts } = this.#view;
    const { foreignKeys, bounds, clock } = parts;
    const pages = this.#openPages(versions);
    // SQLite may read the schema at once (`ConnectionOptions.cacheBytes`).
    pages.target(at);
    const open = (store: SnapshotStore, own: Partial<ConnectionOptions>): Omit<ShownDatabase, "limits"> => {
      const options = { foreignKeys, sqlBytesMax: bounds.sqlBytesMax, ...this.#options, hasScanCache: false };
      const connection = sqlite.openReader(store, { ...options, ...own });
      return { connection, runner: new StatementRunner(connection, clock, bounds.resultBytesMax, parts.collector) };
    };
    try {
      const hasScanCache = this.#options.hasScanCache === true && (this.#scanning?.connection.isAborted ?? true);
      const first = open(pages, { hasScanCache });
      // Direct reads would bypass `onPageRead`, by which the main thread keeps its deadline.
      const readsDirectly = this.#options.onPageRead === undefined;
      const rows = new DatabaseRows(first.connection, readsDirectly ? pages : null, parts.quotaReached);
      const namedOptions = { hasScanCache: readsDirectly && this.#options.hasScanCache === true };
      const named = new NamedConnection(rows, (store, own) => open(store, { ...own, ...namedOptions }), this.#schemas);
      const opened = { ...first, limits: {}, pages, named, generation: this.#generation };
      if (hasScanCache) this.#scanning = opened;
      return opened;
    } catch (error) {
      if (error instanceof NoMemoryError) return null;
      throw error;
    }
  }
}

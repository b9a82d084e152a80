import type { LogIndex } from "../../base/mod.ts";
import { StatementRunner } from "../../sql/executor/mod.ts";
import type { DatabaseChoice } from "../../sql/results/mod.ts";
import { type ConnectionOptions, NoMemoryError, type SnapshotStore, type Sqlite } from "../../sql/sqlite/mod.ts";
import { DatabaseRows, NamedConnection, orUnusable, type ShownDatabase } from "../databases/mod.ts";
import { PageVersions, type SnapshotPages } from "../files/mod.ts";
import type { BaseShape, EntryFrames } from "../pages/mod.ts";
import type { FolderPorts, StatementSettings } from "../work/mod.ts";

/** A reading connection and the snapshot that it shows. */
export interface SnapshotConnection<Pages extends SnapshotPages = SnapshotPages> extends ShownDatabase {
  readonly pages: Pages;
  /** Shows the named databases of that snapshot (`showDatabase`). */
  readonly named: NamedConnection;
  /** Number of databases loaded before it was opened. */
  readonly era: number;
}

/**
 * Returns the database of a request, or null if there is none. A named one keeps the snapshot pinned until the next call, or until
 * the connection is given back.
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
  if (!connection.inTransaction) connection.run("BEGIN");
  let shown = named.show(database, pages, identity);
  if (shown?.connection.isAborted === true) {
    named.close();
    shown = named.show(database, pages, identity);
  }
  if (shown !== null) named.begin(isConfined === true);
  return shown;
}

/** Does the same as `orUnusable`. After a failure, the connection that shows named databases is opened anew. */
export const orDamage = <T>({ named }: SnapshotConnection, run: () => T, failed: (message: string) => T): T =>
  orUnusable(run, (message) => {
    named.close();
    return failed(message);
  });

function close({ named, connection }: SnapshotConnection): void {
  named.close();
  connection.close();
}

/** Idle connections that are kept. Their schema is parsed and their cache is warm. */
const idleMax = 2;

/** The database as one reader has it: the versions of all pages, the instance of SQLite, and the connections to both. */
export class ReaderView {
  readonly parts: FolderPorts & StatementSettings;
  /** Opens new connections. */
  sqlite: Sqlite;
  versions: PageVersions;
  readonly pools: Pick<SnapshotConnections, "beginEra" | "isUnused">[] = [];

  constructor(sqlite: Sqlite, parts: FolderPorts & StatementSettings, base: BaseShape) {
    this.parts = parts;
    this.sqlite = sqlite;
    this.versions = new PageVersions(parts.files, parts.folder, parts.hasher, base);
  }

  /** Adds the frames of committed entries, in order. */
  add(frames: readonly EntryFrames[]): void {
    for (const entryFrames of frames) {
      this.versions.index.add(entryFrames);
      if (entryFrames.image !== null) this.renew();
    }
  }

  /** Replaces all connections as soon as they are idle. An earlier instance is freed with its last connection. */
  renew(sqlite = this.sqlite): void {
    this.sqlite = sqlite;
    for (const pool of this.pools) pool.beginEra();
  }
}

type PagesClass<Pages> = new (versions: PageVersions) => Pages;

/** Connections of one kind: usually one, and one more for each long result in progress. */
export class SnapshotConnections<Pages extends SnapshotPages = SnapshotPages> {
  readonly #view: ReaderView;
  readonly #Pages: PagesClass<Pages>;
  readonly #connectionsMax: number;
  readonly #options: Partial<ConnectionOptions>;
  readonly #idle: SnapshotConnection<Pages>[] = [];
  #taken = 0;
  /** Those of them that belong to the current era. */
  #takenOfEra = 0;
  #era = 0;

  /** `connectionsMax`: most connections at a time. Each has a page cache in WASM memory. */
  constructor(
    view: ReaderView,
    Pages: PagesClass<Pages>,
    connectionsMax: number,
    options: Partial<ConnectionOptions> = {},
  ) {
    this.#view = view;
    this.#Pages = Pages;
    this.#connectionsMax = connectionsMax;
    this.#options = options;
    view.pools.push(this);
  }

  /** True if no connection of the current era is in use. */
  get isUnused(): boolean {
    return this.#takenOfEra === 0;
  }

  /** Returns a connection that shows the snapshot `at`. Null if all are in use or there is no memory. */
  take(at: LogIndex): SnapshotConnection<Pages> | null {
    const taken = this.#idle.pop() ?? this.#open(at);
    if (taken === null) return null;
    this.#taken++;
    this.#takenOfEra++;
    taken.pages.target(at);
    return taken;
  }

  give(connection: SnapshotConnection<Pages>): void {
    this.#taken--;
    if (connection.era === this.#era) this.#takenOfEra--;
    showDatabase(connection, {});
    if (connection.era === this.#era && !connection.connection.isAborted && this.#idle.length < idleMax)
      this.#idle.push(connection);
    else close(connection);
  }

  /** Returns the connection, or another one if the watchdog has aborted it. Null: there is no memory for that. */
  usable(taken: SnapshotConnection<Pages>, at: LogIndex): SnapshotConnection<Pages> | null {
    if (!taken.connection.isAborted) return taken;
    this.give(taken);
    return this.take(at);
  }

  /**
   * Closes the connections to a replaced database. SQLite compares only the version number of the schema, and both
   * databases may have the same.
   */
  beginEra(): void {
    this.#era++;
    this.#takenOfEra = 0;
    for (const connection of this.#idle.splice(0)) close(connection);
  }

  #open(at: LogIndex): SnapshotConnection<Pages> | null {
    if (this.#taken === this.#connectionsMax) return null;
    const { sqlite, versions, parts } = this.#view;
    const { foreignKeys, bounds, clock } = parts;
    const pages = new this.#Pages(versions);
    // SQLite may read the schema at once (`ConnectionOptions.cacheBytes`).
    pages.target(at);
    const open = (store: SnapshotStore, own: Partial<ConnectionOptions>): Omit<ShownDatabase, "limits"> => {
      const options = { foreignKeys, sqlBytesMax: bounds.sqlBytesMax, ...this.#options, ...own };
      const connection = sqlite.openReader(store, options);
      return { connection, runner: new StatementRunner(connection, clock, bounds.resultBytesMax) };
    };
    try {
      const first = open(pages, {});
      const named = new NamedConnection(new DatabaseRows(first.connection), open);
      return { ...first, limits: {}, pages, named, era: this.#era };
    } catch (error) {
      if (error instanceof NoMemoryError) return null;
      throw error;
    }
  }
}

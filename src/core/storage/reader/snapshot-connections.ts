import type { LogIndex } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { StatementRunner } from "../../sql/executor/mod.ts";
import type { StatementOptions } from "../../sql/results/mod.ts";
import { type ConnectionOptions, NoMemoryError, type SnapshotStore, type Sqlite } from "../../sql/sqlite/mod.ts";
import { DatabaseRows, NamedConnection, orUnusable, type ShownDatabase } from "../databases/mod.ts";
import type { SnapshotPages } from "../files/mod.ts";
import type { StatementSettings } from "../work/mod.ts";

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
  { database, isConfined }: Pick<StatementOptions, "database" | "isConfined">,
): ShownDatabase | null {
  const { connection, named, pages } = snapshot;
  if (database === undefined) {
    if (connection.inTransaction) connection.resetState();
    return snapshot;
  }
  if (!connection.inTransaction) connection.run("BEGIN");
  const shown = named.show(database, pages);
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

/** A reader's connections: usually one, and one more for each long result in progress. */
export class SnapshotConnections<Pages extends SnapshotPages = SnapshotPages> {
  #sqlite: Sqlite;
  readonly #clock: Clock;
  readonly #settings: StatementSettings;
  readonly #connectionsMax: number;
  readonly #openPages: () => Pages;
  readonly #options: Partial<ConnectionOptions>;
  readonly #idle: SnapshotConnection<Pages>[] = [];
  #taken = 0;
  #era = 0;

  /** `connectionsMax`: most connections at a time. Each has a page cache in WASM memory. */
  constructor(
    sqlite: Sqlite,
    clock: Clock,
    settings: StatementSettings,
    connectionsMax: number,
    openPages: () => Pages,
    options: Partial<ConnectionOptions> = {},
  ) {
    this.#sqlite = sqlite;
    this.#clock = clock;
    this.#settings = settings;
    this.#connectionsMax = connectionsMax;
    this.#openPages = openPages;
    this.#options = options;
  }

  /** Returns a connection that shows the snapshot `at`. Null if all are in use or there is no memory. */
  take(at: LogIndex): SnapshotConnection<Pages> | null {
    const taken = this.#idle.pop() ?? this.#open(at);
    if (taken === null) return null;
    this.#taken++;
    taken.pages.target(at);
    return taken;
  }

  give(connection: SnapshotConnection<Pages>): void {
    this.#taken--;
    showDatabase(connection, {});
    if (connection.era === this.#era && this.#idle.length < idleMax) this.#idle.push(connection);
    else close(connection);
  }

  /**
   * Closes the connections to a replaced database. SQLite compares only the version number of the schema, and both
   * databases may have the same.
   */
  beginEra(): void {
    this.#era++;
    for (const connection of this.#idle.splice(0)) close(connection);
  }

  /** Opens new connections with this instance. The old one is freed with its last connection. */
  renew(sqlite: Sqlite): void {
    this.#sqlite = sqlite;
    this.beginEra();
  }

  #open(at: LogIndex): SnapshotConnection<Pages> | null {
    if (this.#taken === this.#connectionsMax) return null;
    const pages = this.#openPages();
    // SQLite may read the schema at once (`ConnectionOptions.cacheBytes`).
    pages.target(at);
    const { foreignKeys, bounds } = this.#settings;
    const sqlite = this.#sqlite;
    const open = (store: SnapshotStore, own: Partial<ConnectionOptions>): Omit<ShownDatabase, "limits"> => {
      const options = { foreignKeys, sqlBytesMax: bounds.sqlBytesMax, ...this.#options, ...own };
      const connection = sqlite.openReader(store, options);
      return { connection, runner: new StatementRunner(connection, this.#clock, bounds.resultBytesMax) };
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

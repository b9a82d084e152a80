import { type DatabaseIdentity, messageOf, present } from "../../base/mod.ts";
import type { StatementRunner } from "../../sql/executor/mod.ts";
import { type DatabaseLimits, noSuchDatabase } from "../../sql/request/mod.ts";
import type { StatementOptions } from "../../sql/results/mod.ts";
import { type ConnectionOptions, noCounters, type SqlConnection } from "../../sql/sqlite/mod.ts";
import { DatabasePages, pagesOf } from "./database-pages.ts";
import { type DatabaseRows, type StoredDatabase, unusable } from "./database-rows.ts";
import { StoredSchema } from "./stored-schema.ts";

/** A connection that is currently pointed at a database. */
export interface ShownDatabase {
  readonly connection: SqlConnection;
  readonly runner: StatementRunner;
  readonly limits: DatabaseLimits;
}

/** Opens a connection on the pages, with these options besides its own. */
type Opener = (
  pages: DatabasePages,
  options: Pick<ConnectionOptions, "attach" | "cacheBytes" | "tenant">,
) => Omit<ShownDatabase, "limits">;

interface Opened extends Omit<ShownDatabase, "limits"> {
  readonly pages: DatabasePages;
  /** The schema that the connection has parsed, if it has parsed one. */
  schema: StoredSchema;
  name: string;
  id: number;
}

/** Small, because the default database's cache has the same pages, and this one only serves a single request. */
const cacheBytes = 2 * 1024 * 1024;

/**
 * A single connection that is switched between named databases. Databases with identical schemas share the parsed
 * schema and the prepared statements, so an idle database takes no memory.
 */
export class NamedConnection {
  readonly rows: DatabaseRows;
  readonly #open: Opener;
  readonly #isOnSmallNode: boolean;
  /** True while the user may access no other database. */
  #isConfined = true;
  #opened: Opened | null = null;
  /** The default database's stamp at the last `show`. */
  #stamp: number | null = null;

  constructor(rows: DatabaseRows, open: Opener, isOnSmallNode: boolean) {
    this.#isOnSmallNode = isOnSmallNode;
    this.rows = rows;
    this.#open = open;
  }

  /**
   * Switches to a database as of the default database's open transaction. Returns null if `DatabaseRows.find` does.
   * With `below`, the page cache is kept while name and stamp stay the same.
   */
  show(name: string, below?: { readonly stamp: number }, identity?: DatabaseIdentity): ShownDatabase | null {
    const database = this.rows.find(name, identity);
    if (database === null) return null;
    const stamp = below?.stamp ?? null;
    if (stamp === null || stamp !== this.#stamp || name !== this.#opened?.name) this.#switch(name, database);
    this.#stamp = stamp;
    const { connection, runner } = present(this.#opened, "a database is shown");
    connection.settings.identity = database.identity;
    return { connection, runner, limits: database.limits };
  }

  /** The identity of the current database. */
  get identity(): DatabaseIdentity {
    return present(this.#opened, "a database is shown").pages.identity;
  }

  /** Starts a request. Resets the counters, so that it can't see another tenant's. */
  begin(isConfined: boolean): void {
    const { connection } = present(this.#opened, "a database is shown");
    this.#isConfined = isConfined;
    connection.restoreCounters(noCounters);
  }

  /** Call after a use that may have written. Rolls back uncommitted changes. Nothing else may have changed the default database. */
  leave(): void {
    const opened = this.#opened;
    if (opened === null) return;
    opened.connection.resetState();
    opened.pages.clearTrunks();
    if (opened.schema.wasChangedIn(opened.pages)) opened.schema = new StoredSchema(opened.pages, this.#isOnSmallNode);
  }

  /** If the connection has an open write transaction, the default database's transaction must be rolled back afterwards. */
  close(): void {
    this.rows.isDiscarding = true;
    this.#opened?.connection.close();
    this.rows.isDiscarding = false;
    this.#opened = null;
  }

  #switch(name: string, database: StoredDatabase): void {
    const opened = this.#opened;
    const identity = opened?.pages.identity;
    opened?.pages.show(database);
    if (opened === null || !opened.schema.hasLayoutOf(opened.pages)) {
      this.close();
      this.#opened = this.#openOn(name, database);
      return;
    }
    const { schema, pages, connection } = opened;
    const isOther = name !== opened.name || database.id !== opened.id || database.identity !== identity;
    const isSame = schema.isIn(pages);
    if (!isSame) opened.schema = new StoredSchema(pages, this.#isOnSmallNode);
    if (!isSame || (isOther && schema.hasOwnState)) connection.forgetSchema();
    opened.name = name;
    opened.id = database.id;
  }

  #openOn(name: string, database: StoredDatabase): Opened {
    const pages = new DatabasePages(this.rows, database);
    const schema = new StoredSchema(pages, this.#isOnSmallNode);
    const tenant = () => ({ name: this.#opened?.name ?? name });
    const options = { cacheBytes, tenant, attach: (other: string) => this.#attach(other) };
    return { ...openOrUnusable(() => this.#open(pages, options)), pages, schema, name, id: database.id };
  }

  #attach(name: string): DatabasePages | string {
    return attachedPages(this.rows, name, this.#opened?.name ?? "", this.#isConfined);
  }
}

/** Opening a connection fails if the database's header is damaged. */
export function openOrUnusable<T>(open: () => T): T {
  try {
    return open();
  } catch (error) {
    throw unusable(messageOf(error));
  }
}

/** Returns the pages for an ATTACH from the database `main`, or an error message. */
export function attachedPages(
  rows: DatabaseRows,
  name: string,
  main: string,
  isConfined: boolean,
): DatabasePages | string {
  if (isConfined) return "ATTACH is not allowed: this user may reach one database only";
  if (name === main) return `database ${name} is the main one of this request`;
  return pagesOf(rows, name) ?? noSuchDatabase(name).message;
}

/** Default timeout for a user who is bound to a database without its own timeout. A session may hold the lock equally long. */
const confinedTimeoutMs = 5000;

/** Returns a request's timeout in a named database, or 0 for none. `holdsWriter` means that other databases wait for it. */
export function timeoutMsOf(options: StatementOptions, limits: DatabaseLimits, holdsWriter: boolean): number {
  const ownMs = limits.timeoutMs ?? (holdsWriter && options.isConfined === true ? confinedTimeoutMs : 0);
  const { dbTimeoutMs } = options;
  return ownMs === 0 || dbTimeoutMs === 0 ? ownMs + dbTimeoutMs : Math.min(ownMs, dbTimeoutMs);
}

import { type DatabaseIdentity, messageOf, present } from "../../base/mod.ts";
import type { StatementRunner } from "../../sql/executor/mod.ts";
import { type DatabaseLimits, noSuchDatabase } from "../../sql/request/mod.ts";
import { type ConnectionOptions, noCounters, type SqlConnection } from "../../sql/sqlite/mod.ts";
import { DatabasePages, pagesOf } from "./database-pages.ts";
import { type DatabaseRows, type StoredDatabase, unusable } from "./database-rows.ts";
import type { SchemaCache, SchemaConnection } from "./schema-cache.ts";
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

/** Small, because the default database's cache has the same pages, and this one only serves a single request. */
const cacheBytes = 2 * 1024 * 1024;

/**
 * Gives access to one named database at a time. Databases with identical schemas share a connection, with its parsed schema and
 * prepared statements. Connections with other schemas wait in the cache.
 */
export class NamedConnection {
  readonly rows: DatabaseRows;
  readonly cache: SchemaCache;
  readonly #open: Opener;
  /** True while the user may access no other database. */
  #isConfined = true;
  #opened: SchemaConnection | null = null;
  /** The default database's stamp at the last `show`. */
  #stamp: number | null = null;
  /** The IDs of the databases in which each schema was found at this stamp. Null until a stamp is shown for the second time. */
  #verified: WeakMap<StoredSchema, Set<number>> | null = null;

  constructor(rows: DatabaseRows, open: Opener, cache: SchemaCache) {
    this.cache = cache;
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
    this.#verified = stamp !== null && stamp === this.#stamp ? (this.#verified ?? new WeakMap()) : null;
    if (this.#verified === null || name !== this.#opened?.user.name) this.#switch(name, database);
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
    const { schema, pages } = opened;
    if (schema.wasChangedIn(pages)) opened.schema = this.#schemaOf(pages);
    // SQLite keeps using the statistics of a dropped `sqlite_stat1`, and would apply them to other databases with this schema.
    if (schema.hasStatistics && !opened.schema.hasStatistics) opened.connection.forgetSchema();
  }

  /** Leaves the cache as it is. If the connection has an open write transaction, the default database's transaction must be rolled back afterwards. */
  close(): void {
    this.rows.isDiscarding = true;
    this.#opened?.connection.close();
    this.rows.isDiscarding = false;
    this.#opened = this.#stamp = null;
  }

  #switch(name: string, database: StoredDatabase): void {
    const { cache } = this;
    const current = this.#opened;
    const fits = (opened: SchemaConnection): boolean => this.#fits(opened, name, database);
    const isSameName = current?.user.name === name;
    const found =
      (isSameName ? null : cache.takeOwn(name, fits)) ??
      (current !== null && fits(current) ? current : cache.takeShared(fits));
    if (found !== null && !isSameName) found.isAdmitted = cache.canHold(found.schema);
    const isOverwritten = found === null && (isSameName || current?.isAdmitted === false);
    if (current === null || (found !== current && !isOverwritten)) {
      // From here on, `close` reaches the connection if a damaged database throws.
      this.#opened = found ?? cache.takeSpare();
      if (current !== null) cache.park(current);
    }
    const opened = found ?? this.#parse(name, database);
    opened.user.name = name;
    opened.user.attach = this.#attach;
    opened.database = database;
  }

  /** Points a connection at the database, and returns whether its parsed schema is valid there. */
  #fits(opened: SchemaConnection, name: string, database: StoredDatabase): boolean {
    const { connection, schema, pages, user } = opened;
    const { id, identity } = opened.database;
    const isOther = name !== user.name || database.id !== id || database.identity !== identity;
    // To find a view's columns, SQLite opens its virtual tables without telling the authorizer.
    if (isOther && schema.hasOwnState && (connection.mayHoldContent || schema.hasViews)) return false;
    pages.show(database, this.rows);
    // Each snapshot is compared anew, because after a rollback or a restore, an ID and a schema version can mean another schema.
    const ids = this.#verified?.get(schema);
    if (ids?.has(database.id) !== true && !schema.isIn(pages)) return false;
    this.#verified?.set(schema, (ids ?? new Set<number>()).add(database.id));
    return true;
  }

  /** Makes the current connection parse the database's schema, or replaces it if it has another page layout. */
  #parse(name: string, database: StoredDatabase): SchemaConnection {
    let opened = this.#opened;
    opened?.pages.show(database, this.rows);
    if (opened?.schema.hasLayoutOf(opened.pages) === true) {
      opened.schema = this.#schemaOf(opened.pages);
      opened.connection.forgetSchema();
    } else {
      this.close();
      opened = this.#opened = this.#openOn(name, database);
    }
    opened.pages.copies = opened.schema.pages;
    opened.isAdmitted = this.cache.admits(name, opened.schema);
    return opened;
  }

  #openOn(name: string, database: StoredDatabase): SchemaConnection {
    const pages = new DatabasePages(this.rows, database);
    const schema = this.#schemaOf(pages);
    const user = { name, attach: this.#attach };
    const options = { cacheBytes, tenant: () => ({ name: user.name }), attach: (other: string) => user.attach(other) };
    return { ...openOrUnusable(() => this.#open(pages, options)), pages, schema, user, database, isAdmitted: false };
  }

  #schemaOf(pages: DatabasePages): StoredSchema {
    return new StoredSchema(pages, this.cache.isOnSmallNode);
  }

  readonly #attach = (name: string): DatabasePages | string =>
    attachedPages(this.rows, name, this.#opened?.user.name ?? "", this.#isConfined);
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

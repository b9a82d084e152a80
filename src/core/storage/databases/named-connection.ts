import { type DatabaseIdentity, messageOf, present } from "../../base/mod.ts";
import type { StatementRunner } from "../../sql/executor/mod.ts";
import { type DatabaseLimits, noSuchDatabase } from "../../sql/request/mod.ts";
import {
  type ConnectionOptions,
  nestedCacheBytes,
  noCounters,
  type SqlConnection,
  UnusableConnection,
} from "../../sql/sqlite/mod.ts";
import { DatabasePages, pagesOf } from "./database-pages.ts";
import { type DatabaseRows, type StoredDatabase, unusable } from "./database-rows.ts";
import type { SchemaCache } from "./schema-cache.ts";
import { fits, relocate, type SchemaConnection, type Target } from "./schema-connection.ts";
import { SchemaPages } from "./schema-pages.ts";
import { type Definitions, layoutOf, StoredSchema } from "./stored-schema.ts";

/** A connection that is currently pointed at a database. */
export interface ShownDatabase {
  readonly connection: SqlConnection;
  readonly runner: StatementRunner;
  readonly limits: DatabaseLimits;
  /** See `StoredDatabase`. Absent for the default database. */
  readonly hasForeignKeys?: boolean;
}

/** Opens a connection on the pages, with these options besides its own. */
type Opener = (
  pages: DatabasePages,
  options: Pick<ConnectionOptions, "attach" | "cacheBytes" | "tenant">,
) => Omit<ShownDatabase, "limits">;

/** Limits the memory for the schemas that are remembered while the snapshot stays the same. */
const foundBytesMax = { usual: 2 * 1024 * 1024, smallNode: 256 * 1024 } as const;

/** The schemas that were found in one snapshot, by the IDs of their databases. */
interface FoundSchemas {
  readonly schemas: Map<number, StoredSchema>;
  readonly definitions: Set<Definitions>;
  bytes: number;
}

/**
 * Gives access to one named database at a time. Databases with identical schemas share a connection, with its parsed schema and
 * prepared statements. Those that differ only in root pages and statistics share the parsed schema, but prepare their statements again.
 * Connections with other schemas wait in the cache.
 *
 * Migrations and ANALYZE give each tenant other root pages and statistics, so a switch writes those numbers into SQLite's parsed schema
 * (`sql/placement`). Sharing ends when a virtual table is used, because SQLite keeps its state with the schema. Each snapshot is compared
 * anew, because IDs and schema versions can repeat.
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
  /** Null until a stamp is shown for the second time. After a rollback or a restore, an ID and a schema version can mean another schema. */
  #found: FoundSchemas | null = null;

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
    this.#found =
      stamp !== null && stamp === this.#stamp
        ? (this.#found ?? { schemas: new Map(), definitions: new Set(), bytes: 0 })
        : null;
    if (this.#found === null || name !== this.#opened?.user.name) this.#switch(name, database);
    this.#stamp = stamp;
    const { connection, runner } = present(this.#opened, "a database is shown");
    connection.settings.identity = database.identity;
    return { connection, runner, limits: database.limits, hasForeignKeys: database.hasForeignKeys };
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
    if (!(schema?.pgnos ?? [1]).some((pgno) => pages.written.has(pgno))) return;
    opened.schema = this.#read(pages, opened);
    opened.layout = layoutOf(pages);
    // SQLite keeps using the statistics of a dropped `sqlite_stat1`, and would apply them to other databases with this schema.
    if (schema?.definitions.hasStatistics !== false && opened.schema?.definitions.hasStatistics !== true)
      opened.connection.forgetSchema();
  }

  /** Empties the current database's page cache. */
  shrink(): void {
    void this.#opened?.connection.run("PRAGMA shrink_memory");
  }

  /** Leaves the cache as it is. If the connection has an open write transaction, the default database's transaction must be rolled back afterwards. */
  close(): void {
    this.rows.isDiscarding = true;
    this.#opened?.connection.close();
    this.rows.isDiscarding = false;
    this.#opened = this.#stamp = null;
  }

  #switch(name: string, database: StoredDatabase): void {
    const current = this.#opened;
    const likely = current?.user.name === name ? current : (this.cache.own(name) ?? current);
    likely?.pages.show(database, this.rows);
    const pages = likely?.pages ?? new DatabasePages(this.rows, database);
    const target = { name, database, schema: this.#schemaOf(database, pages, likely) };
    const chosen = this.cache.choose(target, current);
    // From here on, `close` reaches the connection if a damaged database throws.
    this.#opened = chosen;
    if (current !== null && current !== chosen) this.cache.park(current);
    if (chosen !== likely) chosen?.pages.show(database, this.rows);
    const opened = this.#adapt(chosen, target);
    opened.schema = target.schema;
    opened.user.name = name;
    opened.user.attach = this.#attach;
    opened.database = database;
  }

  /** Returns a connection whose parsed schema is valid for the target. It is `chosen`, unless that has another page layout. */
  #adapt(chosen: SchemaConnection | null, target: Target): SchemaConnection {
    const { name, schema } = target;
    if (chosen !== null && schema !== null && fits(chosen, target)) {
      const isSameName = chosen.user.name === name;
      if (!isSameName) chosen.isAdmitted = this.cache.canHold(schema);
      const copied = chosen.copy?.schema ?? null;
      // Equal schemas can lie on different pages, and tenants that alternate must not replace each other's copy.
      if (isSameName ? schema !== copied : !schema.equals(copied)) chosen.copy = new SchemaPages(chosen.pages, schema);
      return chosen;
    }
    const opened = chosen !== null && relocate(chosen, target) ? chosen : this.#parse(chosen, target);
    opened.copy = null;
    opened.isAdmitted = this.cache.admits(name, schema);
    return opened;
  }

  #parse(chosen: SchemaConnection | null, target: Target): SchemaConnection {
    if (chosen !== null && chosen.layout === layoutOf(chosen.pages)) {
      chosen.connection.forgetSchema();
      return chosen;
    }
    this.close();
    this.#opened = this.#openOn(target);
    return this.#opened;
  }

  #openOn({ name, database, schema }: Target): SchemaConnection {
    const pages = new DatabasePages(this.rows, database);
    const user = { name, attach: this.#attach };
    const options = {
      cacheBytes: nestedCacheBytes,
      tenant: () => ({ name: user.name }),
      attach: (other: string) => user.attach(other),
    };
    const shown = openOrUnusable(() => this.#open(pages, options));
    return { ...shown, pages, layout: layoutOf(pages), schema, copy: null, user, database, isAdmitted: false };
  }

  #schemaOf({ id }: StoredDatabase, pages: DatabasePages, likely: SchemaConnection | null): StoredSchema | null {
    const found = this.#found;
    const known = found?.schemas.get(id);
    if (known !== undefined) return known;
    const schema = this.#read(pages, likely);
    const bytesMax = this.cache.isOnSmallNode ? foundBytesMax.smallNode : foundBytesMax.usual;
    if (found === null || schema === null || found.bytes > bytesMax) return schema;
    found.schemas.set(id, schema);
    if (schema !== likely?.schema) found.bytes += schema.ownBytes;
    if (!found.definitions.has(schema.definitions)) found.bytes += schema.definitions.bytes.length;
    found.definitions.add(schema.definitions);
    return schema;
  }

  /** `likely` is the connection that most probably has this schema already. */
  #read(pages: DatabasePages, likely: SchemaConnection | null): StoredSchema | null {
    if (likely?.copy?.areIn(pages) === true) return likely.copy.schema;
    return StoredSchema.read(pages, this.cache.isOnSmallNode, this.cache.definitions(likely));
  }

  readonly #attach = (name: string): DatabasePages | string =>
    attachedPages(this.rows, name, this.#opened?.user.name ?? "", this.#isConfined);
}

/** Opening a connection fails if the database's header is damaged. */
export function openOrUnusable<T>(open: () => T): T {
  try {
    return open();
  } catch (error) {
    throw error instanceof UnusableConnection ? error : unusable(messageOf(error));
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

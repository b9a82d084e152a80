import type { StatementRunner } from "../../sql/executor/mod.ts";
import type { SqlConnection, Sqlite } from "../../sql/sqlite/mod.ts";
import type { DatabasePages } from "./database-pages.ts";
import type { StoredDatabase } from "./database-rows.ts";
import type { StoredSchema } from "./stored-schema.ts";

/** A connection to named databases, with the schema that it has parsed. */
export interface SchemaConnection {
  readonly connection: SqlConnection;
  readonly runner: StatementRunner;
  readonly pages: DatabasePages;
  /** The name of the database that used it last, and the handler of its ATTACH. SQLite's callbacks read both. */
  readonly user: { name: string; attach: (name: string) => DatabasePages | string };
  database: StoredDatabase;
  schema: StoredSchema;
  /** False if the next database that needs a connection may overwrite the schema. */
  isAdmitted: boolean;
}

interface Parked {
  readonly opened: SchemaConnection;
  readonly bytes: number;
  readonly turn: number;
}

/** What a connection takes besides its schema, statements and pages: lookaside memory, functions and JavaScript objects. */
const connectionBytes = 96 * 1024;
/** A full cache takes the prepared statements from a connection that has more than an equal share among this many. */
const fairCount = 64;
/** A parsed schema takes about ten times its stored size, and one schema must not displace most others. */
const storedShareMax = 1 / 40;
/** How many of the latest connections a database without its own is compared with. A migration leaves two or three versions. */
const sharedMax = 3;
/** A full cache admits a database only if it returns within this many turns for each parked connection. Others would seldom get a hit. */
const recentTurnsEach = 3;
const missesMax = 4096;

/**
 * Idle connections that keep their parsed schemas and prepared statements. Tenants that were migrated one by one need one each,
 * because their root pages differ. The cache only proposes connections: `NamedConnection` verifies each before it is used.
 */
export class SchemaCache {
  readonly isOnSmallNode: boolean;
  #bytesMax: number;
  #bytes = 0;
  /** The least recently used comes first. */
  readonly #parked: Parked[] = [];
  /** The connection that each database parked last. Searching a full cache by name would make every switch slower. */
  readonly #own = new Map<string, Parked>();
  /** Counts parkings and misses, to tell which of two databases was used later. */
  #turn = 0;
  /** The turn at which each database's schema was last parsed. */
  readonly #misses = new Map<string, number>();

  constructor({ isOnSmallNode, schemaCacheBytes }: Pick<Sqlite, "isOnSmallNode" | "schemaCacheBytes">) {
    this.isOnSmallNode = isOnSmallNode;
    this.#bytesMax = schemaCacheBytes;
  }

  /** Removes and returns the connection that this database used last, if it still `fits`. */
  takeOwn(name: string, fits: (opened: SchemaConnection) => boolean): SchemaConnection | null {
    const own = this.#own.get(name);
    return own !== undefined && fits(own.opened) ? this.#take(own) : null;
  }

  /** Removes and returns a recent connection of another database that `fits`. */
  takeShared(fits: (opened: SchemaConnection) => boolean): SchemaConnection | null {
    return this.#take(this.#parked.slice(-sharedMax).findLast(({ opened }) => fits(opened)));
  }

  /** Removes and returns a connection whose schema may be overwritten. Returns null if there is room for a new one. */
  takeSpare(): SchemaConnection | null {
    const spare = this.#parked.find(({ opened }) => !opened.isAdmitted);
    return this.#take(spare ?? (this.#isFull ? this.#parked[0] : undefined));
  }

  /**
   * Records that a database's schema has to be parsed, and returns whether it should then be kept. It must have been needed before,
   * and in a full cache later than the schema that it displaces, so that a rotation over many tenants displaces none.
   */
  admits(name: string, schema: StoredSchema): boolean {
    if (!this.canHold(schema)) return false;
    const previous = this.#misses.get(name) ?? -1;
    if (this.#misses.size === missesMax) this.#misses.clear();
    this.#misses.set(name, ++this.#turn);
    const recentTurn = Math.max(this.#parked[0]?.turn ?? 0, this.#turn - recentTurnsEach * this.#parked.length);
    return previous > (this.#isFull ? recentTurn : 0);
  }

  canHold(schema: StoredSchema): boolean {
    return schema.sizeBytes <= this.#bytesMax * storedShareMax;
  }

  /** Keeps or closes a connection, which must have no open transaction. */
  park(opened: SchemaConnection): void {
    const { connection, runner, schema } = opened;
    if (connection.isAborted || !this.canHold(schema)) {
      connection.close();
      return;
    }
    runner.shrink();
    const heldBytes = connection.shrink(this.#isFull ? this.#bytesMax / fairCount : this.#bytesMax / 4);
    const bytes = connectionBytes + schema.sizeBytes + heldBytes;
    const parked = { opened, bytes, turn: ++this.#turn };
    this.#parked.push(parked);
    this.#own.set(opened.user.name, parked);
    this.#bytes += bytes;
    while (this.#bytes > this.#bytesMax) this.#take(this.#parked[0])?.connection.close();
  }

  clear(): void {
    while (this.#parked.length > 0) this.#take(this.#parked[0])?.connection.close();
    this.#misses.clear();
  }

  /** Clears the cache for good, because connections that are still in use must not leave theirs in it. */
  close(): void {
    this.clear();
    this.#bytesMax = 0;
  }

  /** Leaves room for the connection in use and the next one, so that parking seldom closes another. */
  get #isFull(): boolean {
    return this.#bytes + (3 * this.#bytes) / Math.max(1, this.#parked.length) > this.#bytesMax;
  }

  #take(parked: Parked | undefined): SchemaConnection | null {
    if (parked === undefined) return null;
    this.#parked.splice(this.#parked.indexOf(parked), 1);
    this.#bytes -= parked.bytes;
    if (this.#own.get(parked.opened.user.name) === parked) this.#own.delete(parked.opened.user.name);
    return parked.opened;
  }
}

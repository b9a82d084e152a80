import type { Sqlite } from "../../sql/sqlite/mod.ts";
import { fits, isRelated, type SchemaConnection, type Target } from "./schema-connection.ts";
import type { Definitions, StoredSchema } from "./stored-schema.ts";

interface Parked {
  readonly opened: SchemaConnection;
  /** The hash of its schema, kept here so that a search touches little memory. */
  readonly hash: number;
  readonly bytes: number;
  readonly turn: number;
}

/** What a connection takes besides its schema, statements and pages: lookaside memory, functions and JavaScript objects. */
const connectionBytes = 96 * 1024;
/** A full cache takes the prepared statements from a connection that has more than an equal share among this many. */
const fairCount = 64;
/** A parsed schema takes about ten times its stored size, and one schema must not displace most others. */
const storedShareMax = 1 / 40;
/** A full cache admits a database only if it returns within this many turns for each parked connection. Others would seldom get a hit. */
const recentTurnsEach = 3;
const missesMax = 4096;

/**
 * Idle connections that keep their parsed schemas and prepared statements. Statements contain root pages and plans, so the busiest tenants
 * keep a connection each if those differ. The others take turns on one connection.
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
  /** The turn at which each database's schema was last parsed or relocated. */
  readonly #misses = new Map<string, number>();

  constructor({ isOnSmallNode, schemaCacheBytes }: Pick<Sqlite, "isOnSmallNode" | "schemaCacheBytes">) {
    this.isOnSmallNode = isOnSmallNode;
    this.#bytesMax = schemaCacheBytes;
  }

  /** Returns the parked connection that this database used last. */
  own(name: string): SchemaConnection | null {
    return this.#own.get(name)?.opened ?? null;
  }

  /** Yields the distinct definitions of `first` and of the parked connections. */
  *definitions(first: SchemaConnection | null): Generator<Definitions> {
    if (first?.schema) yield first.schema.definitions;
    yield* new Set(this.#parked.flatMap(({ opened }) => opened.schema?.definitions ?? []));
  }

  /** Returns the connection that serves the target at the least cost, and removes it from the cache. Null asks for a new one. */
  choose(target: Target, current: SchemaConnection | null): SchemaConnection | null {
    const isSameName = current?.user.name === target.name;
    const own = isSameName ? undefined : this.#own.get(target.name);
    if (own !== undefined && fits(own.opened, target)) return this.#take(own);
    if (current !== null && fits(current, target)) return current;
    const shared = this.#parked.findLast(({ opened, hash }) => hash === target.schema?.hash && fits(opened, target));
    if (shared !== undefined) return this.#take(shared);
    const spare = isSameName || current?.isAdmitted === false ? current : null;
    if (spare !== null && isRelated(spare, target)) return spare;
    return this.#takeSpare((opened) => isRelated(opened, target)) ?? spare ?? this.#takeSpare(() => true);
  }

  /**
   * Records that a database's schema had to be parsed or relocated, and returns whether it should then be kept. It must have been needed before,
   * and in a full cache later than the schema that it displaces, so that a rotation over many tenants displaces none.
   */
  admits(name: string, schema: StoredSchema | null): boolean {
    if (!this.canHold(schema)) return false;
    const previous = this.#misses.get(name) ?? -1;
    if (this.#misses.size === missesMax) this.#misses.clear();
    this.#misses.set(name, ++this.#turn);
    const recentTurn = Math.max(this.#parked[0]?.turn ?? 0, this.#turn - recentTurnsEach * this.#parked.length);
    return previous > (this.#isFull ? recentTurn : 0);
  }

  canHold(schema: StoredSchema | null): schema is StoredSchema {
    return schema !== null && schema.pagesBytes <= this.#bytesMax * storedShareMax;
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
    const bytes = connectionBytes + schema.pagesBytes + schema.definitions.bytes.length + heldBytes;
    const parked = { opened, hash: schema.hash, bytes, turn: ++this.#turn };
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

  /** Removes and returns a suitable connection whose schema may be overwritten, if there is one. */
  #takeSpare(isSuitable: (opened: SchemaConnection) => boolean): SchemaConnection | null {
    const spare = this.#parked.find(({ opened }) => !opened.isAdmitted && isSuitable(opened));
    return this.#take(spare ?? (this.#isFull ? this.#parked.find(({ opened }) => isSuitable(opened)) : undefined));
  }

  #take(parked: Parked | undefined): SchemaConnection | null {
    if (parked === undefined) return null;
    this.#parked.splice(this.#parked.indexOf(parked), 1);
    this.#bytes -= parked.bytes;
    if (this.#own.get(parked.opened.user.name) === parked) this.#own.delete(parked.opened.user.name);
    return parked.opened;
  }
}

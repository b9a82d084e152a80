import { type DatabaseIdentity, databaseIdentity } from "../../base/mod.ts";
import { type DatabaseLimits, pgnoBits } from "../../sql/request/mod.ts";
import {
  ownTables,
  type SnapshotStore,
  type SqlConnection,
  SqliteCrash,
  type SqlStatement,
} from "../../sql/sqlite/mod.ts";
import { PagePacker, pageCountIn, pageSizeIn, unpackPage } from "./packed-page.ts";
import { PageFinder } from "./page-finder.ts";

/** The largest page number. The row of a larger one would belong to another database. */
export const pgnoMax = 2 ** pgnoBits - 1;

/** Returns SQL for the ID of a page's row. */
export const rowOf = (database: string, pgno: string | number): string => `((${database} << ${pgnoBits}) + ${pgno})`;
/** Returns SQL that selects a database's rows from a page on. */
export const rowsOf = (database: string, from: string | number): string =>
  `id BETWEEN ${rowOf(database, from)} AND ${rowOf(database, pgnoMax)}`;

/** Returns whether an entry stores any page but the first itself. */
export const hasOwnPages = (rows: DatabaseRows, id: number): boolean =>
  rows.number(`SELECT 1 FROM sqlite_pages WHERE ${rowsOf("?1", 2)}`, id) === 1;

const findSql = "SELECT id, base, settings FROM sqlite_databases WHERE name = ?1";
const baseSql = "SELECT base FROM sqlite_databases WHERE id = ?1";
const rootSql = "SELECT rootpage FROM main.sqlite_schema WHERE type = 'table' AND name = 'sqlite_pages'";
const readSql = `SELECT data FROM sqlite_pages WHERE id = ${rowOf("?1", "?2")}`;
const writeSql = `INSERT OR REPLACE INTO sqlite_pages VALUES(${rowOf("?1", "?2")}, ?3)`;
const removeSql = `DELETE FROM sqlite_pages WHERE id = ${rowOf("?1", "?2")}`;
const truncateSql = `DELETE FROM sqlite_pages WHERE ${rowsOf("?1", "?2 + 1")}`;

/** The packed size of an overflow page that holds only zeros. */
const blankBytesMax = 8;
/** The finder holds a page for each layer, so databases with more layers than this are read by SQL. */
const directLayersMax = 16;

const encoder = new TextEncoder();
const textBuffer = new Uint8Array(128);
const decoder = new TextDecoder();
const noSettings = { limits: {}, identity: databaseIdentity(0), hasForeignKeys: false };

/** An entry of `sqlite_databases`. Only valid for one transaction, because copies and sweeps change a database's ID. */
export interface StoredDatabase {
  readonly id: number;
  /** Absent unless the database was found by its name. */
  readonly name?: string;
  /** `id`, followed by the chain of bases that supply the pages it lacks. Page 1 is always its own. */
  readonly layers: readonly number[];
  readonly limits: DatabaseLimits;
  readonly identity: DatabaseIdentity;
  /** True from a standalone `PRAGMA foreign_keys=ON` on rqlite's routes until an `OFF`. */
  readonly hasForeignKeys: boolean;
}

/** A search among the pages of the base `id` that follow `pgno`. See `unreadPages`. */
interface PageSearch {
  readonly id: number;
  readonly pgno: number;
  readonly steps: Generator<number, readonly number[]>;
}

type Value = number | string | Uint8Array | null;

/**
 * Reads and writes the rows that store named databases, in the default database's open transaction. May be called from
 * within a statement of another connection. Throws UnusableDatabase if SQL fails or a row is corrupt: that may have
 * ended the default database's transaction, so the named database's connection must not continue.
 */
export class DatabaseRows {
  readonly connection: SqlConnection;
  /** Called when a database's quota refuses a page. */
  readonly quotaReached: ((database: string, bytesMax: number) => void) | undefined;
  /** True while the transaction is about to be rolled back. Pages are not written then. */
  isDiscarding = false;
  /** True once the whole default database has been scrubbed. Writes by another node cause a new connection, which resets this. */
  isScrubbed = false;
  /** Pages written since `keepPace` last freed a matching number. */
  unpaidPages = 0;
  /** By the ID of an entry with several bases, the number of pages written to it since the last `keepPace`. */
  readonly layeredWrites = new Map<number, number>();
  /** The search for unread pages that the last sweep has left unfinished. */
  search: PageSearch | null = null;
  readonly #packer = new PagePacker();
  readonly #snapshot: SnapshotStore | null;
  #finder: PageFinder | null = null;
  /** The stamp for which the finder is valid. Each live query has its own, so it records every page that the finder passes. */
  #finderStamp: number | null = null;

  /** `snapshot` is the store of a read-only connection, and enables `readDirectly`. */
  constructor(
    connection: SqlConnection,
    snapshot: SnapshotStore | null = null,
    quotaReached?: DatabaseRows["quotaReached"],
  ) {
    this.connection = connection;
    this.quotaReached = quotaReached;
    this.#snapshot = snapshot;
  }

  /** See `SnapshotStore`. */
  get isBackup(): boolean {
    return this.#snapshot?.isBackup === true;
  }

  /** Returns null if there is no such database, or if its identity is not `wanted`. */
  find(name: string, wanted?: DatabaseIdentity): StoredDatabase | null {
    const found = this.connection.runNested(
      findSql,
      (statement) => bind(statement, [name]),
      (row) => ({ id: row.columnNumber(0), base: row.columnNumber(1), settings: settingsOf(row.columnBytes(2)) }),
    );
    if (!found.ok && found.error.message !== "no such table: sqlite_databases") throw unusable(found.error.message);
    if (!found.ok || found.value === null) return null;
    const { id, base, settings } = found.value;
    const { identity } = settings;
    return (wanted ?? identity) === identity ? { id, name, layers: this.layersOf(id, base), ...settings } : null;
  }

  /** Whether one of quolite's tables exists. Avoids `pragma_table_info`, which a client could hide with a table of that name. */
  hasTable(name: "sqlite_pages" | keyof typeof ownTables): boolean {
    const sql = `SELECT 1 FROM main.sqlite_schema WHERE lower(type) GLOB 'table' AND lower(name) GLOB '${name}'`;
    return this.number(sql) === 1;
  }

  ensureTable(name: keyof typeof ownTables): void {
    const created = this.hasTable(name) ? null : this.connection.runOnSchema(ownTables[name]);
    if (created?.ok === false) throw unusable(created.error.message);
  }

  /** Returns the root page of `sqlite_pages`, or 0 if there is none. */
  rootPage(): number {
    return this.number(rootSql);
  }

  /** `base` is 0 for none. */
  layersOf(id: number, base: number): readonly number[] {
    const layers = [id];
    // A base is always older than its copies. Checking that avoids looping on a corrupt chain.
    for (let above = id, at = base; at > 0 && at < above; above = at, at = this.number(baseSql, at)) layers.push(at);
    return layers;
  }

  /** Returns a copy of page 1. Its length is the database's page size. */
  firstPage({ id }: Pick<StoredDatabase, "id">, buffer?: Uint8Array): Uint8Array {
    const page = this.soundFirstPage(id, buffer);
    if (page === null) throw unusable("page 1 is damaged");
    return page;
  }

  /** Like `firstPage`, but returns null for a corrupt page. */
  soundFirstPage(id: number, buffer?: Uint8Array): Uint8Array | null {
    return this.first(readSql, [id, 1], (row) => {
      const packed = row.columnBytes(0);
      const size = pageSizeIn(packed);
      if (size === null) return null;
      const into = buffer?.length === size ? buffer : new Uint8Array(size);
      return unpackPage(packed, into) ? into : null;
    });
  }

  /** Returns null if page 1 is corrupt, so that sweeps of other databases can continue. */
  pageCountOf(id: number): number | null {
    const page = this.soundFirstPage(id);
    return page === null || pageCountIn(page) > pgnoMax ? null : pageCountIn(page);
  }

  /** Reads a page into `into`, which must not be WASM memory. A page that was never written is blank. */
  read(database: Pick<StoredDatabase, "layers">, pgno: number, into: Uint8Array): void {
    if (!this.readIfSound(database, pgno, into)) throw unusable(`page ${pgno} is damaged`);
  }

  /** Like `read`, but returns false for a corrupt page. */
  readIfSound({ layers }: Pick<StoredDatabase, "layers">, pgno: number, into: Uint8Array): boolean {
    if (pgno > pgnoMax) return false;
    for (const layer of layers) {
      const isWhole = this.first(readSql, [layer, pgno], (row) => unpackPage(row.columnBytes(0), into));
      if (isWhole !== null) return isWhole;
    }
    into.fill(0);
    return true;
  }

  /** Reads a page without SQL and the default database's page cache. Returns false if `read` must be used. */
  readDirectly({ layers }: Pick<StoredDatabase, "layers">, pgno: number, into: Uint8Array): boolean {
    const snapshot = this.#snapshot;
    if (snapshot === null || pgno > pgnoMax || layers.length > directLayersMax || !this.connection.inTransaction)
      return false;
    if (this.#finder === null || this.#finderStamp !== snapshot.stamp)
      this.#finder = new PageFinder(snapshot, this.rootPage());
    this.#finderStamp = snapshot.stamp;
    // Each layer has its own cursor, because a scan advances through all of them at once.
    let cursor = 0;
    for (const layer of layers) {
      const outcome = this.#finder.read(layer * (pgnoMax + 1) + pgno, into, cursor++);
      if (outcome !== "absent") return outcome === "found";
    }
    return false;
  }

  write({ id }: Pick<StoredDatabase, "id">, pgno: number, page: Uint8Array): void {
    this.unpaidPages++;
    if (this.isDiscarding) return;
    const packed = this.#packer.pack(pgno, page);
    // SQLite merges underfull pages only after a DELETE, so a row that merely shrinks would keep its space.
    if (packed.length <= blankBytesMax) this.run(removeSql, id, pgno);
    this.run(writeSql, id, pgno, packed);
  }

  /** Deletes these of the database's own pages. */
  remove({ id }: Pick<StoredDatabase, "id">, pgnos: readonly number[]): void {
    for (const pgno of pgnos) this.run(removeSql, id, pgno);
  }

  /** Deletes the database's own pages above `pageCount`. */
  truncate({ id }: Pick<StoredDatabase, "id">, pageCount: number): void {
    if (!this.isDiscarding) this.run(truncateSql, id, pageCount);
  }

  run(sql: string, ...values: readonly Value[]): void {
    this.first(sql, values, () => null);
  }

  /** Returns the first value of a statement's result. 0 stands for NULL and for no row. */
  number(sql: string, ...values: readonly Value[]): number {
    return this.first(sql, values, (row) => row.columnNumber(0)) ?? 0;
  }

  /** Returns what `read` makes of the first row, or null without a row. */
  first<T>(sql: string, values: readonly Value[], read: (row: SqlStatement) => T): T | null {
    const outcome = this.connection.runNested(sql, (statement) => bind(statement, values), read);
    if (!outcome.ok) throw unusable(outcome.error.message);
    return outcome.value;
  }
}

/** The writer treats this as a crash. SQLite itself is intact, so a reader only fails the request. */
export class UnusableDatabase extends SqliteCrash {}

export const unusable = (reason: string): Error => new UnusableDatabase(`a named database can't be used: ${reason}`);

/** Returns the result of `run`, or that of `failed` if a named database can't be used. */
export function orUnusable<T>(run: () => T, failed: (message: string) => T): T {
  try {
    return run();
  } catch (error) {
    if (error instanceof UnusableDatabase) return failed(error.message);
    throw error;
  }
}

/** Encodes into a shared buffer, valid until the next call. Allocating for each name would take as long as looking it up. */
function utf8Of(text: string): Uint8Array {
  const { read, written } = encoder.encodeInto(text, textBuffer);
  return read === text.length ? textBuffer.subarray(0, written) : encoder.encode(text);
}

function bind(statement: SqlStatement, values: readonly Value[]): void {
  let index = 1;
  for (const value of values) {
    if (typeof value === "number") statement.bindInteger(index, value);
    else if (typeof value === "string") statement.bindText(index, utf8Of(value));
    else if (value === null) statement.bindNull(index);
    else statement.bindBlob(index, value);
    index++;
  }
}

/** Parses `settings` defensively: a loaded file may have anything there, and later releases may add keys. */
function settingsOf(settings: Uint8Array): Pick<StoredDatabase, "limits" | "identity" | "hasForeignKeys"> {
  if (settings.length === 0) return noSettings;
  try {
    const { identity, foreignKeys, ...limits } = JSON.parse(decoder.decode(settings));
    for (const name in limits) if (!(typeof limits[name] === "number" && limits[name] > 0)) delete limits[name];
    return { limits, identity: databaseIdentity(identity), hasForeignKeys: foreignKeys === true };
  } catch {
    return noSettings;
  }
}

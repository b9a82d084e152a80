import type { Heap } from "../bindings/mod.ts";

/** Returns whether the name at a pointer has the underscore of `sqlite_`, which rules out most names without decoding them. */
export const mayBeReserved = (heap: Heap, name: number): boolean => heap.bytes[name + "sqlite".length] === 0x5f;

export const namedDatabases = "the named databases";
/** The tables that only quolite may write, and that clients don't find in the schema, with their contents. */
export const ownTableContents: ReadonlyMap<string, string> = new Map([
  ["sqlite_databases", namedDatabases],
  ["sqlite_drops", namedDatabases],
  ["sqlite_pages", namedDatabases],
  ["sqlite_sweeps", namedDatabases],
  ["sqlite_tokens", "the cluster's tokens"],
  ["sqlite_seen", "the times at which guests were last seen"],
  ["sqlite_requests", "the idempotency keys"],
]);

/** The record of applied migration steps. Clients create and write it like any table, but don't find it in the schema. */
export const migrationsTable = "quolite_migrations";

/** Returns whether listings of the schema leave a table out. */
export const isHiddenTable = (name: string): boolean => name === migrationsTable || ownTableContents.has(name);

/** Like `mayBeReserved`, but also for the underscore of `quolite_`. */
export const mayBeHidden = (heap: Heap, name: number): boolean =>
  mayBeReserved(heap, name) || heap.bytes[name + "quolite".length] === 0x5f;

/** The definitions of internal tables. They are part of the data format, and a loaded file must have exactly these. */
export const ownTables = {
  /** See `drop-record.ts`. `time` is in Unix ms. */
  sqlite_drops: `CREATE TABLE sqlite_drops(name_hash INTEGER, identity INTEGER, time INTEGER,
  PRIMARY KEY(name_hash, identity)) WITHOUT ROWID`,
  /** `time` is in Unix seconds. `answer` is NULL if it was too long or, with `size` 0, withheld. It is an LZ4 block if it is shorter than `size`. */
  sqlite_requests: `CREATE TABLE sqlite_requests(key BLOB PRIMARY KEY, seq INTEGER, digest INTEGER, time INTEGER,
  failed INTEGER, size INTEGER, answer BLOB) WITHOUT ROWID`,
  /** The last `Sighting` of each token that a guest has used. `at` is in Unix ms. The counts are NULL until the guest has reported them. */
  sqlite_seen:
    "CREATE TABLE sqlite_seen(name TEXT PRIMARY KEY, at INTEGER, pending INTEGER, rejected INTEGER) WITHOUT ROWID",
  /** See `TokenRow`. In the row whose name is empty, `seal` is the epoch: a random number that changes whenever a token changes or ends. */
  sqlite_tokens: `CREATE TABLE sqlite_tokens(name TEXT PRIMARY KEY, hash TEXT UNIQUE, db TEXT, perms TEXT, expires INTEGER,
  subject TEXT, seal TEXT, UNIQUE(db, name)) WITHOUT ROWID`,
} as const;

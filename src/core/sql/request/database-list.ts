import { type DatabaseIdentity, databaseIdentity } from "../../base/mod.ts";
import type { DatabaseLimits } from "./database-command.ts";

/**
 * The low bits of `sqlite_pages.id` hold the page number, and the rest the database ID. This is a fixed format: 28 bits cover 1
 * TiB of 4 KiB pages, and leave 34 billion database IDs. SQL computes the ID, because a `number` would only cover 33 million.
 */
export const pgnoBits = 28;

/** One entry in the catalog of named databases. */
export interface ListedDatabase {
  readonly name: string;
  /** Size that it would have as a standalone SQLite file. */
  readonly bytes: number;
  readonly limits: DatabaseLimits;
  readonly userVersion: number;
}

/** A range of the catalog. Its strings must be empty or have passed `databaseNameError`, because they are pasted into SQL. */
export type ListRange =
  { readonly name: string } | { readonly prefix: string; readonly after: string; readonly limit: number };

/** Returns the query on the default database that lists a range of the catalog, ordered by name. */
export function listQuery(range: ListRange): string {
  // Page size, page count and user version are in the file header, which begins 4 bytes into the row of page 1.
  const all = `SELECT name, iif(json_valid(settings), settings, NULL),
    hex(substr(data, 21, 2)), hex(substr(data, 33, 4)), hex(substr(data, 65, 4)) FROM sqlite_databases AS list
    LEFT JOIN sqlite_pages AS pages ON pages.id = (list.id << ${pgnoBits}) + 1`;
  if ("name" in range) return `${all} WHERE name = '${range.name}'`;
  const { prefix, after, limit } = range;
  // With two lower bounds, SQLite might search from the wrong one. No name has a character above "z".
  const start = after < prefix ? `>= '${prefix}'` : `> '${after}'`;
  return `${all} WHERE name ${start} AND name < '${prefix}~' ORDER BY name LIMIT ${limit}`;
}

/** Selects the names of the databases that may have leases. Searching the text is faster than parsing a million settings. */
export const markedQuery = `SELECT name FROM sqlite_databases WHERE instr(settings, '"leases":true') AND +name NOT NULL`;

/** Selects the name of the database with this identity. It scans the whole catalog. */
export const nameQuery = (identity: DatabaseIdentity): string =>
  `SELECT name FROM sqlite_databases WHERE +name NOT NULL AND json_valid(settings) AND settings ->> 'identity' = ${identity}`;

/** Whether the query's error just means that there are no named databases. The tables are created with the first one. */
export const isListMissing = (error: string): boolean => error.startsWith("no such table: sqlite_");

/** Decodes a row of `listQuery`. */
export function listedDatabase([name, settings, pageSize, pageCount, version]: readonly unknown[]): ListedDatabase {
  const [size = 0, count = 0, unsigned = 0] = [pageSize, pageCount, version].map((hex) =>
    Number.parseInt(`0${hex}`, 16),
  );
  const { identity: _, leases: _mark, ...limits } = JSON.parse(String(settings)) ?? {};
  return { name: String(name), bytes: (size === 1 ? 65_536 : size) * count, limits, userVersion: unsigned | 0 };
}

/** Decodes the database's identity from a row of `listQuery`. */
export const listedIdentity = ([, settings]: readonly unknown[]): DatabaseIdentity =>
  databaseIdentity(JSON.parse(String(settings))?.identity);

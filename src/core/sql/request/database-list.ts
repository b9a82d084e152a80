import { type DatabaseIdentity, databaseIdentity } from "../../base/mod.ts";
import type { DatabaseLimits } from "./database-order.ts";

/**
 * Bits of `sqlite_pages.id` for the page's number. The others have the database's. That never changes: 28 bits hold 1 TiB of
 * 4 KiB pages, and leave numbers for 34 billion databases. SQL computes the ID, because a `number` ends at 33 million of them.
 */
export const pgnoBits = 28;

/** A named database in their list. */
export interface ListedDatabase {
  readonly name: string;
  /** Size of the SQLite file that it would be. */
  readonly bytes: number;
  readonly limits: DatabaseLimits;
}

/** A part of the list. Its texts are empty, or have passed `databaseNameFault`. */
export type ListRange =
  | { readonly name: string }
  | { readonly prefix: string; readonly after: string; readonly limit: number };

/** Returns the query on the first database for a part of the list, in the order of names. */
export function listQuery(range: ListRange): string {
  // Page size and page count are in the file header, which begins 4 bytes into the row of page 1.
  const all = `SELECT name, iif(json_valid(settings), settings, NULL),
    hex(substr(data, 21, 2)), hex(substr(data, 33, 4)) FROM sqlite_databases AS list
    LEFT JOIN sqlite_pages AS pages ON pages.id = (list.id << ${pgnoBits}) + 1`;
  if ("name" in range) return `${all} WHERE name = '${range.name}'`;
  const { prefix, after, limit } = range;
  // With two lower bounds, SQLite might search from the wrong one. No name has a character above "z".
  const start = after < prefix ? `>= '${prefix}'` : `> '${after}'`;
  return `${all} WHERE name ${start} AND name < '${prefix}~' ORDER BY name LIMIT ${limit}`;
}

/** Returns whether the query's error means an empty list: the first named database creates the tables. */
export const isListMissing = (error: string): boolean => error.startsWith("no such table: sqlite_");

/** Reads a row of that query. */
export function listedDatabase([name, settings, pageSize, pageCount]: readonly unknown[]): ListedDatabase {
  const [size = 0, count = 0] = [pageSize, pageCount].map((hex) => Number.parseInt(`0${hex}`, 16));
  const { identity: _, ...limits } = JSON.parse(String(settings)) ?? {};
  return { name: String(name), bytes: (size === 1 ? 65_536 : size) * count, limits };
}

/** Reads the database's identity from such a row. */
export const listedIdentity = ([, settings]: readonly unknown[]): DatabaseIdentity =>
  databaseIdentity(JSON.parse(String(settings))?.identity);

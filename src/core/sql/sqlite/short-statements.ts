import { Action } from "../bindings/mod.ts";
import { isBlankFrom, WordReader } from "../words/mod.ts";

// Decides which statements may run on a connection for short statements (`ConnectionOptions.isShort`). SQLite can only be interrupted
// between VM steps, and hardly at all while it prepares a statement. So anything that may be slow in between is rejected:
// - joins, because SQLite searches for the best join order;
// - views and common table expressions, because each use is expanded, and a few lines can expand to a million;
// - triggers, because they may contain any of these;
// - functions that may take more than linear time in their arguments, which are most.

/** Maximum length of the SQL. Shorter statements take at most a few ms to prepare, whatever indexes exist. */
const textBytesMax = 1024;
/** Length limit of strings, blobs and rows. */
export const shortValueBytesMax = 64 * 1024;
export const shortExpressionDepthMax = 100;
export const notShort = "it might take long";

const shortFunctions = new Set(
  (
    "abs avg coalesce count current_date current_time current_timestamp date datetime if ifnull iif julianday length " +
    "likelihood likely lower max min nullif octet_length random sign sum time total typeof unixepoch unlikely upper"
  ).split(" "),
);

export const isShortFunction = (name: string): boolean => shortFunctions.has(name.toLowerCase());

/** Lists the functions that a generated column can call. SQLite doesn't call the authorizer for those. */
export const scalarFunctions = "SELECT DISTINCT name FROM pragma_function_list WHERE type = 's'";

/** Virtual tables that exist without being created. */
const virtualTable = /^(?:json|pragma_)/i;

/**
 * Lists the name prefixes of shadow tables. Writes to those are left to connections that have the virtual table
 * modules, and so can guard them (`InnerTableGuard`).
 */
export const innerTablePrefixes = "SELECT lower(name) || '_' FROM sqlite_schema WHERE type = 'table' AND rootpage = 0";

/** Returns whether a short read may perform the action. `name` returns the table's or function's name. */
export function allowsShortRead(action: number, name: () => string): boolean {
  if (action === Action.select) return true;
  if (action === Action.read) return !virtualTable.test(name());
  return action === Action.call && isShortFunction(name());
}

/**
 * Returns whether a short write may perform the action. `database` returns the table's database. `innerPrefixes`: see
 * `innerTablePrefixes`.
 */
export function allowsShortWrite(
  action: number,
  name: () => string,
  database: () => string | null,
  innerPrefixes: readonly string[],
): boolean {
  switch (action) {
    case Action.insert:
    case Action.update:
    case Action.delete:
      return database() === "main" && !innerPrefixes.some((prefix) => name().toLowerCase().startsWith(prefix));
    default:
      return allowsShortRead(action, name);
  }
}

const writes = ["insert", "replace", "update", "delete"];
const afterTables = ["where", "group", "order", "limit"];
/** Words that mean a second table. */
const subqueries = ["select", "with", "from"];

/** Whether no second statement follows. */
const isLast = (sql: Uint8Array, words: WordReader): boolean => isBlankFrom(sql, Math.min(words.at + 1, sql.length));

/**
 * Whether the SQL from `from` on is a single INSERT, UPDATE or DELETE that reads no other table. May give false
 * negatives, but never false positives.
 */
export function isShortWrite(sql: Uint8Array, from: number): boolean {
  if (sql.length - from > textBytesMax) return false;
  const words = new WordReader(sql, from);
  const verb = words.takeOneOf(writes);
  if (verb === null) return false;
  if (verb === "delete") words.take("from");
  for (; !words.isAtEnd; words.skip()) if (words.takeOneOf(subqueries) !== null) return false;
  return isLast(sql, words);
}

/** Whether the SQL from `from` on is a single SELECT from at most one table. May give false negatives, never false positives. */
export function isShortRead(sql: Uint8Array, from: number): boolean {
  if (sql.length - from > textBytesMax) return false;
  const words = new WordReader(sql, from);
  if (!words.take("select")) return false;
  for (let place: "columns" | "tables" | "rest" = "columns"; !words.isAtEnd;) {
    if (place === "columns" && words.take("from")) place = "tables";
    else if (words.takeOneOf(subqueries) !== null || words.take("values")) return false;
    else if (place === "tables" && words.takeOneOf(afterTables) !== null) place = "rest";
    else if (place === "tables" && (words.takeSign(",") || words.takeSign("(") || words.take("join"))) return false;
    else words.skip();
  }
  return isLast(sql, words);
}

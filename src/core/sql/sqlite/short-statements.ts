import { Action } from "./codes.ts";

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

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
/** Quoted names and strings, starts of comments, parameters such as `$a(b)`, words, and other characters one by one. */
const tokens =
  /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--|\/\*|[:@$#][\w$:\u0080-\uffff]+\(?|[a-z_\u0080-\uffff][\w$\u0080-\uffff]*|\S/g;
const writes = new Set(["insert", "replace", "update", "delete"]);
const afterTables = new Set(["where", "group", "order", "limit"]);
/** Tokens that mean a second table, a second statement, or text that this scan can't interpret. */
const refused = new Set(["select", "values", "with", "from", "--", "/*", "'", '"', "`", "["]);

/** The text in a parameter's brackets belongs to its name, even a quote. */
const isOpenParameter = (token: string): boolean => token.length > 1 && token.endsWith("(");

function tokensOf(sql: Uint8Array, from: number): readonly string[] {
  if (sql.length - from > textBytesMax) return [];
  const text = decoder.decode(sql.subarray(from));
  // SQLite treats a byte order mark as white space, but only at the start of a token.
  return text.includes("\ufeff") ? [] : (text.toLowerCase().match(tokens) ?? []);
}

/**
 * Whether the SQL from `from` on is a single INSERT, UPDATE or DELETE that reads no other table. May give false
 * negatives, but never false positives.
 */
export function isShortWrite(sql: Uint8Array, from: number): boolean {
  const [verb = "", ...found] = tokensOf(sql, from);
  if (!writes.has(verb)) return false;
  const rest = verb === "delete" && found[0] === "from" ? found.slice(1) : found;
  const end = rest.indexOf(";");
  if (end >= 0 && end < rest.length - 1) return false;
  return !rest.some((token) => (token !== "values" && refused.has(token)) || isOpenParameter(token));
}

/** Whether the SQL from `from` on is a single SELECT from at most one table. May give false negatives, never false positives. */
export function isShortRead(sql: Uint8Array, from: number): boolean {
  const found = tokensOf(sql, from);
  if (found[0] !== "select") return false;
  let place: "columns" | "tables" | "rest" | "end" = "columns";
  for (const token of found.slice(1)) {
    if (place === "end") return false;
    if (token === ";") place = "end";
    else if (token === "from" && place === "columns") place = "tables";
    else if (refused.has(token) || isOpenParameter(token)) return false;
    else if (place === "tables" && afterTables.has(token)) place = "rest";
    else if (place === "tables" && (token === "," || token === "(" || token === "join")) return false;
  }
  return true;
}

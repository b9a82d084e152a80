import { Action } from "./codes.ts";
import type { Heap } from "./heap.ts";
import { pragmaRules } from "./pragma-rules.ts";

/** The authorizer's view of the connection that prepares the statement. */
export interface AuthorizerContext {
  /** True for the writer: all requests share it, and an object in `temp` would still be there for the next request. */
  readonly refusesTemporary: boolean;
  /** True while a VACUUM runs: VACUUM attaches a nameless database of its own. */
  readonly vacuuming: boolean;
  /** True for a named database, which may attach others. */
  readonly isNamed: boolean;
}

export type Decision =
  | { readonly type: "allowed" }
  | { readonly type: "refused"; readonly why: string }
  /** Allowed, but `resetState` must restore `pragma` afterwards. */
  | { readonly type: "sets"; readonly pragma: string; readonly argument: string }
  /** The PRAGMA must not set anything. `query` returns its answer instead; null means no rows. */
  | { readonly type: "answered"; readonly query: string | null };

const allowed: Decision = { type: "allowed" };
const refused = (why: string): Decision => ({ type: "refused", why });
const temporaryRefused = refused(
  "temporary objects are not supported: all writes share one connection, and it keeps nothing between requests",
);

const inFirstDatabase = "in the first database: only named databases can attach each other";
const namedDatabaseTables: ReadonlySet<string> = new Set(["sqlite_databases", "sqlite_pages", "sqlite_sweeps"]);
const underscoreAt = "sqlite".length;

/** Returns whether an action writes to the tables that hold the named databases. `table` points to a name. */
export function changesNamedDatabases(heap: Heap, action: number, table: number): boolean {
  if (action !== Action.insert && action !== Action.update && action !== Action.delete) return false;
  return heap.bytes[table + underscoreAt] === 0x5f && namedDatabaseTables.has(heap.string(table));
}

/** Returns true for actions that `authorizeAction` decides. All others, such as reading a column, are allowed. */
export function isRestricted(action: number): boolean {
  return action === Action.insert || action === Action.pragma || action === Action.attach || action === Action.detach;
}

/**
 * Decides whether SQL may perform an action. The meaning of `first` and `second` depends on the action
 * (sqlite.org/c3ref/set_authorizer.html). `database` is "main", "temp" or null.
 */
export function authorizeAction(
  context: AuthorizerContext,
  action: number,
  first: string | null,
  second: string | null,
  database: string | null,
): Decision {
  switch (action) {
    case Action.attach:
      if (context.vacuuming) {
        return first === null || first === ""
          ? allowed
          : refused("VACUUM INTO is not supported: SQL can't write files; a backup is what /db/backup gives");
      }
      if (!context.isNamed) return refused(`ATTACH is not supported ${inFirstDatabase}`);
      // SQLite gives a meaning of its own to other names, such as `:memory:`, `file:…` and the empty one.
      return /^[\w-]+$/.test(first ?? "")
        ? allowed
        : refused("ATTACH needs the name of a database in the statement's text, as in ATTACH 'acme' AS acme");
    case Action.detach:
      return context.isNamed ? allowed : refused(`DETACH is not supported ${inFirstDatabase}`);
    case Action.insert:
      // Creating any object in `temp` inserts a row into temp's schema table.
      return context.refusesTemporary && database === "temp" ? temporaryRefused : allowed;
    case Action.pragma:
      return authorizePragma((first ?? "").toLowerCase(), second);
    default:
      return allowed;
  }
}

function authorizePragma(name: string, argument: string | null): Decision {
  const rule = pragmaRules[name];
  switch (rule?.kind) {
    case "setting":
      return argument === null ? allowed : { type: "sets", pragma: name, argument };
    case "fixed":
      if (argument === null) return allowed;
      return { type: "answered", query: rule.returnsValue ? `PRAGMA ${name}` : null };
    case "constant":
      return { type: "answered", query: `SELECT '${rule.value}' AS ${name}` };
    case "reading":
      return argument === null ? allowed : refused(`PRAGMA ${name} can't be set: ${rule.why}`);
    case "refused":
      return refused(`PRAGMA ${name} is not supported: ${rule.why}`);
    default:
      return allowed;
  }
}

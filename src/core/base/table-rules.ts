/**
 * The tables and actions to which a token is limited. A table's own rule replaces that of `*`, and a table with neither allows nothing.
 * The rules travel between threads as one canonical string, which is also their identity in caches.
 */
import type { Brand } from "./brand.ts";
import { done, failed, type Outcome } from "./errors.ts";
import { foldCase } from "./names/mod.ts";
import { isJsonObject } from "./parse-json.ts";

export const tableActions = ["read", "insert", "update", "delete"] as const;
export type TableAction = (typeof tableActions)[number];

/** The JSON text of a valid field `tables`, with case-folded names and in a fixed order. */
export type TableRules = Brand<string, "TableRules">;

/** Rules in the form for lookups. */
export interface TableRights {
  /** By case-folded name, without `*`. */
  readonly named: ReadonlyMap<string, ReadonlySet<TableAction>>;
  /** The actions of `*`. */
  readonly others: ReadonlySet<TableAction>;
}

const rulesBytesMax = 2_048;
const internedMax = 1_024;
const interned = new Map<TableRules, TableRights>();

/** Validates the field `tables` of a token. */
export function parseTableRules(tables: unknown): Outcome<TableRules> {
  if (!isJsonObject(tables)) return failed('expected an object, such as {"readings":["insert"]}');
  const rules = new Map<string, readonly TableAction[]>();
  for (const [table, listed] of Object.entries(tables)) {
    if (table.length > rulesBytesMax || rules.size > rulesBytesMax) return tooLarge();
    const name = foldCase(table);
    const error = rules.has(name) ? "is listed twice, because names are case-insensitive" : nameError(name);
    const actions = error === null ? parseActions(listed) : failed(error);
    if (!actions.ok) return failed(`${JSON.stringify(table)} ${actions.error}`);
    rules.set(name, actions.value);
  }
  const text = JSON.stringify(Object.fromEntries([...rules].sort(([a], [b]) => (a < b ? -1 : 1))));
  return new TextEncoder().encode(text).length > rulesBytesMax ? tooLarge() : done(text as TableRules);
}

const tooLarge = (): Outcome<never> =>
  failed(`expected at most ${rulesBytesMax} bytes of JSON: use "*" for the most common rule`);

function nameError(name: string): string | null {
  if (!/^[^\p{Cc}\p{Cs}]+$/u.test(name)) return "is not a table's name: expected printable characters";
  if (name !== "*" && name.includes("*")) return 'looks like a pattern: expected a full name, or "*" alone';
  if (/^(?:main\.|["'`[ ])| $/.test(name))
    return "would match no table: expected the bare name, without quotes, spaces or main.";
  if (name.startsWith("sqlite_") || name === "dbstat") return "is an internal table, to which rules don't apply";
  // A JavaScript client that copies the rules would lose this one, and `*` would then cover its table.
  return name === "__proto__" ? "can't have a rule, because JavaScript reserves that key" : null;
}

function parseActions(listed: unknown): Outcome<readonly TableAction[]> {
  const expected = `expected a list with some of ${tableActions.join(", ")}`;
  if (!Array.isArray(listed) || listed.some((action) => typeof action !== "string"))
    return failed(`has no list of actions: ${expected}`);
  const unknown: string | undefined = listed.find((action) => !tableActions.includes(action));
  if (unknown !== undefined)
    return failed(`has the unknown action ${JSON.stringify(unknown.slice(0, 64))}: ${expected}`);
  const actions = tableActions.filter((action) => listed.includes(action));
  const searching = actions.find((action) => action === "update" || action === "delete");
  return searching === undefined || actions.includes("read")
    ? done(actions)
    : failed(`needs read as well, because ${searching} reads the rows that it changes`);
}

/** Parses each string once per thread. */
export function rightsOf(rules: TableRules): TableRights {
  const known = interned.get(rules);
  if (known !== undefined) return known;
  const entries = Object.entries<readonly TableAction[]>(JSON.parse(rules));
  const named = new Map(entries.map(([table, actions]) => [table, new Set(actions)]));
  const rights = { named, others: named.get("*") ?? new Set<TableAction>() };
  named.delete("*");
  if (interned.size >= internedMax) interned.clear();
  interned.set(rules, rights);
  return rights;
}

/** Returns what the rules allow on a table, named in any case. The caller must keep `*` from covering internal tables. */
export function actionsOn(rules: TableRules, table: string): ReadonlySet<TableAction> {
  const { named, others } = rightsOf(rules);
  return named.get(foldCase(table)) ?? others;
}

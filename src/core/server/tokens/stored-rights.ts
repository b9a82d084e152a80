/**
 * What a token may do, as the column `perms` stores it. All names of a token with rules for tables have a prefix, as in
 * `restricted:query,restricted:tables=…`, so that a reader that misses the rules grants nothing. A token for the default database has a
 * further name after its rules.
 */
import { type Identity, isPermission, permissionsOf, tokenPermissions } from "../../auth/mod.ts";
import {
  done,
  failed,
  type Outcome,
  parseJson,
  parseTableRules,
  protocolTexts,
  rightsOf,
  type TableRules,
} from "../../base/mod.ts";

const prefix = "restricted:";
const tablesPrefix = `${prefix}tables=`;
const defaultOnlySuffix = `,${prefix}default-database`;
const { defaultDatabase } = protocolTexts;
/** Any other permission would reach data without passing the rules. For `replicate`, they must hide nothing. */
const restrictable: readonly string[] = ["query", "execute", "ui", "replicate"];
const needsTables =
  'a token for the default database needs tables, such as {"*":["read"]}, because unrestricted SQL there can read the pages of all named databases';

/** The fields as the token's creator gave them. */
interface GivenRights {
  readonly perms: readonly string[];
  readonly tables?: unknown;
  readonly db?: typeof defaultDatabase;
}

/** Validates the fields `perms` and `tables` of a new token, and returns the column's text. `tables` is null without rules. */
export function encodeRights(perms: unknown, tables: unknown, isDefaultOnly = false): Outcome<string> {
  if (!Array.isArray(perms) || perms.length === 0 || !perms.every(isPermission))
    return failed(`perms must be a list with some of ${tokenPermissions.join(", ")}`);
  const names = [...new Set<string>(perms)];
  if (tables === null) return isDefaultOnly ? failed(needsTables) : done(names.join());
  const rules = parseTableRules(tables);
  const error = rules.ok ? mismatchOf(names, rules.value) : rules.error;
  if (error !== null) return failed(`tables: ${error}`);
  // The limit on the rules' size doesn't count repeated actions.
  const text = JSON.stringify(tables, (_, value) => (Array.isArray(value) ? [...new Set(value)] : value));
  // Percent-encoding keeps a table named `x,all,y` from becoming a permission.
  const column = [...names.map((name) => prefix + name), tablesPrefix + encodeURIComponent(text)].join();
  return done(isDefaultOnly ? column + defaultOnlySuffix : column);
}

/** Returns why these permissions and rules don't work together, or null. */
function mismatchOf(perms: readonly string[], rules: TableRules): string | null {
  const other = perms.find((name) => !restrictable.includes(name));
  if (other !== undefined) return `such a token can have only the perms ${restrictable.join(", ")}, but not ${other}`;
  const { named, others } = rightsOf(rules);
  const hidesTables = [others, ...named.values()].some((allowed) => !allowed.has("read"));
  if (hidesTables && perms.includes("replicate"))
    return 'replicate copies every table, so the rules need "*", and each of them needs read';
  const actions = [others, ...named.values()].flatMap((allowed) => [...allowed]);
  if (actions.length === 0) return 'the rules allow nothing: list an action, as in {"readings":["insert"]}';
  // Writes can use `read` without `query`, for their conditions.
  const write = actions.find((action) => action !== "read");
  const needed = write === undefined ? "query" : "execute";
  return perms.includes(needed) ? null : `the action ${write ?? "read"} needs ${needed} in perms`;
}

/** Reverses `encodeRights`. Text that it can't have written keeps its prefixes, and so grants nothing. */
export function decodeRights(column: string): GivenRights {
  if (column.endsWith(defaultOnlySuffix))
    return { ...decodeRights(column.slice(0, column.indexOf(defaultOnlySuffix))), db: defaultDatabase };
  const names = column.split(",");
  const last = names.at(-1) ?? "";
  if (!last.startsWith(tablesPrefix)) return { perms: names };
  try {
    const tables = parseJson(decodeURIComponent(last.slice(tablesPrefix.length)));
    if (!tables.ok) return { perms: names };
    return { perms: names.slice(0, -1).map((name) => name.slice(prefix.length)), tables: tables.value };
  } catch {
    // The percent-encoding is damaged.
    return { perms: names };
  }
}

/** Returns what a sealed row grants. Rules that this release doesn't understand grant nothing. */
export function grantOf(column: string): Pick<Identity, "permissions" | "tableRules" | "isDefaultOnly"> {
  const { perms, tables, db } = decodeRights(column);
  if (tables === undefined) return { permissions: permissionsOf(perms) };
  const rules = parseTableRules(tables);
  if (!rules.ok) return { permissions: permissionsOf([]) };
  return { permissions: permissionsOf(perms), tableRules: rules.value, isDefaultOnly: db === defaultDatabase };
}

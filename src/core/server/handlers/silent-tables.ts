/** A change stream for a table whose rows are never reported would look healthy and stay empty, so it is refused. */
import { foldCase, innerEndings } from "../../sql/words/mod.ts";

/** A row of `sqlite_schema`. Only virtual tables have their `sql`. */
export type SchemaObject = readonly [name: string, type: string, sql: string | null];

/** Lists views, indexes and virtual tables. Triggers are left out, because one may have the name of a table. */
export const silentTablesSql = `SELECT name, type, iif(type = 'table', sql, NULL) FROM sqlite_schema
  WHERE type IN ('view', 'index') OR (type = 'table' AND rootpage = 0)`;

/** SQLite reports changes of its statistics, but not those of its other tables. */
const isSystemTable = (name: string): boolean => /^sqlite_(?!stat[14]$)/.test(name);

/** Returns what the name stands for if its changes are never reported, or null. An unknown name may still become a table. */
function silentKindOf(name: string, objects: ReadonlyMap<string, SchemaObject>): string | null {
  if (isSystemTable(name)) return "a system table";
  const type = objects.get(name)?.[1];
  if (type !== undefined) return { view: "a view", index: "an index" }[type] ?? "a virtual table";
  const [, owner = "", ending = ""] = /^(.+)_(data|idx)$/s.exec(name) ?? [];
  const ownerSql = objects.get(owner)?.[2] ?? null;
  return ownerSql !== null && innerEndings(ownerSql)?.includes(ending) ? "the index of an FTS5 table" : null;
}

/** Returns why a stream of these tables is refused, or null. */
export function silentTableError(tables: readonly string[], schema: readonly SchemaObject[]): string | null {
  const objects = new Map(schema.map((object) => [foldCase(object[0]), object]));
  for (const name of tables) {
    const kind = silentKindOf(foldCase(name), objects);
    if (kind !== null)
      return `${name} is ${kind}, whose changes are never reported: follow the tables that its data comes from, or use a live query`;
  }
  return null;
}

import type { SqlStatement } from "../sqlite/mod.ts";

/**
 * Returns `make` with a cache of the values that `isKept` accepts. Reading names and types from SQLite takes as long as finding a row.
 * They change only when SQLite prepares the statement again. Nothing is kept of a first run, which is often the only one.
 */
export function cachedByColumns<T>(make: (statement: SqlStatement) => T, isKept?: (value: T) => boolean): typeof make {
  const known = new WeakMap<SqlStatement, { readonly preparations: number; readonly value: T }>();
  return (statement) => {
    const { preparations } = statement;
    const kept = known.get(statement);
    if (kept?.preparations === preparations) return kept.value;
    const value = make(statement);
    if (statement.isRepeated && (isKept?.(value) ?? true)) known.set(statement, { preparations, value });
    return value;
  };
}

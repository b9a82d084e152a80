/**
 * Lets the shell explain a statement without its arguments on rqlite and on 0.8.0, which insist on them. The parameters are bound, not
 * replaced with literals, because SQLite plans `ORDER BY 1`, `WHERE 0` and `id IS NULL` differently from the same SQL with a parameter.
 */
import { placeholderCount } from "./placeholders.ts";
import { statementRanges } from "./sql-text.ts";
import { firstWord } from "./tokens.ts";

/** A statement in the body of `/db/query` or `/db/request`: its SQL, alone or followed by arguments. */
type BodyStatement = string | readonly [sql: string, ...values: null[]];

/** Returns a single EXPLAIN statement with NULL for each of its parameters, and any other SQL unchanged. */
export function withExplainArguments(sql: string): BodyStatement {
  if (firstWord(sql) !== "explain" || statementRanges(sql).length > 1) return sql;
  const count = placeholderCount(new TextEncoder().encode(sql));
  return count === 0 ? sql : [sql, ...new Array<null>(count).fill(null)];
}

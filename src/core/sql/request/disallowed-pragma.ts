import { readStatement } from "../words/mod.ts";

/** Top-level error of a request with a disallowed PRAGMA. It is rqlite's, and programs compare all of it. */
export const disallowedPragma = "disallowed pragma";

/**
 * Returns whether the statement is a PRAGMA for which the whole request is refused. Stricter than rqlite here: also
 * recognises comments, quoted names, leading semicolons and `(1)` instead of `= 1`.
 */
export function isDisallowedPragma(sql: Uint8Array): boolean {
  // Fast path: every statement of a bulk request gets here, and most start with a letter other than P.
  const first = (sql[0] ?? 0) | 0x20;
  if (first >= 0x61 && first <= 0x7a && first !== 0x70) return false;
  const words = readStatement(sql);
  if (words.type !== "pragma") return false;
  return words.name.startsWith("wal_checkpoint") || (words.name === "query_only" && words.argument !== null);
}

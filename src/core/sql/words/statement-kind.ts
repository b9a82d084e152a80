import { WordReader } from "./word-reader.ts";

/**
 * Kind of a statement, by its first keyword: SQL's grammar decides by that word alone. SQLite's authorizer can't tell:
 * it is not called for VACUUM, and for DDL it reports the inserts into the schema table.
 */
export type StatementKind = "change" | "with" | "transaction" | "vacuum" | "attach" | "pragma" | "explain" | "other";

const changes = ["insert", "replace", "update", "delete"] as const;
const transactions = ["begin", "commit", "end", "rollback", "savepoint", "release"] as const;
const attachments = ["attach", "detach"] as const;
const ownKinds = ["with", "vacuum", "pragma", "explain"] as const;

/** Returns the kind of the first statement at or after `from`. */
export function statementKind(sql: Uint8Array, from: number): StatementKind {
  const words = new WordReader(sql, from);
  if (words.takeOneOf(changes) !== null) return "change";
  if (words.takeOneOf(transactions) !== null) return "transaction";
  return words.takeOneOf(attachments) === null ? (words.takeOneOf(ownKinds) ?? "other") : "attach";
}

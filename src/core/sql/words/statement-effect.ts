/**
 * Tells by keywords what would be lost if a statement did not run. SQLite can't be asked ahead of time, because a statement may need the
 * tables that an earlier one creates, and because some PRAGMAs take effect as soon as they are prepared.
 */
import { statementKind } from "./statement-kind.ts";
import { readStatement, statementEnd } from "./statement-words.ts";
import { WordReader } from "./word-reader.ts";

/** `connection`: begins or ends a transaction or a savepoint, attaches or detaches a database, or creates a temporary object. */
export type StatementEffect = "none" | "connection" | "write";

const maintenanceVerbs = ["analyze", "reindex", "vacuum"];
const maintenancePragmas = ["incremental_vacuum", "optimize"];
/** These PRAGMAs store their argument in the database's header. */
const headerPragmas = ["application_id", "auto_vacuum", "user_version"];

/** Returns the effect of the first statement at or after `from`. */
export function statementEffect(sql: Uint8Array, from: number): StatementEffect {
  const words = readStatement(sql, from);
  if (words.type === "write") return "write";
  if (words.type === "temporary") return "connection";
  if (words.type === "pragma") {
    const setsHeader = words.argument !== null && headerPragmas.includes(words.name);
    return setsHeader || maintenancePragmas.includes(words.name) ? "write" : "none";
  }
  if (new WordReader(sql, from).takeOneOf(maintenanceVerbs) !== null) return "write";
  const kind = statementKind(sql, from);
  return kind === "transaction" || kind === "attach" ? "connection" : "none";
}

/** Whether the statement at `from` only tunes the planner, rebuilds indexes or the file, or creates a temporary object, so that skipping it loses no stored data. */
export function storesNoData(sql: Uint8Array, from: number): boolean {
  const words = readStatement(sql, from);
  if (words.type === "pragma") return maintenancePragmas.includes(words.name);
  return words.type === "temporary" || new WordReader(sql, from).takeOneOf(maintenanceVerbs) !== null;
}

/** Returns the strongest effect among all statements of `sql`. */
export function scriptEffect(sql: Uint8Array): StatementEffect {
  let strongest: StatementEffect = "none";
  for (let from = 0; from < sql.length; from = statementEnd(sql, from)) {
    const effect = statementEffect(sql, from);
    if (effect === "write") return effect;
    if (effect === "connection") strongest = effect;
  }
  return strongest;
}

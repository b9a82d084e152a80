/** Splits a step of a migration into the statements that run in its transaction. */
import {
  beginsWith,
  type Change,
  changesOf,
  isOn,
  readStatement,
  replaceTokens,
  statementRanges,
  tokenAt,
} from "../../sql/words/mod.ts";
import { failure } from "../calls/mod.ts";

export interface StepStatement {
  readonly sql: string;
  /** The line of its first token, counted from 1. */
  readonly line: number;
  /** Whether the step's last `PRAGMA foreign_keys` before this statement says ON. */
  readonly wantsForeignKeys: boolean;
  /** The same for `PRAGMA defer_foreign_keys`, which suspends RESTRICT. */
  readonly defersForeignKeys: boolean;
  readonly changes: readonly Change[];
}

export interface ParsedStep {
  readonly statements: readonly StepStatement[];
}

interface Boundary {
  readonly type: "begin" | "commit";
  readonly line: number;
}

/** Drizzle, goose and sql-migrate end a statement with these comments, with or without a semicolon. */
const statementEnd = /--> statement-breakpoint|-- *\+(?:goose|migrate) +[Ss]tatement[Ee]nd\b.*/g;
/** The runner switches and checks foreign keys itself, so these PRAGMAs are not sent. */
const foreignKeyPragmas = ["foreign_keys", "defer_foreign_keys", "foreign_key_check"];
const isVacuum = beginsWith("vacuum");
const encoder = new TextEncoder();

const refusal = (line: number, message: string): Error =>
  Object.assign(failure("ARGS_INVALID", message), { stepLine: line });

/** Replaces the comments that end a statement with semicolons. */
export function withSemicolons(sql: string): string {
  if (sql.search(statementEnd) < 0) return sql;
  return replaceTokens(sql, ({ text }) => (text.search(statementEnd) === 0 ? text.replace(statementEnd, ";") : text));
}

function* eachStatement(text: string): Generator<{ sql: string; line: number }> {
  let line = 1;
  let counted = 0;
  for (const [from, end] of statementRanges(text)) {
    const start = tokenAt(text, from)?.start ?? from;
    line += text.slice(counted, start).split("\n").length - 1;
    counted = start;
    yield { sql: text.slice(start, end).trim(), line };
  }
}

/**
 * Requires BEGIN and COMMIT to alternate and to come in pairs. COMMIT may be first, because files for sqlx leave the
 * tool's transaction to set a PRAGMA, and begin another at their end.
 */
function requirePairs(boundaries: readonly Boundary[]): void {
  const repeated = boundaries.find(({ type }, at) => type === boundaries[at - 1]?.type);
  if (repeated?.type === "begin")
    throw refusal(repeated.line, "BEGIN is inside another transaction: remove it, or add a COMMIT");
  const unpaired = repeated ?? (boundaries.length % 2 === 1 ? boundaries.at(-1) : undefined);
  if (unpaired?.type === "begin") throw refusal(unpaired.line, "BEGIN has no COMMIT: add one if the step is complete");
  if (unpaired?.type === "commit")
    throw refusal(unpaired.line, "COMMIT has no BEGIN: remove it, because each step runs in a transaction");
}

/** Merges a step's own transactions into one. Throws `ARGS_INVALID` with a `stepLine` if the step can't run that way. */
export function parseStep(text: string): ParsedStep {
  const statements: StepStatement[] = [];
  const boundaries: Boundary[] = [];
  const settings = { wantsForeignKeys: false, defersForeignKeys: false };
  for (const { sql, line } of eachStatement(withSemicolons(text))) {
    const words = readStatement(encoder.encode(sql));
    if (isVacuum(sql)) throw refusal(line, "VACUUM can't run in a step's transaction: run it after the migration");
    if (words.type === "rollback")
      throw refusal(line, "ROLLBACK would undo the whole step: remove it, or use SAVEPOINT and ROLLBACK TO");
    if (words.type === "begin" || words.type === "commit") boundaries.push({ type: words.type, line });
    else if (words.type !== "pragma" || !foreignKeyPragmas.includes(words.name))
      statements.push({ sql, line, ...settings, changes: changesOf(sql) });
    else if (words.name !== "foreign_key_check" && words.argument !== null)
      settings[words.name === "foreign_keys" ? "wantsForeignKeys" : "defersForeignKeys"] = isOn(words.argument);
  }
  requirePairs(boundaries);
  return { statements };
}

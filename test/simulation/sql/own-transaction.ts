/** The rule for a transaction that a request on rqlite's routes begins with its own SQL: after an error, nothing of it commits. */
import { type Expected, hasFailed } from "./answer.ts";
import type { PlainConnection } from "./plain-sqlite.ts";

const rolledBack = "an earlier error has rolled the transaction back";

/** `failed`: only a ROLLBACK or a ROLLBACK TO runs. `lost`: nothing does, until the transaction's end. */
type State = "sound" | "failed" | "lost";

/** Returns the state after a statement has failed inside a transaction. */
function stateAfter({ sql, error = "" }: Expected, isOpen: boolean): State {
  // Only the RELEASE of the outermost savepoint checks foreign keys.
  if (/^(?:COMMIT|ROLLBACK)$/.test(sql) || (sql.startsWith("RELEASE") && error.includes("FOREIGN KEY"))) return "sound";
  return isOpen && !/^(?:BEGIN|SAVEPOINT|RELEASE|ROLLBACK)/.test(sql) ? "failed" : "lost";
}

/** `/db/request` may run a request without writes as a query, which goes on after an error in its transaction. */
export const mayGoOn = (answers: readonly Expected[]): boolean =>
  answers.some(({ error }) => error === rolledBack) &&
  answers.every(({ sql }) =>
    /^(?:SELECT|EXPLAIN|PRAGMA(?! user_version =)|BEGIN|COMMIT|SAVEPOINT|RELEASE|ROLLBACK|REINDEX)/.test(sql),
  );

/**
 * Runs the statements of a request, and then a ROLLBACK if they have left a transaction open. A RELEASE after an error is left out,
 * because plain SQLite can't tell whether it would have ended the transaction.
 */
export function runAsRequest(plain: PlainConnection, sqls: readonly string[]): Expected[] {
  const answers: Expected[] = [];
  let state: State = "sound";
  const run = (sql: string): void => {
    const isInside = plain.inTransaction || state !== "sound";
    const isAdmitted = state === "sound" || (state === "failed" && sql.startsWith("ROLLBACK"));
    const answer = isAdmitted ? plain.run(sql) : { sql, error: rolledBack };
    answers.push(answer);
    state = isInside && hasFailed(answer) ? stateAfter(answer, plain.inTransaction) : "sound";
    if (hasFailed(answer) && state !== "failed" && plain.inTransaction) plain.run("ROLLBACK");
  };
  for (const sql of sqls) if (state === "sound" || !sql.startsWith("RELEASE")) run(sql);
  if (plain.inTransaction || state !== "sound") run("ROLLBACK");
  return answers;
}

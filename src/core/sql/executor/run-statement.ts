import { type HranaError, ignoredRows, type ResultSink, type StatementError } from "../results/mod.ts";
import type { SqlStatement } from "../sqlite/mod.ts";
import type { Scope } from "./scope.ts";

/** Reason for a pause: much output is ready, or a session needs something (`SessionStep`). */
export type Pause = "output" | "lock" | "commit" | "snapshot";

/** Work that can pause. It continues with null, or with the reason why a session's need was not met. */
export type Steps<T> = Generator<Pause, T, HranaError | null>;

/**
 * Runs a statement that has its values, gives its rows to the sink, and releases it. Returns its error, or null. `sql` begins
 * with the statement's text. Every statement of a client runs here.
 */
export function* runStatement(
  scope: Scope,
  statement: SqlStatement,
  sql: Uint8Array,
  sink: ResultSink,
): Steps<StatementError | null> {
  let end: StatementError | "more" | null;
  try {
    end = (scope.needsLock(statement, sql) ? yield "lock" : null) ?? scope.admit(statement, sql);
    end ??= stepRows(scope, statement, sink, true);
    while (end === "more") {
      yield "output";
      end = stepRows(scope, statement, sink, false);
    }
  } finally {
    statement.release();
  }
  scope.ended();
  return end ?? (scope.needsCommit() ? yield "commit" : null);
}

/** Steps a statement to its end, or until its rows have filled a chunk. In the generator this loop would take 6 % longer. */
function stepRows(
  scope: Scope,
  statement: SqlStatement,
  sink: ResultSink,
  isNew: boolean,
): StatementError | "more" | null {
  let step = statement.step();
  if (isNew && typeof step !== "object") sink.begin(statement, step === "row");
  for (; step === "row"; step = statement.step()) {
    const answer = sink.row(statement);
    if (answer === null && scope.hasChunk && sink !== ignoredRows && sink.holdsOutput !== true) return "more";
    if (answer !== null && answer !== "enough") return answer;
    // A write runs to its end, which may still fail. `PRAGMA incremental_vacuum` frees one page with each step.
    if (answer === "enough" && statement.readonly) break;
  }
  if (typeof step === "object") return step;
  sink.end(statement);
  return null;
}

/** Releases a statement that does not run, and returns the reason. */
export function refuse(statement: SqlStatement, error: StatementError): StatementError {
  statement.release();
  return error;
}

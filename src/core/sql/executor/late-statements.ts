/** The rules for statements that come after a time limit, or after the loss of their transaction. */
import type { StatementWords } from "../words/mod.ts";

export type Passage =
  | "runs"
  /** It runs, and its transaction takes the place of the lost one. */
  | "begins again"
  | "fails"
  /** It fails, and leaves the client outside of any transaction. */
  | "fails and ends";

/** A time limit doesn't keep a transaction from beginning, because its statements in later requests would otherwise commit one by one. */
export function passageOf(statement: StatementWords["type"], isLost: boolean): Passage {
  switch (statement) {
    case "nothing":
    case "rollback":
      return "runs";
    case "begin":
      return isLost ? "begins again" : "runs";
    case "savepoint":
      return isLost ? "fails" : "runs";
    case "commit":
      return "fails and ends";
    case "release":
    case "read":
    case "write":
    case "temporary":
    case "pragma":
    case "other":
      return "fails";
  }
}

/** Whether a transaction that SQLite has left open can go on after a transient error of this statement. */
export function outlives(statement: StatementWords["type"], isTimeout: boolean): boolean {
  // SQLite rolls back after an interrupted write, but not after an interrupted read.
  if (isTimeout) return statement === "read";
  // After a shortage, SQLite has undone just the statement. A client doesn't expect that of a COMMIT or a ROLLBACK.
  return statement !== "commit" && statement !== "rollback";
}

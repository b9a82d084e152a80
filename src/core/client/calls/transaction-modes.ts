import { beginSql } from "../../sql/request/mod.ts";
import type { TransactionMode } from "./database.ts";
import { failure } from "./failure.ts";

/** See `beginSql` for `yielding`. */
export type AttemptMode = TransactionMode | "yielding";

const modes = Object.keys(beginSql).filter((mode) => mode !== "yielding");

/** After this many conflicts a parallel transaction takes the write lock, so that it can't starve. */
const conflictsMax = 3;
/** With the lock, only a failover makes it run again. */
const runsMax = 20;

/** Validates a mode that the application has given, and applies the default. */
export function checkedMode(mode: TransactionMode = "immediate"): TransactionMode {
  if (modes.includes(mode)) return mode;
  const found = typeof mode === "string" ? `"${mode}"` : `a value of type ${typeof mode}`;
  throw failure("ARGS_INVALID", `expected one of the modes ${modes.join(", ")}, found ${found}`);
}

/** One run of a transaction's function. */
export interface TransactionAttempt {
  readonly mode: AttemptMode;
  /** Set by the transaction after a conflict or a failover, because ORMs and applications wrap or replace its errors. */
  hasConflict?: true;
}

/** Calls `run` once, or in the mode `parallel` until it ends without a conflict. */
export async function retryConflicts<T>(
  mode: AttemptMode,
  run: (attempt: TransactionAttempt) => Promise<T>,
): Promise<T> {
  for (let conflicts = 0; ; conflicts++) {
    const attempt: TransactionAttempt = { mode: conflicts < conflictsMax ? mode : "immediate" };
    try {
      return await run(attempt);
    } catch (error) {
      if (mode !== "parallel" || !attempt.hasConflict || conflicts + 1 === runsMax) throw error;
    }
  }
}

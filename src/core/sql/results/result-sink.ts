import type { SqlStatement } from "../sqlite/mod.ts";
import type { StatementError } from "./fault.ts";

/** Receives one statement's result. After an error it gets no further calls for that statement. */
export interface ResultSink {
  /** Called after the first step, when SQLite knows the columns. */
  begin(statement: SqlStatement, hasRow: boolean): void;
  /** Takes the current row. Returns "enough" if it needs no more rows, or the reason why it can't take this one. */
  row(statement: SqlStatement): StatementError | "enough" | null;
  end(statement: SqlStatement): void;
  /** True while the sink may still change what it has written, so that no chunk may be sent. */
  readonly holdsOutput?: boolean;
}

const nothing = (): null => null;

/** The sink of a statement that runs to its end without a result. */
export const ignoredRows: ResultSink = { begin: nothing, row: nothing, end: nothing };

/** Like `ignoredRows`, but a read stops at its first row. */
export const firstStepOnly: ResultSink = { ...ignoredRows, row: () => "enough" };

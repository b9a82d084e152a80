import { protocolTexts } from "../../base/mod.ts";
import type { SqlError } from "../sqlite/mod.ts";
import type { Failure } from "./failure.ts";
import { isConstraint, isInterrupt, isSqlError, type StatementError } from "./fault.ts";

/** The error of a transaction that conflicts with a concurrent write. */
export const changedError: Failure = {
  code: "SQLITE_BUSY",
  message: "SQLite error: database is locked: what this transaction has read was changed",
  extendedCode: "SQLITE_BUSY_SNAPSHOT",
};

/** Names of SQLite's primary result codes (sqlite.org/rescode.html). */
const names: Readonly<Record<number, string>> = {
  2: "INTERNAL",
  3: "PERM",
  4: "ABORT",
  5: "BUSY",
  6: "LOCKED",
  7: "NOMEM",
  8: "READONLY",
  9: "INTERRUPT",
  10: "IOERR",
  11: "CORRUPT",
  13: "FULL",
  14: "CANTOPEN",
  17: "SCHEMA",
  18: "TOOBIG",
  19: "CONSTRAINT",
  20: "MISMATCH",
  21: "MISUSE",
  23: "AUTH",
  25: "RANGE",
  26: "NOTADB",
};

/** Names of SQLITE_CONSTRAINT's extended codes, by their second byte. */
const constraints: Readonly<Record<number, string>> = {
  1: "CHECK",
  2: "COMMITHOOK",
  3: "FOREIGNKEY",
  4: "FUNCTION",
  5: "NOTNULL",
  6: "PRIMARYKEY",
  7: "TRIGGER",
  8: "UNIQUE",
  9: "VTAB",
  10: "ROWID",
  11: "PINNED",
  12: "DATATYPE",
};

const generalCode = 1;

/** Converts a SQLite error to Hrana's format. Keeps its message, because applications match on it. */
export function hranaSqlError({ code, message, offset }: SqlError): Failure {
  const primary = code & 0xff;
  if (primary === generalCode && offset !== undefined)
    return { message: `SQL input error: ${message} (at offset ${offset})`, code: "SQL_INPUT_ERROR" };
  const error = { message: `SQLite error: ${message}`, code: `SQLITE_${names[primary] ?? "UNKNOWN"}` };
  const constraint = isConstraint(code) ? constraints[code >> 8] : undefined;
  return constraint === undefined ? error : { ...error, extendedCode: `SQLITE_CONSTRAINT_${constraint}` };
}

/** `SQLITE_BUSY_SNAPSHOT` */
const staleSnapshotCode = 5 | (2 << 8);

/** Returns SQLite's extended result code for an error, also if quolite has raised it under that code's name. Null if it has none. */
export function resultCodeOf(error: StatementError): number | null {
  if (isSqlError(error)) return error.code;
  if (error.extendedCode === changedError.extendedCode) return staleSnapshotCode;
  const named = Object.entries(names).find(([, name]) => error.code === `SQLITE_${name}`);
  return named === undefined ? null : Number(named[0]);
}

/** Returns the error of a transaction that a limit or a shortage has rolled back. */
export function rolledBackBy(cause: SqlError): Failure {
  if (!isInterrupt(cause)) return { ...hranaSqlError(cause), message: protocolTexts.rolledBack + cause.message };
  return { code: "TRANSACTION_TIMEOUT", message: `${protocolTexts.rolledBack}a statement was interrupted` };
}

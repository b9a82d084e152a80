import { plainMessage } from "../../base/mod.ts";
import type { SqlError } from "../sqlite/mod.ts";
import type { StatementOptions } from "./options.ts";

/** An error as libSQL's clients receive it. */
export interface HranaError {
  readonly message: string;
  /** Applications compare it. */
  readonly code: string;
  readonly extendedCode?: string | undefined;
}

/** Reason for which a statement has failed: an error of SQLite, or of quolite itself. */
export type StatementError = SqlError | HranaError;

const readonlyCode = 8;
const interruptCode = 9;
const constraintCode = 19;

export const isSqlError = (error: StatementError): error is SqlError => typeof error.code === "number";

/** Returns whether SQLite's result code says that a constraint was broken. */
export const isConstraint = (code: number): boolean => (code & 0xff) === constraintCode;

/** The error of a statement that its request's limit has stopped. */
export const interrupted: SqlError = { code: interruptCode, message: "interrupted" };

export const isInterrupt = (error: StatementError): boolean =>
  isSqlError(error) && (error.code & 0xff) === interruptCode;

/** Adds the name of the limit to the message of a timeout in a named database. */
export const namingLimit = (message: string, { database, dbTimeoutMs }: StatementOptions): string =>
  database === undefined
    ? message
    : `${message}: ${dbTimeoutMs > 0 ? "the request's time or " : ""}the database's timeout_ms has passed`;

/** Returns an error of rqlite's API, which has no codes. */
export const statementFault = (message: string): HranaError => ({ code: "FAILED", message });

/** rqlite's error for every write in a query. */
export const changeByQuery = statementFault("attempt to change database via query operation");

/** Returns the message that rqlite has for an error. Most are SQLite's own. */
export function faultMessage(error: StatementError): string {
  if (!isSqlError(error)) return plainMessage(error);
  if ((error.code & 0xff) === readonlyCode) return changeByQuery.message;
  // rqlite's build has this function, but disabled. This build doesn't have it.
  return error.message === "no such function: load_extension" ? "not authorized" : error.message;
}

import { plainMessage } from "../../base/mod.ts";
import { isTransientCode, type SqlError } from "../sqlite/mod.ts";
import type { Failure } from "./failure.ts";
import type { StatementOptions } from "./options.ts";

/** Why a statement failed: an error from SQLite, or from quolite itself. */
export type StatementError = SqlError | Failure;

const readonlyCode = 8;
const interruptCode = 9;
const constraintCode = 19;

export const isSqlError = (error: StatementError): error is SqlError => typeof error.code === "number";

/** Whether a SQLite result code is a constraint violation. */
export const isConstraint = (code: number): boolean => (code & 0xff) === constraintCode;

/** The error of a statement that was interrupted by its request's timeout or cancellation. */
export const interrupted: SqlError = { code: interruptCode, message: "interrupted" };

export const isInterrupt = (error: StatementError): boolean =>
  isSqlError(error) && (error.code & 0xff) === interruptCode;

/** See `isTransientCode`. */
export const isTransient = (error: StatementError): boolean => isSqlError(error) && isTransientCode(error.code);

/** Adds the name of the limit to the message of a timeout, unless it can only be the request's own. */
export function namingLimit(message: string, options: StatementOptions): string {
  const { database } = options.target;
  const { dbTimeoutMs, defaultTimeoutMs } = options.limits;
  const limits = defaultTimeoutMs === undefined ? [] : ["the node's -db-timeout"];
  if (database !== undefined && dbTimeoutMs > 0) limits.push("the request's time");
  if (database !== undefined) limits.push("the database's timeout_ms");
  return limits.length === 0 ? message : `${message}: ${limits.join(" or ")} has passed`;
}

/** The error of every write in a query. */
export const changeByQuery: SqlError = { code: readonlyCode, message: "attempt to write a readonly database" };

/** Returns the message that rqlite has for an error in `error_v2`. Most are SQLite's own. */
export function structuredMessageOf(error: StatementError): string {
  if (!isSqlError(error)) return plainMessage(error);
  // rqlite's build has this function, but disabled. This build doesn't have it.
  return error.message === "no such function: load_extension" ? "not authorized" : error.message;
}

/** Returns the message that rqlite has for an error in `error`. */
export const errorMessageOf = (error: StatementError): string =>
  isSqlError(error) && (error.code & 0xff) === readonlyCode
    ? "attempt to change database via query operation"
    : structuredMessageOf(error);

/** `SQLITE_CONSTRAINT_DATATYPE`, from a STRICT table. */
const wrongTypeCode = constraintCode | (12 << 8);

/**
 * Whether a write that fails with this error inside a transaction may keep rows that autocommit would have rolled back. SQLite only keeps
 * a statement journal if it foresees an error, as for constraints and function calls, but not for types or virtual tables.
 */
export function mayLeaveRows(error: StatementError): boolean {
  if (!isSqlError(error) || isTransient(error)) return false;
  if (error.hasNotBegun === true || (error.code & 0xff) === readonlyCode) return false;
  return !isConstraint(error.code) || error.code === wrongTypeCode;
}

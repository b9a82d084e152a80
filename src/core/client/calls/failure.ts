import { isError } from "../../base/mod.ts";
import { failure, ownErrors } from "../protocol/mod.ts";
import type { DatabaseError } from "./database.ts";

export { failure, type HranaFailure, ownError, refusalCode, staleFailure, statementFailure } from "../protocol/mod.ts";

export const hasCode = (error: unknown, code: string): boolean =>
  isError(error) && "code" in error && error.code === code;

export const closedFailure = (): DatabaseError => failure("CLOSED", "the database is closed");

/**
 * Replaces the stack of one of our errors with that of the application's call to `method`, which must still be running.
 * For an uncaught error, runtimes print the source line at the top of the stack, which in our bundle is minified.
 */
export function fromCall(method: (...parameters: never[]) => unknown, error: unknown): unknown {
  if (!(isError(error) && ownErrors.has(error))) return error;
  const { stack } = error;
  // Some browsers lack this function.
  Error.captureStackTrace?.(error, method);
  // Node and Deno put frames of their event loop in front of the awaiting functions.
  const fromProgram =
    error.stack?.replace(/(?:\n {4}at (?!async ).* \((?:node|ext):.*)+(?=\n {4}at async |$)/, "") ?? "";
  // If the application doesn't await the call, it appears in no stack, so keep the original one.
  if (stack !== undefined) error.stack = fromProgram.includes("\n    at ") ? fromProgram : stack;
  return error;
}

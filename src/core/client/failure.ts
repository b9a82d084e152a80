import { isError, plainMessage, protocolTexts } from "../base/mod.ts";
import type { DatabaseError } from "./database.ts";
import { isUndecided } from "./protocol/mod.ts";

/** An error in Hrana, the protocol of libSQL's clients. */
export interface HranaFailure {
  readonly message: string;
  readonly code: string;
  readonly extended_code?: string | undefined;
}

/** Errors created by this library, as opposed to the application's own, such as the reason of its signal. */
const own = new WeakSet<Error>();

/** Marks an error as created by this library, so that `fromCall` may replace its stack. */
export function ownError<E extends Error>(error: E): E {
  own.add(error);
  return error;
}

export const failure = (code: string, message: string, extendedCode?: string): DatabaseError =>
  ownError(Object.assign(new Error(message), extendedCode === undefined ? { code } : { code, extendedCode }));

/** How `Lease.guard` fails. */
const failedGuard = "NOT NULL constraint failed: quolite_leases.ttl_ms";

/** Returns the error of a statement, or of a request that has failed as a whole. */
export const statementFailure = ({ message, code, extended_code }: HranaFailure): DatabaseError =>
  message.endsWith(failedGuard)
    ? failure("LEASE_LOST", "the lease of this guard has ended")
    : failure(code, plainMessage({ message }), extended_code);

/** Returns the error code for a plain-text error response. */
export function refusalCode(status: number, message: string): string {
  if (status === 404 && message.startsWith(protocolTexts.noSuchDatabase)) return "NO_SUCH_DATABASE";
  if (isUndecided(status, message)) return "OUTCOME_UNKNOWN";
  return status === 503 ? "UNAVAILABLE" : "FAILED";
}

export const hasCode = (error: unknown, code: string): boolean =>
  isError(error) && "code" in error && error.code === code;

export const staleFailure = (): DatabaseError =>
  failure("STALE_READ", "stale read: the node has not heard from a leader within freshness");

export const closedFailure = (): DatabaseError => failure("CLOSED", "the database is closed");

/**
 * Replaces the stack of one of our errors with that of the application's call to `method`, which must still be running.
 * For an uncaught error, runtimes print the source line at the top of the stack, which in our bundle is minified.
 */
export function fromCall(method: (...parameters: never[]) => unknown, error: unknown): unknown {
  if (!(isError(error) && own.has(error))) return error;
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

import { plainMessage } from "../base/mod.ts";
import type { DatabaseError } from "./database.ts";

/** An error in the JSON of libSQL's clients. */
export interface HranaFailure {
  readonly message: string;
  readonly code: string;
  readonly extended_code?: string | undefined;
}

/** Errors of the library. Others belong to the program, such as the reason of its signal. */
const own = new WeakSet<Error>();

/** Marks an error as one of the library, for `fromCall`. */
export function ownError<E extends Error>(error: E): E {
  own.add(error);
  return error;
}

/** Returns the error with which a promise of the library rejects. */
export const failure = (code: string, message: string, extendedCode?: string): DatabaseError =>
  ownError(Object.assign(new Error(message), extendedCode === undefined ? { code } : { code, extendedCode }));

/** Returns the error of a statement, or of a request that has failed as a whole. */
export const statementFailure = ({ message, code, extended_code }: HranaFailure): DatabaseError =>
  failure(code, plainMessage({ message }), extended_code);

/** Returns the code for a node's refusal in plain text. */
export function refusalCode(status: number, message: string): string {
  if (status === 404 && message.startsWith("no such database")) return "NO_SUCH_DATABASE";
  return status === 503 ? "UNAVAILABLE" : "FAILED";
}

/** Returns whether an error has this code. */
export const hasCode = (error: unknown, code: string): boolean =>
  error instanceof Error && "code" in error && error.code === code;

/** Returns the error of calls after `close`. */
export const closedFailure = (): DatabaseError => failure("CLOSED", "the database is closed");

/**
 * Gives an error of the library the stack of the program's call of `method`, which must still be running. For an uncaught error,
 * runtimes print the line where its stack begins. In the package that would be a line without spaces.
 */
export function fromCall(method: (...parameters: never[]) => unknown, error: unknown): unknown {
  if (!(error instanceof Error && own.has(error))) return error;
  const { stack } = error;
  // Some browsers lack this function.
  Error.captureStackTrace?.(error, method);
  // Node's event loop comes first if the answer is from a socket.
  const fromProgram = error.stack?.replace(/\n {4}at process\.processTicksAndRejections .*/, "") ?? "";
  // Without an `await`, the program is in no stack.
  if (stack !== undefined) error.stack = fromProgram.includes("\n    at ") ? fromProgram : stack;
  return error;
}

/** Errors: assertions, results that can fail, and the messages of thrown values. */

/** A broken invariant. The process must stop instead of continuing with wrong data, so nothing catches this to continue. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** Stops the node if `condition` is false, in production too. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(`assertion failed: ${message}`);
}

/** Ends an exhaustive switch. A new case does not compile until it is handled. */
export function unreachable(value: never): never {
  throw new AssertionError(`assertion failed: unreachable case ${JSON.stringify(value)}`);
}

/** Returns a value that is known to exist. `message` says why it must. */
export function present<T>(value: T | undefined | null, message: string): T {
  if (value === undefined || value === null) throw new AssertionError(`assertion failed: ${message}`);
  return value;
}

/** A fault in what the user has configured, found late. The message says all, so logs omit the stack. */
export class ConfigurationError extends Error {
  override readonly name = "ConfigurationError";
}

/** The result of an operation that may fail as expected. Thrown errors are for broken invariants and for runtimes. */
export type Outcome<T, E = string> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: E };

export const done = <T>(value: T): { readonly ok: true; readonly value: T } => ({ ok: true, value });
export const failed = <E>(error: E): { readonly ok: false; readonly error: E } => ({ ok: false, error });

/**
 * Returns whether a value is an error. `instanceof` does not know those of Node's own modules if the program runs in a `vm` context,
 * as with Jest.
 */
export const isError = (value: unknown): value is Error =>
  value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";

/** Returns an error's message, or the text of another value. */
export const messageOf = (error: unknown): string => (isError(error) ? error.message : String(error));

/** Returns the code of a system or library error. Empty if there is none. */
export const codeOf = (error: unknown): string =>
  isError(error) && "code" in error && typeof error.code === "string" ? error.code : "";

/** Converts an error message for libSQL's clients to the form for rqlite's: SQLite's own words. */
export const plainMessage = ({ message }: { readonly message: string }): string =>
  message.replace(/^SQLite error: |^SQL input error: (.*) \(at offset \d+\)$/s, "$1");

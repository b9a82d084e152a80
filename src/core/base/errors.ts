/** Errors: assertions, results that can fail, and the messages of thrown values. */
import { isError } from "./realms.ts";

/** A broken invariant. Never catch it to carry on, because the process must stop rather than work with wrong data. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
}

/** On the path of every request, pass a function if the text contains values, because machine code would build it for each call. */
type AssertionMessage = string | (() => string);

const violation = (message: AssertionMessage): AssertionError =>
  new AssertionError(`assertion failed: ${typeof message === "string" ? message : message()}`);

/** Stops the node if `condition` is false, in production too. */
export function assert(condition: boolean, message: AssertionMessage): asserts condition {
  if (!condition) throw violation(message);
}

/** Ends an exhaustive switch. A new case does not compile until it is handled. */
export function unreachable(value: never): never {
  throw new AssertionError(`assertion failed: unreachable case ${JSON.stringify(value)}`);
}

/** Returns a value that is known to exist. `message` says why it must. */
export function present<T>(value: T | undefined | null, message: AssertionMessage): T {
  if (value === undefined || value === null) throw violation(message);
  return value;
}

/** A configuration error that is detected late. The message is self-explanatory, so logs omit the stack. */
export class ConfigurationError extends Error {
  override readonly name = "ConfigurationError";
}

/** The result of an operation whose failure is expected. Exceptions are reserved for broken invariants and runtime errors. */
export type Outcome<T, E = string> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: E };

export const done = <T>(value: T): { readonly ok: true; readonly value: T } => ({ ok: true, value });
export const failed = <E>(error: E): { readonly ok: false; readonly error: E } => ({ ok: false, error });

/** The failure of stored data that is corrupt or incomplete, as opposed to inaccessible or of a newer format. */
type Damage = { readonly ok: false; readonly error: string; readonly isDamage: true };
/** The outcome of reading stored data. */
export type Verified<T> = Outcome<T> | Damage;

export const damaged = (error: string): Damage => ({ ok: false, error, isDamage: true });

/** Returns an error's message, or the text of another value. */
export const messageOf = (error: unknown): string => (isError(error) ? error.message : String(error));

/** Returns the `code` of an error from the system or a package, or an empty string. */
export const codeOf = (error: unknown): string =>
  isError(error) && "code" in error && typeof error.code === "string" ? error.code : "";

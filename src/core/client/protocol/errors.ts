import { noSuchDatabase, plainMessage } from "../../base/protocol/mod.ts";

/** The part of the library's `DatabaseError` that a request can cause. */
export interface CodedError extends Error {
  readonly code: string;
  readonly extendedCode?: string;
  readonly key?: string;
}

/** An error in Hrana, the protocol of libSQL's clients. */
export interface HranaFailure {
  readonly message: string;
  readonly code: string;
  readonly extended_code?: string | undefined;
}

/** Errors created by this library, as opposed to the application's own, such as the reason of its signal. */
export const ownErrors: WeakSet<Error> = new WeakSet();

/** Marks an error as created by this library, so that `fromCall` may replace its stack. */
export function ownError<E extends Error>(error: E): E {
  ownErrors.add(error);
  return error;
}

export const failure = (code: string, message: string, extendedCode?: string): CodedError =>
  ownError(Object.assign(new Error(message), extendedCode === undefined ? { code } : { code, extendedCode }));

/** How `Lease.guard` fails. */
const failedGuard = "NOT NULL constraint failed: quolite_leases.ttl_ms";

/** Returns the error of a statement, or of a request that has failed as a whole. */
export const statementFailure = ({ message, code, extended_code }: HranaFailure): CodedError =>
  message.endsWith(failedGuard)
    ? failure("LEASE_LOST", "the lease of this guard has ended")
    : failure(code, plainMessage({ message }), extended_code);

/** Returns the error code for a plain-text error response. */
export function refusalCode(status: number, message: string): string {
  if (status === 404 && message.startsWith(noSuchDatabase)) return "NO_SUCH_DATABASE";
  if (status === 400 && message.startsWith("at: ")) return "ARGS_INVALID";
  // The leader can't tell whether the write of an automatic key has run.
  if (status === 409 && message.includes("idempotency key")) return "OUTCOME_UNKNOWN";
  return status === 503 ? "UNAVAILABLE" : "FAILED";
}

export const staleFailure = (): CodedError =>
  failure("STALE_READ", "stale read: the node has not heard from a leader within freshness");

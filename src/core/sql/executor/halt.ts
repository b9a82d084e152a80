import { equalBytes } from "../../base/mod.ts";
import { failedReply, type HranaError, noMemoryForResponse } from "../results/mod.ts";

/** Thrown to end a request before its last statement. The function that has started the request catches it. */
export class Halt extends Error {
  /**
   * `stopped`: no client waits for the results. `alone`: the request needs a transaction of its own. An error: the whole
   * request fails, and its changes must be undone.
   */
  readonly reason: "stopped" | "alone" | HranaError;

  constructor(reason: Halt["reason"]) {
    super();
    this.reason = reason;
  }
}

/** Returns the reason of a `Halt`. Throws any other exception again. */
export function reasonOf(thrown: unknown): Halt["reason"] {
  if (thrown instanceof Halt) return thrown.reason;
  throw thrown;
}

/** The reason to halt a request whose response doesn't fit into the memory. */
export const noMemoryForEntries: HranaError = { code: "RESPONSE_TOO_LARGE", message: noMemoryForResponse.message };

/**
 * The error of a request that needs a session but ran without one. Nothing of it has happened. The node moves the request of
 * a stream to a session, so only other requests and clients of older nodes get this error.
 */
export const leftOpenError: HranaError = {
  code: "TRANSACTION_UNSUPPORTED",
  message: "a transaction that stays open must begin with a BEGIN or SAVEPOINT of its own: it was rolled back",
};

const leftOpenBody = failedReply(leftOpenError).body;

/** Returns whether the body of a failed request has that error. */
export const isLeftOpen = (body: Uint8Array): boolean => equalBytes(body, leftOpenBody);

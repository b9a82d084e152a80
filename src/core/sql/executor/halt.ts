import { type Failure, noMemoryForResponse, type Rerun, rerun } from "../results/mod.ts";

/** Thrown to abort a request before its last statement, and caught by the function that started the request. */
export class Halt extends Error {
  /**
   * `stopped`: the request was cancelled, and no client waits for it. A `Rerun`: it has to run elsewhere. An error:
   * the whole request fails, and its changes must be rolled back.
   */
  readonly reason: "stopped" | Rerun<"alone" | "reader"> | Failure;

  constructor(reason: Halt["reason"]) {
    super();
    this.reason = reason;
  }
}

/** Halts a request that needs a transaction of its own. */
export const cannotShare = (): Halt => new Halt(rerun("cannot_share"));

/** Returns the reason of a `Halt`, and rethrows any other exception. */
export function reasonOf(thrown: unknown): Halt["reason"] {
  if (thrown instanceof Halt) return thrown.reason;
  throw thrown;
}

/** The `Halt` reason for a response that does not fit into memory. */
export const noMemoryForEntries: Failure = { code: "RESPONSE_TOO_LARGE", message: noMemoryForResponse.message };

import { type Attempt, outcomeCodes } from "../protocol/mod.ts";
import { Transfer } from "./remote-node.ts";

/**
 * Makes an attempt at a request that is safe to repeat. Without heartbeats, a dead connection looks like a slow statement, so a request in
 * doubt stays open while a single copy is sent, and the first outcome counts. `send` must not reject.
 */
export function hedged<T>(send: (transfer: Transfer) => Promise<Attempt<T>>, isRead: boolean): Promise<Attempt<T>> {
  const { promise, resolve } = Promise.withResolvers<Attempt<T>>();
  const original = new Transfer();
  let copy: Transfer | null = null;
  let isSettled = false;
  const settle = (attempt: Attempt<T>, other: Transfer | null): void => {
    if (isSettled) return;
    isSettled = true;
    other?.abort();
    resolve(other === null || isRead ? attempt : ofBoth(attempt));
  };
  original.inDoubt = () => {
    if (copy !== null || isSettled) return;
    copy = new Transfer();
    void send(copy).then((attempt) => {
      // The copy has not run, perhaps because the original keeps the writer busy.
      if (attempt.type === "unsent") copy = null;
      // A gateway's rate limit or an expired token must not end an original that may be healthy.
      else if (attempt.type !== "refused" || attempt.isOfTransaction) settle(attempt, original);
    });
  };
  void send(original).then((attempt) => settle(attempt, copy));
  return promise;
}

/** Returns what the outcome of one of two copies says about their write. If one was turned away, the other may still have run. */
function ofBoth<T>(attempt: Attempt<T>): Attempt<T> {
  if (attempt.type === "done" || (attempt.type === "refused" && outcomeCodes.test(attempt.error.code))) return attempt;
  return { type: "lost", reason: attempt.type === "refused" ? attempt.error.message : attempt.reason };
}

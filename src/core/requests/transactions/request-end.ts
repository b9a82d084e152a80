/**
 * Decides how a request of an interactive transaction ends: what its client hears, and what becomes of its stream.
 *
 * Clients repeat a transaction after an ordinary error. So once a request has committed something, or may have, it never fails as a whole with
 * such an error, but with one that says that its answer is lost or its outcome unknown.
 */
import type { Reply } from "../../service/mod.ts";
import { noSuchDatabase } from "../../sql/request/mod.ts";
import { type Failure, failedReply } from "../../sql/results/mod.ts";
import type { TransactionMode } from "../../sql/words/mod.ts";
import type { SessionStep } from "../../storage/work/mod.ts";
import { answerLost, expired, failure } from "./transaction-errors.ts";

/** What a request has committed so far. It can commit several times, because statements after its COMMIT autocommit. */
export type RequestCommit =
  | { readonly type: "none" }
  | { readonly type: "done" }
  | { readonly type: "unknown"; readonly error: Failure }
  /** One commit has succeeded, and the outcome of another is unknown. */
  | { readonly type: "partly done"; readonly error: Failure };

export const noCommit: RequestCommit = { type: "none" };

/** Returns whether some of the request's changes are certainly committed. */
export const isCommitted = ({ type }: RequestCommit): boolean => type === "done" || type === "partly done";

/** Returns the error of a commit whose outcome is unknown, or null. */
export const unknownOf = (commit: RequestCommit): Failure | null => ("error" in commit ? commit.error : null);

/** Adds the result of one more commit. A commit that has certainly failed doesn't undo the earlier ones. */
export function afterCommit(before: RequestCommit, error: Failure | null): RequestCommit {
  if (error === null) return "error" in before ? { type: "partly done", error: before.error } : { type: "done" };
  if (error.code !== "OUTCOME_UNKNOWN") return before;
  return { type: isCommitted(before) ? "partly done" : "unknown", error };
}

/** A step after which the session needs nothing more for its request. */
export type LastStep = Extract<SessionStep, { type: "done" | "refused" | "missing" | "stopped" }>;

export interface EndFacts {
  readonly step: LastStep;
  readonly commit: RequestCommit;
  /** The reason why the server has aborted the transaction meanwhile, or null. */
  readonly abortedBy: Failure | null;
  /** True for `/db/transaction`. Only a libSQL client can go on with a stream whose transaction is lost. */
  readonly isOfOwnApi: boolean;
  /** The mode of the transaction that the request leaves open, as far as its keywords show. */
  readonly leavesOpen: TransactionMode | null;
  /** Null for the default database. */
  readonly database: string | null;
}

/** `loss` is set if the reply says that a limit or a shortage has rolled the transaction back. */
export type RequestEnd = { readonly reply: Reply } & (
  | { readonly type: "aborted"; readonly error: Failure }
  /** Nothing has run. The client can correct the request, and send it with the same baton. */
  | { readonly type: "refused" }
  | { readonly type: "closed"; readonly loss: Failure | null }
  | { readonly type: "open"; readonly loss: Failure | null }
  /** The transaction has ended, and the stream has begun one in mode `next`, or rests if that is null. */
  | { readonly type: "left"; readonly loss: Failure | null; readonly next: TransactionMode | null }
);

export function endOfRequest(facts: EndFacts): RequestEnd {
  const { step, commit, abortedBy } = facts;
  if (step.type === "stopped" && isCommitted(commit))
    return { type: "closed", loss: null, reply: failedReply(answerLost) };
  if (step.type === "stopped" || abortedBy !== null) {
    const error = abortedBy ?? unknownOf(commit) ?? expired;
    return { type: "aborted", error, reply: failedReply(error) };
  }
  switch (step.type) {
    case "missing":
      return { type: "closed", loss: null, reply: noSuchDatabase(facts.database ?? "") };
    case "refused":
      return { type: "refused", reply: failedReply(failure(step.message, "INVALID_BODY")) };
    case "done":
      return endWithReply(step, facts);
  }
}

function endWithReply(step: LastStep & { type: "done" }, { commit, isOfOwnApi, leavesOpen }: EndFacts): RequestEnd {
  const { isOpen, isNext, isResting, loss = null } = step;
  const hidesCommit = step.reply.failure !== null && commit.type !== "none";
  const reply = hidesCommit ? failedReply(unknownOf(commit) ?? answerLost) : step.reply;
  if (isResting === true) return { type: "left", next: null, loss, reply };
  if (!isOpen || (loss !== null && isOfOwnApi)) return { type: "closed", loss, reply };
  if (isNext === true) return { type: "left", next: leavesOpen ?? "deferred", loss, reply };
  return { type: "open", loss, reply };
}

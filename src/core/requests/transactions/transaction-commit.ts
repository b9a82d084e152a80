/** Hands what a session has written to the engine, as a write like any other. */
import { isBytes, protocolTexts, type Term } from "../../base/mod.ts";
import { type Caller, internalOptions, ownCaller } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { changedError, type Failure, optionsOf, plainOptions } from "../../sql/results/mod.ts";
import type { CommitWork, PageChanges } from "../../storage/work/mod.ts";
import { type LocalReply, leadsIn, type RequestContext, type SqlRequest, type WorkOrigin } from "../local/mod.ts";
import type { Transaction } from "./transaction.ts";
import { failure, leaderChanged } from "./transaction-errors.ts";
import type { TransactionLock } from "./transaction-lock.ts";

export interface CommitRunner {
  statements(work: SqlRequest, caller: Caller): LocalReply | Promise<LocalReply>;
}

export interface Commit {
  readonly host: RequestContext;
  readonly runner: CommitRunner;
  readonly transaction: Transaction;
  readonly lock: TransactionLock;
  /** The commit is refused in any other term. */
  readonly term: Term;
  /** Null for the default database. */
  readonly database: string | null;
  /** The named databases that the session has attached. */
  readonly attached: readonly string[];
  /** The request that has the COMMIT. */
  readonly origin: WorkOrigin & Pick<SqlRequest, "startByMs">;
}

/** Commits changed pages, or a record for the writer to replay. Returns the error, or null. */
export function commitChanges(commit: Commit, changes: PageChanges | Uint8Array<ArrayBuffer>): Promise<Failure | null> {
  return isBytes(changes) ? write(commit, { kind: kinds.record, body: changes }) : commitPages(commit, changes);
}

function commitPages(commit: Commit, whole: PageChanges): Promise<Failure | null> {
  const { host, database, lock } = commit;
  // Unless the transaction holds the default database's lock, its COMMIT queues like an ordinary write.
  const names = lock.isRequested ? [] : lock.missing(commit.attached);
  const { isForwarded, followerWait } = commit.origin;
  let hasBegun = false;
  const writePages = async (pages: PageChanges): Promise<Failure | null> => {
    hasBegun = true;
    const lockRequest = lock.isRequested && database === null ? null : await host.writeLock.acquired(names);
    const refusal = await write(commit, { kind: kinds.commit, body: pages, followerWait });
    lockRequest?.leave();
    // Pieces can also be refused because a sweep has rearranged the database's layers.
    const mayFitWhole = pages.type === "piece" && refusal?.message === changedError.message;
    return mayFitWhole ? writePages(whole) : refusal;
  };
  const mayUsePieces = lock.isRequested && (!isForwarded || followerWait !== undefined);
  if (whole.type !== "transaction" || !mayUsePieces) return writePages(whole);
  const committed = host.longWrites.commit(whole, { aborted: false }, writePages);
  // A single commit has begun by now. Pieces take longer, so a follower has to wait longer for them.
  if (!hasBegun) followerWait?.extend();
  return committed;
}

async function write(commit: Commit, work: CommitWork & WorkOrigin): Promise<Failure | null> {
  const { host, transaction, term, database } = commit;
  const once = { forwardId: transaction.forwardId, isAllowed: () => leadsIn(host, term) };
  const requestOptions = internalOptions("weak", database === null ? plainOptions : optionsOf({ database }));
  const { startByMs } = commit.origin;
  const error = errorOf(await commit.runner.statements({ ...work, requestOptions, write: once, startByMs }, ownCaller));
  transaction.commitEnded(error);
  return error;
}

function errorOf(reply: LocalReply): Failure | null {
  if (reply.type === "json") return reply.failure;
  if (reply.type === "not-leader") return leaderChanged;
  // Only a refusal before the commit started is definite.
  const isRefused = reply.type === "text" || (reply.type === "error" && protocolTexts.lacksLeader(reply.message));
  return failure(
    "message" in reply ? reply.message : "the node is not open",
    isRefused ? "TRANSACTION_BUSY" : "OUTCOME_UNKNOWN",
  );
}

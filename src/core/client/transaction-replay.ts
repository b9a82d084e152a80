import { protocolTexts } from "../base/mod.ts";
import { hasOpenTransaction, isResting } from "../sql/request/mod.ts";
import { readTransactionVerb, statementRanges, wordFinder } from "../sql/words/mod.ts";
import {
  failure,
  hasCode,
  type PipelineResponse,
  type StreamRequest,
  statementFailure,
  type TransactionAttempt,
} from "./calls/mod.ts";
import type { Link } from "./link.ts";

/** The characters of statements and results that a transaction keeps for a replay. */
const journalLengthMax = 1_000_000;
const replaysMax = 5;
const encoder = new TextEncoder();
const failoverCauses = `${protocolTexts.leaderChanged}|leadership-lost|shutdown|${protocolTexts.disconnected}`;
/** How a node reports that it, or the node in between, has failed or lost its role. */
const failoverMessage = new RegExp(
  `^(?:${protocolTexts.rolledBack}(?:${failoverCauses})|${protocolTexts.notLeader}|${protocolTexts.stopping})$`,
);
/** A request that fails as a whole with one of these codes has certainly not committed its transaction. */
const rollbackCodes = /^(?:STREAM_EXPIRED|SQLITE_(?:BUSY|AUTH)|TRANSACTION_(?:TIMEOUT|BUSY)|ANSWER_TOO_LONG|FAILED)$/;
const rolledBack = "the transaction was rolled back, because its leader has not answered";
const mayEnd = wordFinder(["commit", "end", "rollback"]);

/** A script may also commit by the statements that follow its ROLLBACK. */
function mayCommit({ request }: Step): boolean {
  const sql = "sql" in request ? request.sql : request.stmt.sql;
  if (!mayEnd(sql)) return false;
  const verbs = statementRanges(sql).map((range) => readTransactionVerb(encoder.encode(sql.slice(...range)))?.type);
  return verbs.includes("commit") || ("sql" in request && verbs.includes("rollback"));
}

/** A request of a transaction, which can be sent with any baton. */
export interface Step {
  readonly request: StreamRequest;
  send(baton: string | null, signal: AbortSignal | null): Promise<PipelineResponse>;
}

/** Returns a request with everything that the application can learn from its response. */
function observed({ request }: Step, { baton, results: [outcome] }: PipelineResponse): string {
  const result = outcome.type === "ok" ? outcome.response.result : undefined;
  const seen = result ? [result.cols, result.rows, result.affected_row_count, result.last_insert_rowid] : outcome;
  return JSON.stringify([request, hasOpenTransaction(baton ?? ""), seen]);
}

/** Throws if a failover has ended the transaction, which a node reports as the statement's error while its stream lives on. */
function unlessLost(response: PipelineResponse): PipelineResponse {
  const [outcome] = response.results;
  if (outcome.type === "ok" || hasOpenTransaction(response.baton ?? "") || !failoverMessage.test(outcome.error.message))
    return response;
  throw statementFailure(outcome.error);
}

/**
 * Restores a remote transaction that a node's failure has rolled back, by sending its statements again. If all results are
 * the same, the application would have acted the same, so its function continues and need not run twice.
 */
export class TransactionReplay {
  readonly #link: Link;
  readonly #attempt: TransactionAttempt;
  readonly #firstBaton: string | null;
  /** Null if the transaction can't be replayed. */
  #journal: (readonly [Step, string])[] | null;
  /** False if a part may be committed, or if temporary tables from before the transaction would be missing in another run. */
  #mayRunAgain: boolean;
  #length = 0;
  #failovers: number;

  constructor(link: Link, attempt: TransactionAttempt, baton: string | null) {
    this.#link = link;
    this.#attempt = attempt;
    this.#firstBaton = baton;
    this.#failovers = link.failovers;
    this.#mayRunAgain = !isResting(baton ?? "");
    // Direct statements bypass the journal.
    this.#journal = link.direct === null && this.#mayRunAgain ? [] : null;
  }

  async send(step: Step, baton: string | null, signal: AbortSignal | null): Promise<PipelineResponse> {
    if (step.request.type === "sequence" && mayCommit(step)) [this.#journal, this.#mayRunAgain] = [null, false];
    let rollback: unknown;
    for (let replays = 0; replays <= (this.#journal === null ? 0 : replaysMax); replays++) {
      try {
        const stream = replays === 0 ? { baton } : await this.#replay(signal);
        if (stream === null) break;
        return this.#record(step, unlessLost(await step.send(stream.baton, signal)));
      } catch (error) {
        // No COMMIT will follow a statement without a response, so the outcome is a rollback.
        if (hasCode(error, "OUTCOME_UNKNOWN") && !mayCommit(step)) {
          rollback = failure("STREAM_EXPIRED", rolledBack);
          break;
        }
        const { code, message } = Object(error);
        const hasNodeFailed = this.#link.failovers !== this.#failovers || failoverMessage.test(message);
        if (!hasNodeFailed || !rollbackCodes.test(code)) throw error;
        this.#failovers = this.#link.failovers;
        rollback = error;
      }
    }
    if (this.#mayRunAgain) this.#attempt.hasConflict = true;
    throw rollback;
  }

  #record(step: Step, response: PipelineResponse): PipelineResponse {
    if (this.#journal === null) return response;
    const seen = observed(step, response);
    this.#length += seen.length;
    // A COMMIT that has failed might succeed in a replay.
    if (this.#length > journalLengthMax || (response.results[0].type === "error" && mayCommit(step)))
      this.#journal = null;
    this.#journal?.push([step, seen]);
    return response;
  }

  /** Returns the stream of the new transaction, or null if a result differs. */
  async #replay(signal: AbortSignal | null): Promise<{ readonly baton: string | null } | null> {
    let baton = this.#firstBaton;
    for (const [step, seen] of this.#journal ?? []) {
      const response = unlessLost(await step.send(baton, signal));
      baton = response.baton;
      if (observed(step, response) === seen) continue;
      await this.#link.sendAlways({ baton, requests: [{ type: "close" }] }).catch(() => undefined);
      return null;
    }
    return { baton };
  }
}

import { hasOpenTransaction, isResting, lostStream } from "../sql/request/mod.ts";
import { hasCode, statementFailure } from "./failure.ts";
import type { Link } from "./link.ts";
import type { TransactionAttempt } from "./transaction-modes.ts";
import type { PipelineResponse, StreamRequest } from "./values.ts";

/** The characters of statements and results that a transaction keeps for a replay. */
const journalLengthMax = 1_000_000;
const replaysMax = 5;
const leaderChanged = lostStream("1.");
/** A request that fails as a whole with one of these codes has certainly not committed its transaction. */
const rollbackCodes = ["STREAM_EXPIRED", "SQLITE_BUSY", "TRANSACTION_TIMEOUT"];
const mayEnd = ({ request }: Step): boolean =>
  /\b(?:commit|end|rollback)\b/i.test("sql" in request ? request.sql : request.stmt.sql);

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
  #length = 0;
  #failovers: number;

  constructor(link: Link, attempt: TransactionAttempt, baton: string | null) {
    this.#link = link;
    this.#attempt = attempt;
    this.#firstBaton = baton;
    this.#failovers = link.failovers;
    // Direct statements bypass the journal, and temporary tables are lost with their session.
    this.#journal = link.direct !== null || isResting(baton ?? "") ? null : [];
  }

  async send(step: Step, baton: string | null, signal: AbortSignal | null): Promise<PipelineResponse> {
    if (step.request.type === "sequence" && mayEnd(step)) this.#journal = null;
    if (this.#journal === null) return await step.send(baton, signal);
    let rollback: unknown;
    for (let replays = 0; replays <= replaysMax; replays++) {
      try {
        const stream = replays === 0 ? { baton } : await this.#replay(signal);
        if (stream === null) break;
        return this.#record(step, await step.send(stream.baton, signal));
      } catch (error) {
        const hasNodeFailed = this.#link.failovers !== this.#failovers || Object(error).message === leaderChanged;
        if (!hasNodeFailed || !rollbackCodes.some((code) => hasCode(error, code))) throw error;
        this.#failovers = this.#link.failovers;
        rollback = error;
      }
    }
    this.#attempt.hasConflict = true;
    throw rollback;
  }

  #record(step: Step, response: PipelineResponse): PipelineResponse {
    const [[outcome], seen] = [response.results, observed(step, response)];
    const error = outcome.type === "error" ? outcome.error : null;
    if (error?.message === leaderChanged && response.baton === null) throw statementFailure(error);
    this.#length += seen.length;
    // A COMMIT that has failed might succeed in a replay.
    if (this.#length > journalLengthMax || (error !== null && mayEnd(step))) this.#journal = null;
    this.#journal?.push([step, seen]);
    return response;
  }

  /** Returns the stream of the new transaction, or null if a result differs. */
  async #replay(signal: AbortSignal | null): Promise<{ readonly baton: string | null } | null> {
    let baton = this.#firstBaton;
    for (const [step, seen] of this.#journal ?? []) {
      const response = await step.send(baton, signal);
      baton = response.baton;
      if (observed(step, response) === seen) continue;
      await this.#link.sendAlways({ baton, requests: [{ type: "close" }] }).catch(() => undefined);
      return null;
    }
    return { baton };
  }
}

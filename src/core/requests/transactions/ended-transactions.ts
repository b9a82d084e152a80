/**
 * Answers for the transactions that this node no longer has, or never had. It remembers the last rollbacks by the server, so that their
 * clients hear the reason. For any other transaction it looks into the log: a commit by a former leader has left its forward ID there.
 * Without that ID the transaction can never commit, because this node has committed an entry in its own term.
 */
import { type LogIndex, logIndex, type Term } from "../../base/mod.ts";
import { replyAfterEnd } from "../../sql/executor/mod.ts";
import { lostStreamTexts, type SessionBaton } from "../../sql/request/mod.ts";
import { type Failure, failedReply, kindOf } from "../../sql/results/mod.ts";
import type { LocalReply, RequestContext, StatementWork } from "../local/mod.ts";
import { commitForwardId, type Transaction } from "./transaction.ts";
import { answerLost, expired, failure } from "./transaction-errors.ts";

const rollbacksMax = 1_000;

const partlyLost = failure("the request was carried out, at least in part, but its answer is lost", "ANSWER_LOST");
const unknownCommit = failure("it is unknown whether this transaction was committed", "OUTCOME_UNKNOWN");

/** A request that continues a stream. */
export interface Continuation {
  readonly baton: string;
  readonly parts: SessionBaton;
  readonly work: StatementWork;
}

/** Why the server has rolled back a transaction, and whether its client has heard of that. */
interface Rollback {
  readonly error: Failure;
  isReported: boolean;
}

export class EndedTransactions {
  readonly #host: RequestContext;
  readonly #rollbacks = new Map<string, Rollback>();
  /** The term in which this node last led, and its last log index when it took office. */
  #led: { readonly term: Term; readonly since: LogIndex } | null = null;

  constructor(host: RequestContext) {
    this.#host = host;
  }

  /** Call this whenever the cluster has changed and this node leads. */
  leads(term: Term): void {
    if (this.#led?.term !== term) this.#led = { term, since: this.#host.node.lastIndex };
  }

  /** Remembers why the server has ended a transaction. If it may have committed, a client that retries gets the outcome from the log. */
  aborted({ id, fate }: Transaction, error: Failure): void {
    if (kindOf(error).effect === "unknown" || fate === "committed") return;
    this.#rollbacks.set(id, { error, isReported: fate === "lost" });
    const [oldest] = this.#rollbacks.keys();
    if (this.#rollbacks.size > rollbacksMax && oldest !== undefined) this.#rollbacks.delete(oldest);
  }

  rollbackOf(id: string): Readonly<Rollback> | undefined {
    return this.#rollbacks.get(id);
  }

  /** Passes on a reply to a client. If the server has rolled its transaction back, a ROLLBACK succeeds whatever that reply says. */
  deliver({ baton, parts, work }: Continuation, reply: LocalReply): LocalReply {
    const rollback = this.#rollbacks.get(parts.id);
    if (rollback === undefined) return reply;
    rollback.isReported ||= reply.type === "json" && reply.failure !== null;
    return replyAfterEnd("rollback", baton, work) ?? reply;
  }

  /** Returns the reply that the log implies. Call this only after this node has confirmed that it leads. */
  async findOutcome({ baton, parts, work }: Continuation): Promise<LocalReply> {
    const { recent } = this.#host;
    const { id, since, state } = parts;
    const known = recent.find(commitForwardId(id));
    if (known === null) {
      if (!recent.covers(logIndex(since))) return failedReply(unknownCommit);
      const isOfFormerLeader = this.#led !== null && since <= this.#led.since;
      const lost = isOfFormerLeader ? failure(lostStreamTexts[state], expired.code) : expired;
      return replyAfterEnd("rollback", baton, work) ?? failedReply(lost);
    }
    // An entry truncated from this log may survive in the next leader's.
    if (!(await recent.isCommitted(known))) return failedReply(unknownCommit);
    if (state === "resting") return failedReply(partlyLost);
    return replyAfterEnd("commit", baton, work) ?? failedReply(answerLost);
  }
}

import type { LogIndex } from "../../base/mod.ts";
import { type ForwardAttempt, reasonTexts } from "../../peers/wire/mod.ts";
import type { ConnectionInfo } from "../../ports/mod.ts";
import { type Caller, internalOptions, type Reply } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { lostErrors, noSuchDatabase, shortenErrors } from "../../sql/request/mod.ts";
import {
  answerTooLong,
  errorReply,
  failedReply,
  failureOfBody,
  refusal,
  withRaftIndex,
} from "../../sql/results/mod.ts";
import {
  awaitGate,
  canceled,
  type Fate,
  gateRefusal,
  type LocalReply,
  leadsIn,
  notKept,
  type Plan,
  planOf,
  type RecentWrite,
  type SqlRequest,
  StatementTask,
  type UnknownOutcome,
  type WorkOrigin,
} from "../local/mod.ts";
import type { DeduplicationHost } from "./recent-writes.ts";

/** The outcome of one attempt of an idempotent write. */
export type IdempotentResult =
  /** `not-leader` means that this attempt definitely had no effect. */
  | LocalReply
  /** A first attempt whose `sinceIndex` predates the remembered writes. It had no effect (see `CallError`). */
  | { readonly type: "outdated"; readonly index: LogIndex }
  /** This or an earlier attempt may have applied the write, or still may. */
  | UnknownOutcome;

/** An attempt in progress, and all callers that wait for it. */
interface RunningWrite {
  readonly callers: ConnectionInfo[];
  readonly end: Promise<WriteOutcome>;
}

type WriteOutcome = readonly [LocalReply, Fate];

/** The write predates the remembered ones, so its outcome can't be looked up. */
const forgotten: UnknownOutcome = { type: "unknown", reason: reasonTexts.forgotten, code: "forgotten" };

/**
 * Deduplicates forwarded writes on the leader, so that each is applied at most once however often it is retried.
 *
 * The leader's log holds every entry committed before its term. If a write's forward ID is in the log, the write is applied if and only if that
 * entry commits. If it is not, no former leader can commit it once an entry of this term is committed, and every successful reply waits for
 * such an entry. A refusal proves nothing about earlier attempts, so a retry gets "unknown" instead. Each attempt names the leader's term,
 * so a delayed one can't start in another term. Within a term, the final reply for each forward ID is cached.
 */
export class IdempotentWrites {
  readonly #host: DeduplicationHost;
  readonly #running = new Map<bigint, RunningWrite>();

  constructor(host: DeduplicationHost) {
    this.#host = host;
  }

  async run(
    work: SqlRequest & WorkOrigin,
    forwardId: ForwardAttempt,
    caller: Caller,
    plan: Plan = planOf(work),
  ): Promise<IdempotentResult> {
    const { recent } = this.#host;
    const { id, sinceIndex, isRetry } = forwardId;
    if (gateRefusal(this.#host) !== null && leadsIn(this.#host, forwardId.term)) await awaitGate(this.#host);
    for (;;) {
      if (!leadsIn(this.#host, forwardId.term)) return { type: "not-leader", isRead: false };
      const running = this.#running.get(id);
      if (running !== undefined) {
        running.callers.push(caller);
        // The write may step aside or have done so, and it extends only the wait of the call that started it.
        work.followerWait?.extend();
        const end = await running.end;
        // Don't share a stream, which has only one reader, or a cancellation, which concerned only the other callers.
        if (end[1] !== "stopped" && end[0].type !== "stream") return outcomeOf(end, forwardId, caller);
        if (caller.isClosed()) return canceled;
        continue;
      }
      const known = recent.find(id);
      if (known === null) break;
      if (await recent.isCommitted(known)) return this.#replyOf(known, work);
    }
    if (!recent.covers(sinceIndex)) return isRetry ? forgotten : this.#outdated(caller);
    return outcomeOf(await this.#start(work, plan, forwardId, caller), forwardId, caller);
  }

  /** Writes that changed nothing can fill the cache without any commit. No index is recent enough then, until a strong read adds an entry. */
  async #outdated(caller: Caller): Promise<IdempotentResult> {
    const host = this.#host;
    if (!host.recent.covers(host.node.commitIndex)) {
      const read = { kind: kinds.query.text, body: new Uint8Array(0), isBarrier: true } as const;
      const work = { ...read, requestOptions: internalOptions("strong") };
      await new Promise((ended) => new StatementTask(host, work, caller, ended).run(planOf(work)));
    }
    return { type: "outdated", index: host.node.commitIndex };
  }

  #start(work: SqlRequest, plan: Plan, forwardId: ForwardAttempt, caller: Caller): Promise<WriteOutcome> {
    const { id, isRetry } = forwardId;
    const host = this.#host;
    const callers = [caller];
    const { remoteAddress, authorization, isEmbedded = false } = caller;
    // The write is cancelled only when all of its callers have disconnected.
    const callersTogether: Caller = {
      isClosed: () => callers.every((one) => one.isClosed()),
      remoteAddress,
      authorization,
      isEmbedded,
    };
    const write = { ...work, write: { forwardId: id, isRetry, isAllowed: () => leadsIn(this.#host, forwardId.term) } };
    const { promise: end, resolve } = Promise.withResolvers<WriteOutcome>();
    this.#running.set(id, { callers, end });
    const ended = (reply: LocalReply, fate: Fate): void => {
      this.#running.delete(id);
      const isFinal = fate === "written" || fate === "ended" || (fate === "refused" && !forwardId.isRetry);
      // Only the reply to an ended batch tells its sender to resend the other writes.
      if (isFinal && reply.type !== "not-leader") host.recent.given(id, shortened(reply, work), fate === "ended");
      resolve([reply, fate]);
    };
    new StatementTask(host, write, callersTogether, ended).run(plan);
    return end;
  }

  #replyOf({ index, answer }: RecentWrite, { kind, requestOptions }: SqlRequest): Reply {
    let lost: Reply = kind.isHrana ? failedReply(notKept) : errorReply(answerTooLong);
    if (kind.isBatch) lost = { type: "json", body: lostErrors(), failure: null };
    if (answer.type === "given") return answer.reply ?? lost;
    const { response } = answer;
    if (response === null) return lost;
    const bytes = new Uint8Array(response.bytes);
    if (response.kind === "text") {
      // The log doesn't store the HTTP status, so derive it from the message.
      const message = new TextDecoder().decode(bytes);
      const missing = noSuchDatabase(message.slice(message.lastIndexOf(" ") + 1));
      if (message === missing.message) return missing;
      return kind.type === "catalog"
        ? refusal("CONFLICT", message)
        : { ...refusal("FAILED", message), servedBy: this.#host.servedBy };
    }
    if (response.kind === "json-failed") return { type: "json", body: bytes, failure: failureOfBody(bytes) };
    const { raftIndex, pretty } = requestOptions.options.output;
    const body = raftIndex ? withRaftIndex(bytes, pretty, index) : bytes;
    return { type: "json", body, failure: null };
  }
}

/** Shortens the reply to a batch for the cache, keeping the errors of its requests. */
function shortened(reply: Reply, { kind }: SqlRequest): Reply {
  const isErrors = kind.isBatch && reply.type === "json" && reply.failure === null;
  return isErrors ? { ...reply, body: shortenErrors(reply.body) } : reply;
}

function outcomeOf([reply, fate]: WriteOutcome, { isRetry }: ForwardAttempt, caller: ConnectionInfo): IdempotentResult {
  if (fate === "refused" && isRetry) return { type: "unknown", reason: "message" in reply ? reply.message : "refused" };
  // This node is stopping, so let the sender retry on the next leader.
  if (fate === "stopped" && !caller.isClosed()) return { type: "not-leader", isRead: false };
  return typeof fate === "object" && fate !== null ? fate : reply;
}

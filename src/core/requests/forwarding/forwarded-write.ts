import type { LogIndex, Term } from "../../base/mod.ts";
import type { CallResult } from "../../peers/transport/mod.ts";
import type { ForwardAttempt, NodeAddress, ReasonCode } from "../../peers/wire/mod.ts";
import type { Entropy } from "../../ports/mod.ts";
import type { Reply } from "../../service/mod.ts";
import type { IdempotentResult } from "../deduplication/mod.ts";
import { attemptOf, type ReplyMapping } from "./leader-replies.ts";
import { type Attempt, notLeader } from "./leader-retry.ts";

/**
 * Generates forward IDs for forwarded writes. They are wholly random, because guests see them in the log. If a guest could predict some,
 * it could search for an ID whose hash is among them, and the write with that ID would be taken for a retry of the guest's.
 */
export class ForwardIds {
  readonly #entropy: Entropy;
  /** Filled at once, because each call for entropy is slow. */
  readonly #ids = new BigUint64Array(256);
  #leftCount = 0;

  constructor(entropy: Entropy) {
    this.#entropy = entropy;
  }

  /** Never 0, which stands for no ID. */
  next(): bigint {
    if (this.#leftCount === 0) {
      this.#entropy.fill(new Uint8Array(this.#ids.buffer));
      this.#leftCount = this.#ids.length;
    }
    return this.#ids[--this.#leftCount] || 1n;
  }
}

/** A forwarded write across all its attempts. Its forward ID ensures that it is applied at most once. */
export class ForwardedWrite {
  readonly #forwardIds: ForwardIds;
  #id: bigint;
  readonly #committedIndex: () => LogIndex;
  /** Null before the first attempt. */
  #sinceIndex: LogIndex | null = null;
  #isRetry = false;

  /**
   * `committedIndex` returns an index that is committed in the leader's log. This node's last log index would not do, because uncommitted
   * entries may be missing on the leader and get truncated. It is called at the first attempt, since a guest may know none before that.
   */
  constructor(forwardIds: ForwardIds, committedIndex: () => LogIndex) {
    this.#forwardIds = forwardIds;
    this.#id = forwardIds.next();
    this.#committedIndex = committedIndex;
  }

  get id(): bigint {
    return this.#id;
  }

  /** Returns the forward ID for an attempt at the leader of this term. */
  forwardId(term: Term | 0): ForwardAttempt {
    this.#sinceIndex ??= this.#committedIndex();
    return { id: this.#id, sinceIndex: this.#sinceIndex, term, isRetry: this.#isRetry };
  }

  /** Returns the outcome of an attempt at another node. */
  remoteAttempt(
    result: CallResult<"statements">,
    mapping: ReplyMapping<Reply, "statements">,
    leader: NodeAddress,
  ): Attempt<Reply> {
    if (result.type === "unanswered") return this.#unanswered(result.reason, result.code);
    if (result.type === "failed") {
      const { error } = result;
      if (error.type === "outdated") return this.#restart(error.index);
      // The refusal is definite for this attempt, but an earlier one may have succeeded.
      const mayBeDone = this.#isRetry && error.type !== "not-leader" && error.type !== "not-open";
      if (mayBeDone) return this.#unanswered(error.type === "refused" ? error.message : error.type);
    }
    return attemptOf(result, mapping, leader);
  }

  /** Returns the outcome of an attempt at this node. */
  localAttempt(outcome: IdempotentResult): Attempt<Reply> {
    if (outcome.type === "outdated") return this.#restart(outcome.index);
    if (outcome.type === "unknown") return this.#unanswered(outcome.reason, outcome.code);
    return outcome.type === "not-leader" ? notLeader : { type: "done", value: outcome };
  }

  #unanswered(reason: string, code?: ReasonCode): Attempt<Reply> {
    this.#isRetry = true;
    return { type: "unanswered", reason, code };
  }

  /** Starts over with a new forward ID. The old one definitely had no effect. */
  #restart(index: LogIndex): Attempt<Reply> {
    this.#id = this.#forwardIds.next();
    this.#sinceIndex = index;
    return notLeader;
  }
}

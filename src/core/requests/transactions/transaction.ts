import type { LogIndex } from "../../base/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import { type Failure, kindOf } from "../../sql/results/mod.ts";
import type { TransactionMode } from "../../sql/words/mod.ts";
import type { TrackedActivity } from "../local/mod.ts";

/**
 * What has become of a transaction. `committed` includes a COMMIT without changes. `lost` means that the client has heard that a limit or a
 * shortage has rolled it back, and has not ended it.
 */
export type Fate = "undecided" | "committed" | "lost";

/** Identifies a transaction in the list of activity, where its ID would give away its baton. */
export type Listing = Omit<TrackedActivity, "activity">;

/** Returns the forward ID that is logged with a transaction's entry. A request that commits several times uses consecutive ones. */
export const commitForwardId = (id: string, place = 0): bigint =>
  BigInt.asUintN(64, BigInt(`0x${id.slice(0, 16)}`) + BigInt(place)) || 1n;

/** One transaction of a stream. While the stream rests, this is its next one, under whose ID single statements commit. */
export class Transaction {
  /** Identifies it in batons and in the log. */
  readonly id: string;
  /** The commit index when it was created. */
  readonly since: LogIndex;
  /** The number that the next request's baton must have. */
  requestNumber = 0;
  fate: Fate = "undecided";
  /** True once the client has sent a CREATE, ALTER or DROP in a request that may change the schema. */
  isMigration = false;
  readonly #metrics: Metrics["transactions"];
  /** Number of entries that are or may be in the log under this ID. */
  #commits = 0;
  /** True while the metrics count it as begun but not ended. */
  #isCounted = false;

  constructor(id: string, since: LogIndex, metrics: Metrics["transactions"]) {
    this.id = id;
    this.since = since;
    this.#metrics = metrics;
  }

  /** The forward ID for its next commit. */
  get forwardId(): bigint {
    return commitForwardId(this.id, this.#commits);
  }

  /** Takes the outcome of a commit. After a definite error the forward ID is used again, so that the first entry has the first one. */
  commitEnded(error: Failure | null): void {
    if (error === null || kindOf(error).effect === "unknown") this.#commits++;
    if (error === null) this.fate = "committed";
  }

  /** Takes the error with which a response has told the client of a rollback, or null if it has not. */
  reported(loss: Failure | null): void {
    if (this.fate !== "committed") this.fate = loss === null ? "undecided" : "lost";
  }

  /** `mode` is null if only temporary objects are expected to remain. */
  countBegin(mode: TransactionMode | null): void {
    if (mode === null) return;
    this.#metrics[`begun_${mode}`]++;
    this.#isCounted = true;
  }

  /** `error` is why the server has rolled it back, or null. */
  countEnd(error: Failure | null): void {
    if (this.#isCounted) this.#metrics[endOf(error, this.fate)]++;
    this.#isCounted = false;
  }

  /** Takes over the count of a transaction that has begun and ended within one request. */
  countInsteadOf(earlier: Transaction): void {
    this.#isCounted = earlier.#isCounted;
  }
}

function endOf(error: Failure | null, fate: Fate): "committed" | "rolled_back" | "timed_out" | "broken_off" {
  if (error === null) return fate === "committed" ? "committed" : "rolled_back";
  return error.code === "TRANSACTION_TIMEOUT" || error.code === "STREAM_EXPIRED" ? "timed_out" : "broken_off";
}

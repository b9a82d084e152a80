import { protocolTexts } from "../../base/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import type { Logger } from "../../ports/mod.ts";
import { internalOptions, type Reply, type StatementCall } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { type BatchErrors, decodeErrors, joinBatch, notBegun, splitBatch } from "../../sql/request/mod.ts";
import { type DatabaseChoice, optionsOf, targetOf } from "../../sql/results/mod.ts";
import type { BatchSender, LeaderResult, LeaderWatch, StatementForwarder } from "../forwarding/mod.ts";

/** Queued writes that are sent as one request. */
export interface Batch extends Omit<DatabaseChoice, "tableRules"> {
  readonly body: Uint8Array<ArrayBuffer>;
  /** Whether each request is a transaction of its own. */
  readonly transaction: boolean;
  /** The client of each write. */
  readonly senders: readonly BatchSender[];
  /** Sequence number of the last write. */
  readonly sequenceNumber: bigint;
}

export type BatchOutcome =
  /** If the leader rejects a batch permanently, every write in it has that error. */
  | { readonly type: "written"; readonly faults: BatchErrors }
  /** It will never be known whether the batch was written. */
  | { readonly type: "lost"; readonly reason: string };

/** Bounds of the exponential backoff between attempts. A leader change cuts the pause short. */
const pauseMsMin = 50;
const pauseMsMax = 1_000;
const attemptsMsMax = 30_000;
const errorsLost = "the errors of its batch were not kept";

/** Writes batches through the leader, retrying each until it is applied. Forward IDs prevent duplicates across failovers. */
export class BatchWriter {
  readonly #forwarder: Pick<StatementForwarder, "newWrite" | "write">;
  readonly #watch: Pick<LeaderWatch, "change">;
  readonly #counters: Metrics["http"];
  readonly #log: Logger;

  constructor(
    forwarder: Pick<StatementForwarder, "newWrite" | "write">,
    watch: Pick<LeaderWatch, "change">,
    counters: Metrics["http"],
    log: Logger,
  ) {
    this.#forwarder = forwarder;
    this.#watch = watch;
    this.#counters = counters;
    this.#log = log;
  }

  /** Writes a batch in rounds, because a database's time limit or an administrator may stop it. Each round settles at least one write. */
  async write(batch: Batch, signal: AbortSignal): Promise<BatchOutcome> {
    const faults = new Map<string, readonly number[]>();
    let left: readonly number[] | undefined;
    do {
      const end = await this.#writeTurn(batch, left, signal);
      if (end.type === "lost") return end;
      for (const [message, positions] of end.faults)
        faults.set(message, [...(faults.get(message) ?? []), ...positions]);
      // The leader may list all positions from some write on, including one that was ended in an earlier round.
      const sent = left && new Set(left);
      left = faults.get(notBegun)?.filter((position) => sent?.has(position) ?? true);
    } while (faults.delete(notBegun));
    return { type: "written", faults };
  }

  /** Retries the writes at the given positions, or all if undefined, until the leader replies. */
  async #writeTurn(batch: Batch, positions: readonly number[] | undefined, signal: AbortSignal): Promise<BatchOutcome> {
    const call = callOf(batch, positions);
    let write = this.#forwarder.newWrite();
    let loggedReason = "";
    let pauseMs = pauseMsMin;
    for (;;) {
      const end = await this.#forwarder.write(call, write, batch.senders, signal);
      if (end.type === "done" && end.value.type === "json" && end.value.failure === null) {
        this.#counters.queued_executions_ok++;
        const faults = decodeErrors(end.value.body);
        return faults === null ? { type: "lost", reason: errorsLost } : { type: "written", faults };
      }
      const [reason, counter] = failureOf(end);
      this.#counters.queued_executions_failed++;
      if (counter !== null) this.#counters[counter]++;
      // A permanent error: retrying would block the queue forever.
      if (end.type === "done" && end.value.type === "text" && end.value.status < 500)
        return { type: "written", faults: new Map([[reason, positions ?? [...bodiesOf(batch).keys()]]]) };
      if (signal.aborted || (end.type === "unknown" && end.code === "forgotten")) return { type: "lost", reason };
      if (reason !== loggedReason) {
        loggedReason = reason;
        this.#log.log("queue", `queued writes up to ${batch.sequenceNumber} have to wait: ${reason}`);
      }
      // The leader's refusal is final for this forward ID, so the retry needs a new one.
      if (end.type === "done") write = this.#forwarder.newWrite();
      await this.#watch.change(pauseMs, signal);
      pauseMs = Math.min(pauseMsMax, pauseMs * 2);
    }
  }
}

/** Returns the reason why a batch was not written, and the counter for that reason. */
function failureOf(end: LeaderResult<Reply>): readonly [reason: string, counter: keyof Metrics["http"] | null] {
  if (end.type === "no-leader") return [protocolTexts.noLeader, "queued_executions_no_leader"];
  if (end.type === "failed") return [end.reason, "queued_executions_not_leader"];
  if (end.type === "gone") return ["the node is stopping", null];
  if (end.type === "unknown" && end.code === "leadership-lost")
    return [end.reason, "queued_executions_leadership_lost"];
  return [end.type === "unknown" ? end.reason : reasonOf(end.value), "queued_executions_unknown_error"];
}

function reasonOf(reply: Reply): string {
  if (reply.type === "text" || reply.type === "error") return reply.message;
  return (reply.type === "json" && reply.failure?.message) || reply.type;
}

const bodiesOf = ({ body }: Batch): readonly Uint8Array[] => splitBatch(body) ?? [];

function callOf(batch: Batch, positions: readonly number[] | undefined): StatementCall {
  const { transaction } = batch;
  // Replace the finished writes with empty bodies, so that the others keep their positions.
  const left = new Set(positions);
  const kept = positions && bodiesOf(batch).map((one, position) => (left.has(position) ? one : new Uint8Array(0)));
  const body = kept === undefined ? batch.body : joinBatch(kept);
  const requestOptions = internalOptions("weak", optionsOf({ ...targetOf(batch), transaction }), attemptsMsMax);
  return { kind: kinds.execute.batch, body, requestOptions };
}

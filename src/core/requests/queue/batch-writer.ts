import type { Metrics } from "../../metrics/mod.ts";
import type { Logger } from "../../ports/mod.ts";
import type { Reply, StatementCall } from "../../service/mod.ts";
import { type BatchFaults, decodeFaults, joinBatch, notBegun, splitBatch } from "../../sql/request/mod.ts";
import { choiceOf, type DatabaseChoice, plainOptions } from "../../sql/results/mod.ts";
import type { LeaderOutcome, LeaderWatch, StatementForwarder } from "../forwarding/mod.ts";
import { ownTerms } from "../local/mod.ts";

/** Queued writes that are sent as one request. */
export interface Batch extends DatabaseChoice {
  /** See `joinBatch`. */
  readonly body: Uint8Array<ArrayBuffer>;
  /** Whether each request is a transaction of its own. */
  readonly transaction: boolean;
  /** Credentials of the clients, which the leader checks. */
  readonly authorization: string | null;
  /** Sequence number of the last write. */
  readonly sequenceNumber: bigint;
}

export type BatchEnd =
  | { readonly type: "written"; readonly faults: BatchFaults }
  /** Nothing was written, and repeating the batch would not help. */
  | { readonly type: "refused"; readonly reason: string }
  /** It will never be known whether the batch was written. */
  | { readonly type: "lost"; readonly reason: string };

/** Pause after the first failure, and its maximum after many. A change of the leader ends it. */
const pauseMsMin = 50;
const pauseMsMax = 1_000;
const attemptsMsMax = 30_000;
const faultsLost = "what failed in its batch is not remembered";

/** Writes batches through the leader. Repeats each until it is written, and writes it once even if the leader changes. */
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

  async write(batch: Batch, signal: AbortSignal): Promise<BatchEnd> {
    let end = await this.#writeTurn(batch, signal);
    // A database's time limit may end a turn early. Each turn runs one write at least.
    while (end.type === "written") {
      const left = end.faults.get(notBegun);
      if (left === undefined) break;
      // Empty bodies keep the positions.
      const bodies = splitBatch(batch.body)?.map((body, place) => (left.includes(place) ? body : new Uint8Array(0)));
      const next = await this.#writeTurn({ ...batch, body: joinBatch(bodies ?? []) }, signal);
      if (next.type === "lost") return next;
      const faults: Map<string, readonly number[]> = new Map(end.faults);
      faults.delete(notBegun);
      for (const [message, places] of next.type === "written" ? next.faults : new Map([[next.reason, left]]))
        faults.set(message, [...(faults.get(message) ?? []), ...places]);
      end = { type: "written", faults };
    }
    return end;
  }

  async #writeTurn(batch: Batch, signal: AbortSignal): Promise<BatchEnd> {
    const call = callOf(batch);
    let write = this.#forwarder.newWrite();
    let loggedReason = "";
    let pauseMs = pauseMsMin;
    for (;;) {
      const end = await this.#forwarder.write(call, write, batch.authorization, signal);
      if (end.type === "done" && end.value.type === "json" && !end.value.failed) {
        this.#counters.queued_executions_ok++;
        const faults = decodeFaults(end.value.body);
        return faults === null ? { type: "lost", reason: faultsLost } : { type: "written", faults };
      }
      const reason = this.#countFailure(end);
      // Repeating the batch would block the queue for ever.
      if (end.type === "done" && end.value.type === "text" && end.value.status < 500)
        return { type: "refused", reason };
      if (signal.aborted) return { type: "lost", reason };
      if (end.type === "unknown" && end.code === "forgotten") return { type: "lost", reason };
      if (reason !== loggedReason) {
        loggedReason = reason;
        this.#log.log("queue", `queued writes up to ${batch.sequenceNumber} have to wait: ${reason}`);
      }
      // An answer "nothing happened" is definite, so this write needs a new attempt.
      if (end.type === "done") write = this.#forwarder.newWrite();
      await this.#watch.change(pauseMs, signal);
      pauseMs = Math.min(pauseMsMax, pauseMs * 2);
    }
  }

  /** Counts a failure, and returns its reason. */
  #countFailure(end: LeaderOutcome<Reply>): string {
    const counters = this.#counters;
    counters.queued_executions_failed++;
    switch (end.type) {
      case "no-leader":
        counters.queued_executions_no_leader++;
        return "leader not found";
      case "failed":
        counters.queued_executions_not_leader++;
        return end.reason;
      case "gone":
        return "the node is stopping";
      case "unknown":
        if (end.code === "leadership-lost") counters.queued_executions_leadership_lost++;
        else counters.queued_executions_unknown_error++;
        return end.reason;
      case "done":
        counters.queued_executions_unknown_error++;
        return reasonOf(end.value);
    }
  }
}

/** Returns the reason why nothing was written. */
function reasonOf(reply: Reply): string {
  if (reply.type === "text" || reply.type === "error") return reply.message;
  return reply.type === "json" ? new TextDecoder().decode(reply.body) : reply.type;
}

function callOf(batch: Batch): StatementCall {
  const { body, transaction } = batch;
  const limits = { linearizableTimeoutMs: 0, timeoutMs: attemptsMsMax, redirect: false };
  const terms = { ...ownTerms("weak", { ...plainOptions, ...choiceOf(batch), transaction }), ...limits };
  return { endpoint: "execute", format: "batch", body, terms };
}

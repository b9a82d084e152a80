import type { RequestId } from "../../base/mod.ts";
import type { InFlightWrites } from "./in-flight-writes.ts";
import type { NodeEffect } from "./node-effect.ts";
import type { NodeEvent } from "./node-event.ts";
import type { NodeWrites } from "./node-writes.ts";
import type { PendingRaftRequests } from "./pending-raft-requests.ts";

type Transfer = Extract<NodeEvent, { type: "transfer" }>;

interface TransferContext {
  readonly effects: NodeEffect[];
  readonly inFlight: InFlightWrites;
  readonly writes: NodeWrites;
  readonly raftRequests: PendingRaftRequests;
  step(transfer: Transfer): void;
}

/** Drains the engine before a leadership transfer, because entries appended after the target has caught up would be truncated. */
export class LeadershipTransfer {
  readonly #context: TransferContext;
  #waiting: Transfer | null = null;

  constructor(context: TransferContext) {
    this.#context = context;
  }

  request(transfer: Transfer): void {
    if (this.#waiting !== null) {
      this.#decline(transfer.request, "leadership transfer in progress");
      return;
    }
    this.#waiting = transfer;
    this.#context.writes.isPaused = true;
    this.tryStart();
  }

  /** Starts the transfer once the engine is idle, or once its disk has stalled, since it may never become idle then. */
  tryStart(isDiskStalled = false): void {
    const transfer = this.#waiting;
    if (transfer === null || (this.#context.inFlight.groupsRunning > 0 && !isDiskStalled)) return;
    this.#waiting = null;
    this.#context.writes.isPaused = false;
    this.#context.raftRequests.add(transfer.request, "operation");
    this.#context.step(transfer);
    this.#context.writes.pump();
  }

  /** Refuses a transfer that has not started, because leadership is lost. */
  cancel(): void {
    if (this.#waiting !== null) this.#decline(this.#waiting.request, "leadership lost");
    this.#waiting = null;
    this.#context.writes.isPaused = false;
  }

  #decline(request: RequestId, reason: Extract<NodeEffect, { type: "decline" }>["reason"]): void {
    this.#context.effects.push({ type: "decline", request, reason });
  }
}

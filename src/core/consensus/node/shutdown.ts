import type { NodeEffect } from "./node-effect.ts";
import type { NodeEvent } from "./node-event.ts";

/** How long a shutdown waits for requests in flight. */
const drainMsMax = 5_000;

/** Work that remains before the log can be closed. */
interface Remaining {
  readonly isBusy: boolean;
  /** True if a pinned snapshot holds back the final checkpoint. */
  readonly isRead: boolean;
  readonly isCheckpointing: boolean;
}

/** Graceful shutdown: drains the requests in flight, takes a final checkpoint, then closes the log. */
export class Shutdown {
  #state: "no" | "draining" | "last-checkpoint" | "closed" = "no";
  #sinceMs: number | null = null;
  #isOverdue = false;

  get isBegun(): boolean {
    return this.#state !== "no";
  }

  get isClosed(): boolean {
    return this.#state === "closed";
  }

  begin(): void {
    if (this.#state === "no") this.#state = "draining";
  }

  /** Returns whether the drain timeout has expired. The first call after `begin` starts the clock. */
  isOverdue(nowMs: number): boolean {
    if (this.#state === "no") return false;
    this.#sinceMs ??= nowMs;
    this.#isOverdue = nowMs - this.#sinceMs >= drainMsMax;
    return this.#isOverdue;
  }

  /** Takes the next possible step. Returns true if the log can be closed now. */
  advance(remaining: () => Remaining, lastCheckpoint: () => void): boolean {
    if (this.#state === "no" || this.#state === "closed") return false;
    const { isBusy, isRead, isCheckpointing } = remaining();
    if (isBusy || (isRead && !this.#isOverdue) || isCheckpointing) return false;
    if (this.#state === "draining") {
      this.#state = "last-checkpoint";
      lastCheckpoint();
      if (remaining().isCheckpointing) return false;
    }
    this.#state = "closed";
    return true;
  }
}

/** Refuses requests that arrive after the log is closed. */
export function refuseAfterClose(event: NodeEvent, effects: NodeEffect[]): void {
  switch (event.type) {
    case "write":
    case "read":
    case "read-index":
    case "read-at":
    case "install":
    case "change-settings":
      effects.push({ type: "refuse", request: event.request, reason: "stopping" });
      return;
    case "transfer":
    case "change":
    case "bootstrap":
      effects.push({ type: "decline", request: event.request, reason: "not leader" });
      return;
    case "checkpoint": {
      const { request } = event;
      const result = { type: "failed", reason: "the node is stopping" } as const;
      if (request !== null) effects.push({ type: "answer-checkpoint", request, result });
      return;
    }
  }
}

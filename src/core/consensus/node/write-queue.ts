import type { RequestId } from "../../base/mod.ts";
import type { NodeEffect } from "./node-effect.ts";
import type { WriteEvent } from "./node-event.ts";

/** Limits for waiting writes, and for the size of a group. */
export interface WriteLimits {
  readonly groupRequestsMax: number;
  /** Size limit for the request bodies of a group. A larger request forms a group of its own. */
  readonly groupBytesMax: number;
  readonly queueRequestsMax: number;
  readonly queueBytesMax: number;
  /** Maximum time that a request waits for the engine (`-raft-apply-timeout`). */
  readonly enqueueTimeoutMs: number;
}

/** Requests that wait for the engine, oldest first. The next group comes from the front. */
export class WriteQueue {
  readonly #limits: WriteLimits;
  #waiting: WriteEvent[] = [];
  /** Requests before this position have been removed. */
  #head = 0;
  #bodyBytes = 0;

  constructor(limits: WriteLimits) {
    this.#limits = limits;
  }

  get length(): number {
    return this.#waiting.length - this.#head;
  }

  get bodyBytes(): number {
    return this.#bodyBytes;
  }

  /** True if the queue holds enough requests or bytes to fill a group. */
  get hasFullGroup(): boolean {
    return this.length >= this.#limits.groupRequestsMax || this.#bodyBytes >= this.#limits.groupBytesMax;
  }

  /** Returns false if a limit is reached. An empty queue accepts a request of any size, and a restarted write was accepted before. */
  add(write: WriteEvent): boolean {
    if (!write.isSlow && this.length >= this.#limits.queueRequestsMax) return false;
    if (!write.isSlow && this.length > 0 && this.#bodyBytes + write.bodyBytes > this.#limits.queueBytesMax)
      return false;
    this.#waiting.push(write);
    this.#bodyBytes += write.bodyBytes;
    return true;
  }

  /** Removes and returns the next group. It has at least one request if any waits. */
  takeGroup(): RequestId[] {
    const group: RequestId[] = [];
    let bodyBytes = 0;
    while (this.#head < this.#waiting.length && group.length < this.#limits.groupRequestsMax) {
      const write = this.#waiting[this.#head];
      if (write === undefined) break;
      if (group.length > 0 && (write.isSlow || bodyBytes + write.bodyBytes > this.#limits.groupBytesMax)) break;
      bodyBytes += write.bodyBytes;
      group.push(write.request);
      this.#head++;
    }
    this.#bodyBytes -= bodyBytes;
    this.#compact();
    return group;
  }

  /** Removes a request. Returns false if it isn't waiting. */
  remove(request: RequestId): boolean {
    const position = this.#waiting.findIndex((write, at) => at >= this.#head && write.request === request);
    if (position < 0) return false;
    this.#bodyBytes -= this.#waiting[position]?.bodyBytes ?? 0;
    this.#waiting.splice(position, 1);
    return true;
  }

  /** Refuses the requests that have waited too long, except commits, and restarted writes, which have already had their turn. */
  expire(nowMs: number, effects: NodeEffect[]): void {
    const kept: WriteEvent[] = [];
    for (; this.#head < this.#waiting.length; this.#head++) {
      const write = this.#waiting[this.#head];
      if (write === undefined || nowMs - write.nowMs < this.#limits.enqueueTimeoutMs) break;
      if (write.isSlow || write.isCommit) kept.push(write);
      else {
        this.#bodyBytes -= write.bodyBytes;
        effects.push({ type: "refuse", request: write.request, reason: "enqueue-timeout" });
      }
    }
    for (const write of kept.reverse()) this.#waiting[--this.#head] = write;
    this.#compact();
  }

  /** Removes and returns all requests. */
  takeAll(): RequestId[] {
    const requests = this.#waiting.slice(this.#head).map((write) => write.request);
    this.#waiting = [];
    this.#head = 0;
    this.#bodyBytes = 0;
    return requests;
  }

  #compact(): void {
    if (this.#head === this.#waiting.length) {
      this.#waiting.length = 0;
      this.#head = 0;
    } else if (this.#head > 1024) {
      this.#waiting = this.#waiting.slice(this.#head);
      this.#head = 0;
    }
  }
}

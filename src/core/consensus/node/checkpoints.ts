import { assert, type LogIndex, logIndex, type RequestId } from "../../base/mod.ts";
import type { NodeEffect } from "./node-effect.ts";
import type { CheckpointEvent } from "./node-event.ts";

/** Thresholds that trigger a checkpoint. */
export interface CheckpointLimits {
  /** Entries and log bytes since the last checkpoint, checked periodically. `logBytes: 0` disables the size threshold. */
  readonly entries: number;
  readonly logBytes: number;
  /** Log bytes since the last checkpoint that trigger one immediately. */
  readonly logBytesMax: number;
}

/**
 * Schedules checkpoints, which copy committed pages from the log to `db.sqlite`, one at a time. The engine plans a checkpoint, the
 * background thread copies the pages, and the engine records it. Once all readers have switched to the new base, the log before it can be
 * recycled. A checkpoint never passes the oldest pinned snapshot.
 */
export class Checkpoints {
  readonly #limits: CheckpointLimits;
  /** The step of the running checkpoint that is in progress. */
  #step: "none" | "plan" | "copy" | "note" = "none";
  /** Index of the last checkpoint. */
  #index = logIndex(0);
  /** Indexes of the last committed entry, and of the last one that changed the database. */
  #commitIndex = logIndex(0);
  #pagesIndex = logIndex(0);
  #logBytes = 0;
  /** Values of `#logBytes` and `#commitIndex` when the running checkpoint was planned. */
  #planned = { logBytes: 0, commitIndex: logIndex(0), upTo: logIndex(0) };
  /** True if a pinned snapshot held the last attempt back, so that unpinning retries it. */
  #isDelayedByRead = false;
  /** True if the database was replaced after the running checkpoint began, so that another must follow. */
  #isOvertaken = false;
  readonly #pins = new Map<number, LogIndex>();
  /** For each reader, the index up to which it has dropped page versions. */
  readonly #readers = new Map<number, LogIndex>();
  #recycled = logIndex(0);
  /** Requests served by the running checkpoint, and those that arrived too late and need the next one. */
  #waiters: RequestId[] = [];
  #lateWaiters: RequestId[] = [];

  constructor(limits: CheckpointLimits) {
    this.#limits = limits;
  }

  get index(): LogIndex {
    return this.#index;
  }

  /** Bytes of log after the last checkpoint. */
  get logBytes(): number {
    return this.#logBytes;
  }

  get isCopying(): boolean {
    return this.#step === "copy";
  }

  get running(): boolean {
    return this.#step !== "none";
  }

  /** True if committed entries have changed the database since the last checkpoint. */
  get hasChanges(): boolean {
    return this.#pagesIndex > this.#index;
  }

  /** True if there are changes to copy, but an older snapshot is pinned. */
  get isHeldBack(): boolean {
    if (!this.hasChanges) return false;
    for (const at of this.#pins.values()) if (at < this.#pagesIndex) return true;
    return false;
  }

  recovered(index: LogIndex, commitIndex: LogIndex, logBytes: number): void {
    this.#index = index;
    this.#recycled = index;
    this.#commitIndex = commitIndex;
    this.#pagesIndex = commitIndex;
    this.#logBytes = logBytes;
  }

  /** `pagesIndex` is the index of the last committed entry that changed the database. */
  committed(through: LogIndex, pagesIndex: LogIndex): void {
    this.#commitIndex = through;
    if (pagesIndex > this.#pagesIndex) this.#pagesIndex = pagesIndex;
  }

  logged(bytes: number, effects: NodeEffect[]): void {
    this.#logBytes += bytes;
    if (this.#logBytes >= this.#limits.logBytesMax && this.#step === "none") this.#start(effects);
  }

  handle(event: CheckpointEvent, effects: NodeEffect[]): void {
    switch (event.type) {
      case "pinned":
        this.#pin(event.pin, event.at);
        break;
      case "unpinned":
        this.#unpin(event.pin, effects);
        break;
      case "checkpoint":
        if (event.request === null) this.start(effects);
        else this.#request(event.request, effects);
        break;
      case "checkpoint-forced":
        this.#pagesIndex = this.#commitIndex;
        this.start(effects);
        break;
      case "database-replaced":
        this.#isOvertaken = this.running;
        this.start(effects);
        break;
      case "checkpoint-due":
        this.#due(effects);
        break;
      case "checkpoint-planned":
        this.#planReady(event.index, effects);
        break;
      case "checkpoint-copied":
        this.#copied(effects);
        break;
      case "checkpoint-failed":
        this.#failed(event.reason, effects);
        break;
      case "checkpoint-noted":
        this.#noted(event.index, effects);
        break;
      case "reader-joined":
        this.#readers.set(event.reader, event.through);
        break;
      case "reader-released":
        if (!this.#readers.has(event.reader)) break;
        this.#readers.set(event.reader, event.through);
        this.#recycle(effects);
        break;
      case "reader-left":
        this.#readers.delete(event.reader);
        this.#recycle(effects);
        break;
    }
  }

  /** Checks the thresholds at the end of each checkpoint interval. */
  #due(effects: NodeEffect[]): void {
    const { entries, logBytes } = this.#limits;
    const many = this.#commitIndex - this.#index >= entries;
    if (many || (logBytes > 0 && this.#logBytes >= logBytes)) this.start(effects);
  }

  /** Starts a checkpoint if there are changes to copy and none is running. */
  start(effects: NodeEffect[]): void {
    if (this.#step === "none" && this.hasChanges) this.#start(effects);
  }

  /** Checkpoints everything committed so far. The result arrives as `answer-checkpoint`. */
  #request(request: RequestId, effects: NodeEffect[]): void {
    if (this.#step !== "none") {
      this.#lateWaiters.push(request);
      return;
    }
    if (!this.hasChanges) {
      effects.push({ type: "answer-checkpoint", request, result: { type: "nothing-new" } });
      return;
    }
    this.#waiters.push(request);
    this.#start(effects);
    if (!this.running) this.#answer({ type: "failed", reason: "database checkpoint busy" }, effects);
  }

  #planReady(index: LogIndex | null, effects: NodeEffect[]): void {
    assert(this.#step === "plan", "a plan comes back only when it was asked for");
    if (index === null) {
      this.#step = "none";
      this.#pagesIndex = this.#commitIndex > this.#planned.upTo ? this.#pagesIndex : this.#index;
      this.#answer({ type: "nothing-new" }, effects);
      return;
    }
    assert(index <= this.#planned.upTo, `a checkpoint at ${index} goes beyond ${this.#planned.upTo}`);
    // The checkpoint may stop short of `upTo`, so that it doesn't split a multi-entry transaction.
    this.#planned = { ...this.#planned, upTo: index };
    this.#step = "copy";
    effects.push({ type: "copy-checkpoint" });
  }

  #copied(effects: NodeEffect[]): void {
    assert(this.#step === "copy", "a copy is done only once it was begun");
    this.#step = "note";
    effects.push({ type: "note-checkpoint", through: this.#planned.upTo });
  }

  #failed(reason: string, effects: NodeEffect[]): void {
    assert(this.#step === "copy", "a copy fails only once it was begun");
    this.#step = "none";
    this.#answer({ type: "failed", reason }, effects);
  }

  #noted(index: LogIndex, effects: NodeEffect[]): void {
    assert(this.#step === "note", "a checkpoint is noted only once it was copied");
    this.#step = "none";
    const { logBytes, commitIndex } = this.#planned;
    // For a partial checkpoint, the bytes that remain are an estimate. The next checkpoint corrects it.
    const entries = Math.max(1, commitIndex - this.#index);
    const share = Math.min(1, (index - this.#index) / entries);
    this.#logBytes = Math.max(0, this.#logBytes - Math.round(logBytes * share));
    this.#index = index;
    effects.push({ type: "drop-versions" });
    this.#recycle(effects);
    this.#answer({ type: "taken" }, effects);
  }

  /** A snapshot can be pinned only if neither the last nor the running checkpoint has passed it. */
  canPin(at: LogIndex): boolean {
    return at >= this.#index && (!this.running || at >= this.#planned.upTo);
  }

  #pin(pin: number, at: LogIndex): void {
    assert(this.canPin(at), "nothing reads what a checkpoint passes by");
    this.#pins.set(pin, at);
  }

  #unpin(pin: number, effects: NodeEffect[]): void {
    this.#pins.delete(pin);
    if (this.#isDelayedByRead && this.#step === "none") this.#start(effects);
  }

  /** Drops the request of a disconnected client. Returns false unless it was waiting for the next checkpoint. */
  cancel(request: RequestId): boolean {
    const position = this.#lateWaiters.indexOf(request);
    if (position >= 0) this.#lateWaiters.splice(position, 1);
    return position >= 0;
  }

  #start(effects: NodeEffect[]): void {
    let upTo = this.#commitIndex;
    for (const at of this.#pins.values()) if (at < upTo) upTo = at;
    this.#isDelayedByRead = upTo < this.#commitIndex;
    if (upTo <= this.#index) return;
    this.#step = "plan";
    this.#isOvertaken = false;
    this.#planned = { logBytes: this.#logBytes, commitIndex: this.#commitIndex, upTo };
    effects.push({ type: "plan-checkpoint", upTo });
  }

  #answer(result: Extract<NodeEffect, { type: "answer-checkpoint" }>["result"], effects: NodeEffect[]): void {
    const waiters = this.#waiters;
    const late = this.#lateWaiters;
    this.#waiters = [];
    this.#lateWaiters = [];
    for (const request of waiters) effects.push({ type: "answer-checkpoint", request, result });
    for (const request of late) this.#request(request, effects);
    if (this.#isOvertaken) this.start(effects);
  }

  /** Releases the part of the log that neither the database file nor any reader needs. */
  #recycle(effects: NodeEffect[]): void {
    let through = this.#index;
    for (const released of this.#readers.values()) if (released < through) through = released;
    if (through <= this.#recycled) return;
    this.#recycled = through;
    effects.push({ type: "recycle", through });
  }
}

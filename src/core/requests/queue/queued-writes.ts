import { freeBytes, memoryShare } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import type { Clock, Logger, Timers } from "../../ports/mod.ts";
import type { Caller, QueueReply } from "../../service/mod.ts";
import { type BatchFaults, joinBatch } from "../../sql/request/mod.ts";
import { choiceOf, type DatabaseChoice } from "../../sql/results/mod.ts";
import { unknownOutcome } from "../local/mod.ts";
import type { Batch, BatchEnd, BatchWriter } from "./batch-writer.ts";

/** A write for the queue. Its body has been checked. */
export interface QueuedWrite extends DatabaseChoice {
  /** Empty for a client that only waits for earlier writes. */
  readonly body: Uint8Array<ArrayBuffer>;
  readonly statements: number;
  readonly wait: boolean;
  /** Limit for waiting for room, and for the result if `wait` is set. */
  readonly timeoutMs: number;
  readonly caller: Caller;
}

/** A write in the queue. */
interface QueueItem {
  readonly write: QueuedWrite;
  readonly sequenceNumber: bigint;
  readonly sinceMs: number;
  /** Null if the client does not wait for the result. */
  readonly ended: ((reply: QueueReply) => void) | null;
}

/** A write that waits for room in the queue. */
interface WaitingWrite {
  readonly write: QueuedWrite;
  /** Ends the wait. */
  settle(hasRoom: boolean): void;
}

/** Limits for the bodies in the queue and for those that wait for room. A single body may be longer. */
const bodyBytesMax = 64 * 1024 * 1024;
const bodyBytesLeast = 1024 * 1024;
/** Size at which a batch is full. A single body may be longer. */
const batchBytesMax = 4 * 1024 * 1024;

/** Bodies of this length are freed as soon as their batch has a copy. */
const freedBytesMin = 1024 * 1024;

/** Interval between log lines about failed writes. */
const logIntervalMs = 1_000;

const text = (status: 408 | 500 | 503, message: string): QueueReply => ({ type: "text", status, message });

/**
 * Queue of writes on this node (http-api §12). Clients get a response at once, and the writes follow in order, one batch at a
 * time for each database. Clients wait while the queue is full.
 */
export class QueuedWrites {
  readonly #batchRequestsMax: number;
  readonly #itemsMax: number;
  readonly #bodyBytesMax: number;
  readonly #ageMsMax: number;
  readonly #transaction: boolean;
  readonly #ports: { readonly clock: Clock; readonly timers: Timers };
  readonly #metrics: Pick<Metrics, "http" | "queue">;
  readonly #log: Logger;
  readonly #stop = new AbortController();
  #writer: Pick<BatchWriter, "write"> | null = null;
  #items: QueueItem[] = [];
  #itemBytes = 0;
  /** The oldest one is first. */
  readonly #waiting = new Set<WaitingWrite>();
  #waitingBytes = 0;
  #lastSequenceNumber: bigint;
  /** Sequence number of the last write that was carried out; 0 if there was none. */
  writtenNumber = 0n;
  #state: "open" | "flushing" | "closed" = "open";
  #isWriting = false;
  /** Whether the oldest write has waited for `#ageMsMax`. */
  #isDue = false;
  #cancelTimer: (() => void) | null = null;
  #unloggedFailures = 0;
  #nextLogMs = 0;
  #onEmpty: (() => void) | null = null;

  /** `startedMs` is the start of the process by the wall clock. Sequence numbers begin there, in nanoseconds. */
  constructor(
    config: Config,
    startedMs: number,
    ports: { readonly clock: Clock; readonly timers: Timers },
    metrics: Pick<Metrics, "http" | "queue">,
    log: Logger,
  ) {
    this.#batchRequestsMax = Math.max(1, config.writeQueueBatchSize);
    // The queue must hold a full batch.
    this.#itemsMax = Math.max(config.writeQueueCapacity, this.#batchRequestsMax);
    this.#bodyBytesMax = memoryShare(config.memoryBytesMax, bodyBytesMax, bodyBytesLeast);
    this.#ageMsMax = config.writeQueueTimeoutMs;
    this.#transaction = config.writeQueueTransaction;
    this.#ports = ports;
    this.#metrics = metrics;
    this.#log = log;
    this.#lastSequenceNumber = BigInt(Math.round(startedMs * 1000)) * 1000n;
  }

  /** Starts writing. Until then writes only collect. */
  open(writer: Pick<BatchWriter, "write">): void {
    this.#writer = writer;
    this.#continue();
  }

  add(write: QueuedWrite): Promise<QueueReply> {
    const { http, queue } = this.#metrics;
    if (this.#state === "closed") return Promise.resolve(text(500, "queue is closed"));
    http.queued_executions++;
    http.queued_executions_num_stmts_rx += write.statements;
    queue.objects_rx += write.statements;
    if (write.wait) http.queued_executions_wait++;
    if (this.#waiting.size === 0 && this.#hasRoomFor(write)) return this.#admit(write);
    return this.#waitForRoom(write);
  }

  /** Writes all batches at once, full or not. */
  flush(): void {
    if (this.#state !== "open") return;
    this.#state = "flushing";
    if (this.#items.length > 0) this.#metrics.queue.num_flush++;
    this.#continue();
  }

  /** Refuses new writes, and waits until the queue is empty, for `limitMs` at most. */
  async close(limitMs: number): Promise<void> {
    this.flush();
    this.#state = "closed";
    for (const waiting of this.#waiting) waiting.settle(false);
    if (this.#items.length === 0 && !this.#isWriting) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#ports.timers.after(limitMs, resolve);
      this.#onEmpty = () => {
        cancel();
        resolve();
      };
    });
    this.#stop.abort();
    this.#cancelTimer?.();
    if (this.#items.length > 0)
      this.#log.log("queue", `${this.#items.length} queued writes are lost: nobody took them`);
    for (const { ended } of this.#items.splice(0)) ended?.(text(500, "queue is closed"));
  }

  #hasRoomFor({ body }: QueuedWrite): boolean {
    if (this.#items.length === 0) return true;
    return this.#items.length < this.#itemsMax && this.#itemBytes + body.length <= this.#bodyBytesMax;
  }

  #admit(write: QueuedWrite): Promise<QueueReply> {
    const sequenceNumber = ++this.#lastSequenceNumber;
    if (!write.wait) {
      this.#enqueue(write, sequenceNumber, null);
      return Promise.resolve({ type: "queued", sequenceNumber, error: null });
    }
    return new Promise((resolve) => {
      const cancel = this.#ports.timers.after(Math.max(0, write.timeoutMs), () => {
        this.#metrics.http.queued_executions_wait_timeout++;
        resolve(text(408, "queue wait timeout"));
      });
      this.#enqueue(write, sequenceNumber, (reply) => {
        cancel();
        resolve(reply);
      });
    });
  }

  #enqueue(write: QueuedWrite, sequenceNumber: bigint, ended: QueueItem["ended"]): void {
    this.#items.push({ write, sequenceNumber, sinceMs: this.#ports.clock.monotonicMs(), ended });
    this.#itemBytes += write.body.length;
    this.#continue();
  }

  #waitForRoom(write: QueuedWrite): Promise<QueueReply> {
    const full = text(503, "the write queue is full");
    const { length } = write.body;
    if (this.#waitingBytes > 0 && this.#waitingBytes + length > this.#bodyBytesMax) return Promise.resolve(full);
    this.#waitingBytes += length;
    return new Promise((resolve) => {
      const settle = (hasRoom: boolean): void => {
        cancel();
        this.#waiting.delete(waiting);
        this.#waitingBytes -= length;
        // A client that has disconnected got no response, so the write may be dropped.
        resolve(hasRoom && !write.caller.isClosed() ? this.#admit(write) : full);
      };
      const waiting = { write, settle };
      const cancel = this.#ports.timers.after(Math.max(0, write.timeoutMs), () => settle(false));
      this.#waiting.add(waiting);
    });
  }

  /** Writes if a batch is due, or sets the timer for the next one. */
  #continue(): void {
    if (this.#isWriting || this.#writer === null || this.#stop.signal.aborted) return;
    if (this.#isReady()) this.#writeBatches(this.#writer);
    else this.#setTimer();
  }

  #isReady(): boolean {
    const { length } = this.#items;
    if (length === 0) return false;
    const isFull = length >= this.#batchRequestsMax || this.#itemBytes >= batchBytesMax;
    return isFull || this.#isDue || this.#state !== "open" || this.#ageMsMax < 0;
  }

  #setTimer(): void {
    const oldest = this.#items[0];
    if (oldest === undefined || this.#cancelTimer !== null || this.#ageMsMax === 0) return;
    const dueMs = oldest.sinceMs + this.#ageMsMax - this.#ports.clock.monotonicMs();
    this.#cancelTimer = this.#ports.timers.after(Math.max(0, dueMs), () => {
      this.#cancelTimer = null;
      this.#isDue = true;
      this.#metrics.queue.num_timeout++;
      this.#continue();
    });
  }

  async #writeBatches(writer: Pick<BatchWriter, "write">): Promise<void> {
    this.#isWriting = true;
    while (this.#isReady() && !this.#stop.signal.aborted) {
      const taken = this.#take();
      const batches = [...Map.groupBy(taken, ({ write }) => write.database).values()];
      // The answers wait until all batches have ended: a client may wait for all earlier writes.
      const ends = await Promise.all(batches.map(async (batch) => [batch, await this.#send(writer, batch)] as const));
      for (const [batch, end] of ends) this.#finish(batch, end);
    }
    this.#isWriting = false;
    if (this.#items.length === 0) this.#onEmpty?.();
    this.#continue();
  }

  /** Removes the next writes from the queue, which make one batch for each database. Admits writes that wait for room. */
  #take(): readonly QueueItem[] {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    this.#isDue = false;
    let count = 0;
    let bytes = 0;
    const firsts = new Map<string | undefined, QueuedWrite>();
    for (const { write } of this.#items) {
      const first = firsts.get(write.database) ?? write;
      if (first === write) firsts.set(write.database, write);
      // The leader checks one user's permissions for a whole batch.
      const isSameUser =
        write.caller.authorization === first.caller.authorization && write.isConfined === first.isConfined;
      if (count === this.#batchRequestsMax || !isSameUser) break;
      if (count > 0 && bytes + write.body.length > batchBytesMax) break;
      count++;
      bytes += write.body.length;
    }
    const taken = this.#items.splice(0, count);
    this.#itemBytes -= bytes;
    for (const { write, settle } of this.#waiting) {
      if (!this.#hasRoomFor(write)) break;
      settle(true);
    }
    return taken;
  }

  #send(writer: Pick<BatchWriter, "write">, taken: readonly QueueItem[]): Promise<BatchEnd> {
    let statements = 0;
    for (const { write } of taken) statements += write.statements;
    // The clients only wait for earlier writes.
    if (statements === 0) return Promise.resolve({ type: "written", faults: new Map() });
    this.#metrics.http.queued_executions_num_stmts_tx += statements;
    this.#metrics.queue.objects_tx += statements;
    const batch: Batch = {
      body: joinBatch(taken.map(({ write }) => write.body)),
      ...choiceOf(taken[0]?.write ?? {}),
      transaction: this.#transaction,
      authorization: taken[0]?.write.caller.authorization ?? null,
      sequenceNumber: taken[taken.length - 1]?.sequenceNumber ?? 0n,
    };
    for (const { write } of taken) if (write.body.length >= freedBytesMin) freeBytes(write.body);
    return writer.write(batch, this.#stop.signal);
  }

  #finish(taken: readonly QueueItem[], end: BatchEnd): void {
    if (end.type === "lost") {
      const numbers = `${taken[0]?.sequenceNumber} to ${taken[taken.length - 1]?.sequenceNumber}`;
      this.#log.log("queue", `whether queued writes ${numbers} were carried out is unknown: ${end.reason}`);
      for (const { ended } of taken) ended?.({ type: "error", message: unknownOutcome(end.reason) });
      return;
    }
    const all = taken.map((_, place) => place);
    const faultsByText: BatchFaults = end.type === "refused" ? new Map([[end.reason, all]]) : end.faults;
    const faults: (string | undefined)[] = [];
    for (const [message, places] of faultsByText) for (const place of places) faults[place] = message;
    this.#logFaults(taken, faultsByText);
    for (const [place, { sequenceNumber, ended }] of taken.entries()) {
      if (sequenceNumber > this.writtenNumber) this.writtenNumber = sequenceNumber;
      ended?.({ type: "queued", sequenceNumber, error: faults[place] ?? null });
    }
  }

  /** Logs failures, which most clients do not wait for. One line per `logIntervalMs`, so that no client can fill the log. */
  #logFaults(taken: readonly QueueItem[], faults: BatchFaults): void {
    const [first] = faults;
    if (first === undefined) return;
    for (const { length } of faults.values()) {
      this.#metrics.http.queued_executions_rejected += length;
      this.#unloggedFailures += length;
    }
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs < this.#nextLogMs) return;
    const [message, places] = first;
    const others = this.#unloggedFailures === 1 ? "" : `, and ${this.#unloggedFailures - 1} others failed`;
    this.#log.log("queue", `queued write ${taken[places[0] ?? 0]?.sequenceNumber} failed: ${message}${others}`);
    this.#unloggedFailures = 0;
    this.#nextLogMs = nowMs + logIntervalMs;
  }
}

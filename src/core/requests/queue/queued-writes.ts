import {
  andThen,
  type DatabaseIdentity,
  freeBytes,
  logFields,
  logPhrase,
  memoryShare,
  withoutQuotedValues,
} from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import { delay, type Logger, type RuntimePorts } from "../../ports/mod.ts";
import type { Caller, QueueReply } from "../../service/mod.ts";
import { type BatchErrors, joinBatch } from "../../sql/request/mod.ts";
import {
  type DatabaseChoice,
  errorReply,
  targetOf,
  textReply,
  unavailable,
  unknownOutcome,
} from "../../sql/results/mod.ts";
import type { Batch, BatchOutcome, BatchWriter } from "./batch-writer.ts";

/** A write for the queue. Its body has been checked. */
interface QueuedWrite extends DatabaseChoice {
  /** Empty for a client that only waits for earlier writes. */
  readonly body: Uint8Array<ArrayBuffer>;
  readonly statements: number;
  readonly transaction?: boolean;
  readonly wait: boolean;
  /** Timeout for getting into the queue, and for the result if `wait` is set. */
  readonly timeoutMs: number;
  readonly caller: Caller;
}

/** A submitted write. `isHeld` keeps it in the queue while its database's identity is being looked up. */
type AddedWrite = Omit<QueuedWrite, "identity"> & {
  identity?: DatabaseIdentity | undefined;
  isHeld: boolean;
  readonly client: string;
};

interface QueueItem {
  readonly write: AddedWrite;
  readonly sequenceNumber: bigint;
  readonly sinceMs: number;
  /** Null if the client does not wait for the result. */
  readonly ended: ((reply: QueueReply) => void) | null;
}

/** A write that waits for space in the queue. */
interface WaitingWrite {
  readonly write: AddedWrite;
  /** Ends the wait. */
  settle(hasSpace: boolean): void;
}

/** Queue space used by one database, or by all together. */
class Usage {
  writes = 0;
  bytes = 0;
  /** Bytes of the writes that wait for space. */
  waitingBytes = 0;
}

/** The writes of one database. A lane exists only while it has writes. */
class Lane extends Usage {
  readonly database: string | undefined;
  readonly items: QueueItem[] = [];
  /** Writes that wait for space, oldest first. */
  readonly waiting = new Set<WaitingWrite>();
  /** The batch that is being written. */
  taken: readonly QueueItem[] = [];
  /** Whether the oldest write has waited for `-write-queue-timeout`. */
  isDue = false;
  cancelTimer: (() => void) | null = null;

  constructor(database: string | undefined) {
    super();
    this.database = database;
  }
}

interface QueueWriter extends Pick<BatchWriter, "write"> {
  /** Names the sender of a failed write. */
  userOf(caller: Caller): string | null | Promise<string | null>;
}

type QueuePorts = Pick<RuntimePorts, "clock" | "timers">;
type QueueMetrics = Pick<Metrics, "http" | "queue">;

const noUsage = new Usage();

/** Bounds of the byte limit, which applies to queued bodies and again to those waiting for space. A single body may exceed it. */
const bodyBytesMax = 64 * 1024 * 1024;
const bodyBytesLeast = 1024 * 1024;
/** Size at which a batch is full. A single body may be longer. */
const batchBytesMax = 4 * 1024 * 1024;

/** Bodies of at least this size are freed as soon as they are copied into a batch. */
const freedBytesMin = 1024 * 1024;

/** Interval between log lines about failed writes. */
const logIntervalMs = 1_000;

const closedReply = textReply(unavailable("queue is closed"), 500);

/**
 * This node's write queue. Clients get a response immediately, and the writes are applied in order, one batch at a time per database.
 * Databases don't wait for each other's batches. A full queue applies backpressure by making clients wait.
 */
export class QueuedWrites {
  readonly #batchRequestsMax: number;
  readonly #itemsMax: number;
  readonly #bodyBytesMax: number;
  readonly #config: Config;
  readonly #ports: QueuePorts;
  readonly #metrics: QueueMetrics;
  readonly #log: Logger;
  /** Aborted once the queue is closed and has either drained or timed out. */
  readonly #stop = new AbortController();
  #writer: QueueWriter | null = null;
  readonly #lanes = new Map<string | undefined, Lane>();
  /** Lanes with writes that wait for space, in round-robin order. */
  readonly #crowded = new Set<Lane>();
  readonly #used = new Usage();
  #lastSequenceNumber: bigint;
  #highestWritten = 0n;
  #state: "open" | "flushing" | "closed" = "open";
  #unloggedFailures = 0;
  #nextLogMs = 0;

  /** `startedMs` is the process's wall-clock start time. Sequence numbers start from it, in nanoseconds. */
  constructor(config: Config, startedMs: number, ports: QueuePorts, metrics: QueueMetrics, log: Logger) {
    this.#batchRequestsMax = Math.max(1, config.writeQueueBatchSize);
    // The queue must hold a full batch.
    this.#itemsMax = Math.max(config.writeQueueCapacity, this.#batchRequestsMax);
    this.#bodyBytesMax = memoryShare(config.memoryBytesMax, bodyBytesMax, bodyBytesLeast);
    this.#config = config;
    this.#ports = ports;
    this.#metrics = metrics;
    this.#log = log;
    this.#lastSequenceNumber = BigInt(Math.round(startedMs * 1000)) * 1000n;
  }

  /** Sequence number through which all writes have finished, or 0 if none has been applied. */
  get writtenNumber(): bigint {
    let number = this.#highestWritten;
    for (const { taken, items } of this.#lanes.values()) {
      const oldest = taken[0] ?? items[0];
      if (oldest !== undefined && oldest.sequenceNumber <= number) number = oldest.sequenceNumber - 1n;
    }
    return number;
  }

  /** Starts writing. Until then, writes only accumulate. */
  open(writer: QueueWriter): void {
    this.#writer = writer;
    this.#continueAll();
  }

  add(given: QueuedWrite, lookup?: Promise<DatabaseIdentity | undefined>): Promise<QueueReply> {
    // A socket forgets its address when it closes.
    const write: AddedWrite = { ...given, client: given.caller.remoteAddress, isHeld: lookup !== undefined };
    const { http, queue } = this.#metrics;
    if (this.#state === "closed") return Promise.resolve(closedReply);
    http.queued_executions++;
    http.queued_executions_num_stmts_rx += write.statements;
    queue.objects_rx += write.statements;
    if (write.wait) http.queued_executions_wait++;
    const lane = this.#lanes.getOrInsertComputed(write.database, () => new Lane(write.database));
    void lookup?.then((identity) => {
      write.isHeld = false;
      if (identity !== undefined) write.identity = identity;
      if (lane.items.length > 0) this.#continue(lane);
    });
    if (lane.waiting.size === 0 && this.#hasSpaceFor(lane, write)) return this.#admit(lane, write);
    const reply = this.#waitForSpace(lane, write);
    // Partial batches may be holding the space, so send them.
    if (lane.taken.length === 0) this.#continueAll();
    return reply;
  }

  /** Writes all batches at once, full or not. */
  flush(): void {
    if (this.#state !== "open") return;
    this.#state = "flushing";
    if (this.#lanes.values().some(({ items }) => items.length > 0)) this.#metrics.queue.num_flush++;
    this.#continueAll();
  }

  /** Refuses new writes, and waits until the queue is empty, for `limitMs` at most. */
  async close(limitMs: number): Promise<void> {
    this.flush();
    this.#state = "closed";
    for (const lane of this.#crowded) for (const waiting of lane.waiting) waiting.settle(false);
    if (this.#lanes.size > 0) await delay(this.#ports.timers, limitMs, this.#stop.signal);
    this.#stop.abort();
    const lost = [...this.#lanes.values()].flatMap(({ items }) => items.splice(0));
    if (lost.length > 0) this.#log.log("queue", `${lost.length} queued writes are lost: no leader accepted them`);
    for (const { ended } of lost) ended?.(closedReply);
  }

  /** Returns the space that a lane must leave free for others: as much as it uses. The default database may fill the queue if alone. */
  #reserveOf(lane: Lane): Usage {
    return lane.database === undefined && this.#lanes.size === 1 ? noUsage : lane;
  }

  /** Returns the bytes charged for a write, capped so that one body for a named database never fills the queue. */
  #bytesOf({ body, database }: QueuedWrite): number {
    return database === undefined ? body.length : Math.min(body.length, this.#bodyBytesMax >> 1);
  }

  #hasSpaceFor(lane: Lane, write: QueuedWrite): boolean {
    const { writes, bytes } = this.#used;
    if (writes === 0) return true;
    // A body for the default database may exceed the byte limit, and must not have to wait until all other lanes are idle.
    if (lane.database === undefined && lane.writes === 0) return writes < this.#itemsMax;
    const reserve = this.#reserveOf(lane);
    return (
      writes + reserve.writes < this.#itemsMax && bytes + reserve.bytes + this.#bytesOf(write) <= this.#bodyBytesMax
    );
  }

  #use(lane: Lane, writes: number, bytes: number): void {
    lane.writes += writes;
    lane.bytes += bytes;
    this.#used.writes += writes;
    this.#used.bytes += bytes;
  }

  #admit(lane: Lane, write: AddedWrite): Promise<QueueReply> {
    const sequenceNumber = ++this.#lastSequenceNumber;
    return new Promise((resolve) => {
      const ended = write.wait ? this.#withinLimit(write, resolve) : null;
      lane.items.push({ write, sequenceNumber, sinceMs: this.#ports.clock.monotonicMs(), ended });
      this.#use(lane, 1, this.#bytesOf(write));
      this.#continue(lane);
      if (ended === null) resolve({ type: "queued", sequenceNumber, error: null });
    });
  }

  /** Returns a callback that passes on the write's result. If the timeout expires first, `reply` gets a 408. */
  #withinLimit({ timeoutMs }: QueuedWrite, reply: (reply: QueueReply) => void): QueueItem["ended"] {
    const cancel = this.#ports.timers.after(Math.max(0, timeoutMs), () => {
      this.#metrics.http.queued_executions_wait_timeout++;
      reply(textReply({ code: "OUTCOME_UNKNOWN", message: "queue wait timeout" }, 408));
    });
    return (result) => {
      cancel();
      reply(result);
    };
  }

  #waitForSpace(lane: Lane, write: AddedWrite): Promise<QueueReply> {
    const full = unavailable("the write queue is full");
    const bytes = this.#bytesOf(write);
    const othersBytes = this.#used.waitingBytes + this.#reserveOf(lane).waitingBytes;
    if (othersBytes > 0 && othersBytes + bytes > this.#bodyBytesMax) return Promise.resolve(full);
    for (const usage of [lane, this.#used]) usage.waitingBytes += bytes;
    return new Promise((resolve) => {
      const settle = (hasSpace: boolean): void => {
        cancel();
        lane.waiting.delete(waiting);
        for (const usage of [lane, this.#used]) usage.waitingBytes -= bytes;
        this.#crowded.delete(lane);
        if (lane.waiting.size > 0) this.#crowded.add(lane);
        // A client that has disconnected got no response, so the write may be dropped.
        resolve(hasSpace && !write.caller.isClosed() ? this.#admit(lane, write) : full);
        this.#continue(lane);
      };
      const waiting = { write, settle };
      const cancel = this.#ports.timers.after(Math.max(0, write.timeoutMs), () => {
        settle(false);
        // A smaller write behind this one may fit.
        this.#release(lane, 0, 0);
      });
      lane.waiting.add(waiting);
      this.#crowded.add(lane);
    });
  }

  /** Frees space, and admits waiting writes round-robin across lanes. */
  #release(lane: Lane, writes: number, bytes: number): void {
    this.#use(lane, -writes, -bytes);
    for (const crowded of this.#crowded) {
      if (this.#used.writes >= this.#itemsMax) break;
      const [oldest] = crowded.waiting;
      if (oldest !== undefined && this.#hasSpaceFor(crowded, oldest.write)) oldest.settle(true);
    }
  }

  #continueAll(): void {
    for (const lane of this.#lanes.values()) this.#continue(lane);
  }

  /** Writes if a batch is due, sets the timer for the next one, or removes a lane without work. */
  #continue(lane: Lane): void {
    if (lane.taken.length > 0 || this.#stop.signal.aborted) return;
    const [oldest] = lane.items;
    if (oldest === undefined) {
      if (lane.waiting.size === 0) this.#lanes.delete(lane.database);
      if (this.#lanes.size === 0 && this.#state === "closed") this.#stop.abort();
    } else if (this.#writer === null || this.#awaitsLookup(lane)) return;
    else if (this.#isReady(lane)) this.#writeBatch(lane, this.#writer);
    else if (this.#config.writeQueueTimeoutMs > 0) lane.cancelTimer ??= this.#setTimer(lane, oldest);
  }

  /** Returns whether a pending identity lookup would cut the next batch short. The remainder might then never fill a batch. */
  #awaitsLookup({ database, items }: Lane): boolean {
    return database !== undefined && items.slice(0, this.#batchRequestsMax).some(({ write }) => write.isHeld);
  }

  #isReady({ items, bytes, isDue }: Lane): boolean {
    const isFull = items.length >= this.#batchRequestsMax || bytes >= batchBytesMax || this.#crowded.size > 0;
    // A barrier at the head has nothing to wait for.
    const isIdle = items[0]?.write.statements === 0;
    return isFull || isIdle || isDue || this.#state !== "open" || this.#config.writeQueueTimeoutMs < 0;
  }

  #setTimer(lane: Lane, oldest: QueueItem): () => void {
    const dueMs = oldest.sinceMs + this.#config.writeQueueTimeoutMs - this.#ports.clock.monotonicMs();
    return this.#ports.timers.after(Math.max(0, dueMs), () => {
      lane.isDue = true;
      this.#metrics.queue.num_timeout++;
      this.#continue(lane);
    });
  }

  async #writeBatch(lane: Lane, writer: Pick<BatchWriter, "write">): Promise<void> {
    lane.cancelTimer?.();
    lane.cancelTimer = null;
    lane.isDue = false;
    const { count, bytes } = this.#nextBatch(lane);
    const taken = lane.items.splice(0, count);
    lane.taken = taken;
    const sent = this.#send(writer, taken);
    // Any number of named databases may have a batch in flight, so theirs keep their space until they finish.
    if (lane.database === undefined) this.#release(lane, count, bytes);
    this.#finish(taken, await sent);
    if (lane.database !== undefined) this.#release(lane, count, bytes);
    lane.taken = [];
    this.#continue(lane);
  }

  #nextBatch({ items }: Lane): { readonly count: number; readonly bytes: number } {
    let count = 0;
    let bytes = 0;
    const first = items[0]?.write;
    for (const { write } of items) {
      // These decide how the database is opened, which happens once for a batch.
      if (write.isConfined !== first?.isConfined || write.identity !== first?.identity) break;
      if (write.isStrict !== first?.isStrict || count === this.#batchRequestsMax) break;
      if (count > 0 && bytes + write.body.length > batchBytesMax) break;
      count++;
      bytes += this.#bytesOf(write);
    }
    return { count, bytes };
  }

  #send(writer: Pick<BatchWriter, "write">, taken: readonly QueueItem[]): Promise<BatchOutcome> {
    const statements = taken.reduce((sum, { write }) => sum + write.statements, 0);
    // The batch contains only barriers.
    if (statements === 0) return Promise.resolve({ type: "written", faults: new Map() });
    this.#metrics.http.queued_executions_num_stmts_tx += statements;
    this.#metrics.queue.objects_tx += statements;
    const { tableRules: _ownRules, ...choice } = targetOf(taken[0]?.write ?? {});
    const batch: Batch = {
      body: joinBatch(
        taken.map(({ write }) => write.body),
        taken.map(({ write }) => write.transaction === true && write.statements > 0),
      ),
      ...choice,
      transaction: this.#config.writeQueueTransaction,
      senders: taken.map(({ write }) => ({
        authorization: write.caller.authorization,
        client: write.client,
        tableRules: write.tableRules,
      })),
      sequenceNumber: taken.at(-1)?.sequenceNumber ?? 0n,
    };
    for (const { write } of taken) if (write.body.length >= freedBytesMin) freeBytes(write.body);
    return writer.write(batch, this.#stop.signal);
  }

  #finish(taken: readonly QueueItem[], end: BatchOutcome): void {
    if (end.type === "lost") {
      const numbers = `${taken[0]?.sequenceNumber} to ${taken.at(-1)?.sequenceNumber}`;
      this.#log.log("queue", `whether queued writes ${numbers} were carried out is unknown: ${end.reason}`);
      for (const { ended } of taken) ended?.(errorReply(unknownOutcome(end.reason)));
      return;
    }
    const faults: (string | undefined)[] = [];
    for (const [message, positions] of end.faults) for (const position of positions) faults[position] = message;
    this.#logErrors(taken, end.faults);
    for (const [position, { sequenceNumber, ended }] of taken.entries()) {
      if (sequenceNumber > this.#highestWritten) this.#highestWritten = sequenceNumber;
      ended?.({ type: "queued", sequenceNumber, error: faults[position] ?? null });
    }
  }

  /** Logs failures, since most clients don't wait for them. At most one line per `logIntervalMs`, so that no client can flood the log. */
  #logErrors(taken: readonly QueueItem[], faults: BatchErrors): void {
    const [first] = faults;
    if (first === undefined) return;
    for (const { length } of faults.values()) {
      this.#metrics.http.queued_executions_rejected += length;
      this.#unloggedFailures += length;
    }
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs < this.#nextLogMs) return;
    const [message, positions] = first;
    const others = this.#unloggedFailures === 1 ? "" : `, and ${this.#unloggedFailures - 1} others failed`;
    const item = taken[positions[0] ?? 0];
    void andThen(item === undefined ? null : (this.#writer?.userOf(item.write.caller) ?? null), (user) => {
      const fields = logFields({ user, db: item?.write.database });
      const reason = logPhrase(withoutQuotedValues(message));
      this.#log.log("queue", `queued write ${item?.sequenceNumber} failed:${fields} ${reason}${others}`);
    });
    this.#unloggedFailures = 0;
    this.#nextLogMs = nowMs + logIntervalMs;
  }
}

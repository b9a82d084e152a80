import { joinBytes, type LogIndex, logIndex } from "../base/mod.ts";
import { type Clock, delay, type Timers, unlessAborted, yieldToEvents } from "../ports/mod.ts";
import type { RowChanges } from "../service/mod.ts";
import { ChangeReader, type ChangeSelection, CommitWriter } from "./commit-writer.ts";
import type { TableFilter } from "./copy-resets.ts";
import { type UnreportedTables, virtualTableOf } from "./unreported-tables.ts";
import type { WebhookPlan } from "./webhook-plan.ts";

/** Changes for one request. */
export interface WebhookBatch {
  readonly body: Uint8Array<ArrayBuffer>;
  /** Number of items in the payload. */
  readonly events: number;
}

type Ports = { readonly clock: Clock; readonly timers: Timers; readonly unreported: UnreportedTables };
/** Where delivery starts. `isUnrelated` means that the data up to that entry doesn't follow from what the receiver has got. */
export interface WebhookStart {
  readonly after: LogIndex;
  readonly isUnrelated: boolean;
}

/** Called if the changes before entry `oldest` are missing. */
type OnLost = (oldest: LogIndex) => void;

/** A larger commit becomes several items, and a larger batch several requests. */
const bytesMax = 1024 * 1024;
const partLimits = { rowsMax: Number.POSITIVE_INFINITY, bytesMax };
/** Maximum duration of one wait, after which it is restarted. */
const idleMsMax = 60_000;
const encoder = new TextEncoder();
const comma = encoder.encode(",");
const tail = encoder.encode("]}");

/**
 * Collects committed changes into batches. Three positions advance, always with `confirmedIndex <= batchedIndex <= readPosition.index`:
 * - `confirmedIndex`: all changes through this entry are acknowledged or skipped. It is saved, so that the next leader resumes after it.
 * - `batchedIndex`: all changes through this entry are in a batch or skipped. It becomes `confirmedIndex` when the batch is acknowledged.
 * - `readPosition`: where reading continues, possibly inside a commit. Only this one passes trailing entries that changed no rows.
 */
export class WebhookBatches {
  readonly #rows: RowChanges;
  readonly #ports: Ports;
  readonly #plan: WebhookPlan;
  readonly #selection: ChangeSelection;
  readonly #writer = new CommitWriter();
  readonly #head: Uint8Array;
  readonly #onLost: OnLost;
  #readPosition: { readonly index: LogIndex; readonly row: number; readonly isBegun: boolean };
  /** The reader of a partly written piece. */
  #reader: ChangeReader | null = null;
  #batchedIndex: LogIndex;
  #confirmedIndex: LogIndex;
  /** The state of the reset that precedes all changes if the start is unrelated. */
  #opening: "due" | "batched" | "done";

  /** `nodeId` identifies the leader that sends the batches. */
  constructor(plan: WebhookPlan, nodeId: string, start: WebhookStart, rows: RowChanges, ports: Ports, onLost: OnLost) {
    const { after, isUnrelated } = start;
    const { tables, rowIdsOnly, serviceId } = plan;
    this.#rows = rows;
    this.#ports = ports;
    this.#plan = plan;
    const hasTable: TableFilter = (table) => {
      if (tables === null) return !table.isInternal;
      // The filter applies to all databases and to future tables, so a virtual table is noticed when its shadow tables change.
      const virtual = virtualTableOf(table);
      if (virtual !== null && tables.test(virtual)) ports.unreported.warn(virtual);
      return tables.test(table.name);
    };
    this.#selection = { hasDatabase: () => true, hasTable, hasSchema: false, rowIdsOnly, exact: false };
    const service = serviceId === "" ? "" : `"service_id":${JSON.stringify(serviceId)},`;
    this.#head = encoder.encode(`{${service}"node_id":${JSON.stringify(nodeId)},"payload":[`);
    this.#onLost = onLost;
    this.#readPosition = { index: after, row: 0, isBegun: false };
    this.#batchedIndex = after;
    this.#confirmedIndex = after;
    this.#opening = isUnrelated ? "due" : "done";
  }

  /** The entry from which lag is measured. Unlike `confirmedIndex`, it doesn't count entries that changed no rows as lag. */
  get doneIndex(): LogIndex {
    return this.#confirmedIndex === this.#batchedIndex ? this.#readPosition.index : this.#confirmedIndex;
  }

  get confirmedIndex(): LogIndex {
    return this.#confirmedIndex;
  }

  /** False until the opening reset is acknowledged, because the next leader sends it only if no position is saved. */
  get maySave(): boolean {
    return this.#opening === "done";
  }

  /** Called when the receiver has acknowledged the last batch. */
  confirm(): void {
    this.#opening = "done";
    this.#confirmedIndex = this.#batchedIndex;
  }

  /** Resolves once a batch is full or its first change has waited long enough, or to null if the signal aborts. */
  async next(signal: AbortSignal): Promise<WebhookBatch | null> {
    try {
      // A read may wait for an absent member that has the changes.
      const items = await unlessAborted(signal, this.#collect(signal));
      const separated = items.flatMap((item, nth) => (nth === 0 ? [item] : [comma, item]));
      return signal.aborted ? null : { body: joinBytes([this.#head, ...separated, tail]), events: items.length };
    } catch (error) {
      if (signal.aborted) return null;
      throw error;
    }
  }

  async #collect(signal: AbortSignal): Promise<readonly Uint8Array[]> {
    let idle = new AbortController();
    const wake = (): void => idle.abort();
    const unsubscribe = this.#rows.onCommit(wake);
    signal.addEventListener("abort", wake);
    try {
      const { clock, timers } = this.#ports;
      const { batchCommitsMax, batchDelayMs } = this.#plan;
      const items: Uint8Array[] = [];
      let [commits, sizeBytes, endMs] = [0, 0, Number.POSITIVE_INFINITY];
      while (commits < batchCommitsMax && sizeBytes < bytesMax && !signal.aborted) {
        if (idle.signal.aborted) idle = new AbortController();
        const item = await this.#readItem(signal);
        if (item === "end") {
          const waitMs = Math.min(idleMsMax, endMs - clock.monotonicMs());
          if (waitMs <= 0) break;
          await delay(timers, waitMs, idle.signal);
        } else if (item === "skipped") {
          if (items.length === 0) this.confirm();
          // Yield to other work while skipping filtered-out changes.
          await yieldToEvents(timers);
        } else {
          if (items.length === 0) endMs = clock.monotonicMs() + batchDelayMs;
          items.push(item);
          sizeBytes += item.length;
          if (!this.#readPosition.isBegun) commits++;
        }
      }
      return items;
    } finally {
      unsubscribe();
      signal.removeEventListener("abort", wake);
    }
  }

  /** Returns the next item, "skipped" if the next changes are filtered out, or "end" if there are no more. */
  async #readItem(signal: AbortSignal): Promise<Uint8Array | "skipped" | "end"> {
    if (this.#opening === "due") {
      this.#opening = "batched";
      return this.#resetAt(this.#readPosition.index, "cluster");
    }
    const read = this.#reader ?? (await this.#rows.read(this.#readPosition));
    // A read can outlast the leadership, and its result is then the next leader's to report.
    signal.throwIfAborted();
    this.#reader = null;
    switch (read.type) {
      case "rows": {
        const reader = read instanceof ChangeReader ? read : new ChangeReader(read, this.#readPosition.row);
        const { isBegun } = this.#readPosition;
        const { json, next, hasMore } = this.#writer.write(reader, this.#selection, partLimits, isBegun);
        if (!reader.isAtEnd) this.#reader = reader;
        this.#readPosition = { ...next, isBegun: hasMore && (isBegun || json !== null) };
        this.#batchedIndex = next.index;
        return json ?? "skipped";
      }
      case "loaded":
        return this.#resetAt(read.index, "load");
      case "missing":
        this.#onLost(read.oldest);
        return this.#resetAt(logIndex(read.oldest - 1), "gap");
      case "end":
        if (read.index > this.#readPosition.index && this.#readPosition.row === 0)
          this.#readPosition = { ...this.#readPosition, index: read.index };
        return "end";
    }
  }

  /** Moves behind the entry, and returns an item that resets all databases. No commit time is recorded for these, so it has the current time. */
  #resetAt(index: LogIndex, reason: "load" | "gap" | "cluster"): Uint8Array {
    this.#readPosition = { index, row: 0, isBegun: false };
    this.#batchedIndex = index;
    const item = { index, commit_timestamp: this.#ports.clock.nowMs(), events: [], reset: [{ reason, at: 0 }] };
    return encoder.encode(JSON.stringify(item));
  }
}

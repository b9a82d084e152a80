import { joinBytes, type LogIndex, logIndex } from "../base/mod.ts";
import { type Clock, delay, endOfTurn, type Timers } from "../ports/mod.ts";
import type { RowChanges } from "../service/mod.ts";
import type { ChangedTable } from "../storage/rows/mod.ts";
import { ChangeReader, type ChangeSelection, CommitWriter } from "./commit-writer.ts";
import type { WebhookPlan } from "./webhook-plan.ts";

/** Changes for one request. */
export interface WebhookBatch {
  readonly body: Uint8Array<ArrayBuffer>;
  /** Number of items in the payload. */
  readonly events: number;
}

/** A larger commit becomes several items, and a larger batch several requests. */
const bytesMax = 1024 * 1024;
const partLimits = { rowsMax: Number.POSITIVE_INFINITY, bytesMax };
/** Maximum duration of one wait, after which it is restarted. */
const idleMsMax = 60_000;
const encoder = new TextEncoder();
const comma = encoder.encode(",");
const tail = encoder.encode("]}");

/** Collects committed changes into batches, starting at a given position. */
export class WebhookBatches {
  readonly #rows: RowChanges;
  readonly #ports: { readonly clock: Clock; readonly timers: Timers };
  readonly #plan: WebhookPlan;
  readonly #selection: ChangeSelection;
  readonly #writer = new CommitWriter();
  readonly #head: Uint8Array;
  /** Called if changes are missing. */
  readonly #lost: (oldest: LogIndex) => void;
  #place: { readonly index: LogIndex; readonly row: number; readonly isBegun: boolean };
  /** The reader of a partly written piece. */
  #reader: ChangeReader | null = null;
  /** The last entry read so far that changed rows. */
  #throughIndex: LogIndex;
  #confirmedIndex: LogIndex;

  /** `nodeId` identifies the leader that sends the batches. */
  constructor(
    plan: WebhookPlan,
    nodeId: string,
    after: LogIndex,
    rows: RowChanges,
    ports: { readonly clock: Clock; readonly timers: Timers },
    lost: (oldest: LogIndex) => void,
  ) {
    const { tables, rowIdsOnly, serviceId } = plan;
    this.#rows = rows;
    this.#ports = ports;
    this.#plan = plan;
    this.#selection = {
      hasDatabase: () => true,
      hasTable: ({ name, isInternal }: ChangedTable) => (tables === null ? !isInternal : tables.test(name)),
      hasSchema: false,
      rowIdsOnly,
      exact: false,
    };
    const service = serviceId === "" ? "" : `"service_id":${JSON.stringify(serviceId)},`;
    this.#head = encoder.encode(`{${service}"node_id":${JSON.stringify(nodeId)},"payload":[`);
    this.#lost = lost;
    this.#place = { index: after, row: 0, isBegun: false };
    this.#throughIndex = after;
    this.#confirmedIndex = after;
  }

  /** Like `confirmedIndex`, but also advances past entries that changed no rows. */
  get doneIndex(): LogIndex {
    return this.#confirmedIndex === this.#throughIndex ? this.#place.index : this.#confirmedIndex;
  }

  /** Everything up to this entry has been acknowledged or filtered out. */
  get confirmedIndex(): LogIndex {
    return this.#confirmedIndex;
  }

  /** Called when the receiver has acknowledged the last batch. */
  confirm(): void {
    this.#confirmedIndex = this.#throughIndex;
  }

  /** Resolves once a batch is full or its first change has waited long enough, or to null if the signal aborts. */
  async next(signal: AbortSignal): Promise<WebhookBatch | null> {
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
        const item = await this.#item();
        if (item === "end") {
          const waitMs = Math.min(idleMsMax, endMs - clock.monotonicMs());
          if (waitMs <= 0) break;
          await delay(timers, waitMs, idle.signal);
        } else if (item === null) {
          if (items.length === 0) this.confirm();
          // Yield to other work while skipping filtered-out changes.
          await endOfTurn(timers);
        } else {
          if (items.length === 0) endMs = clock.monotonicMs() + batchDelayMs;
          items.push(item);
          sizeBytes += item.length;
          if (!this.#place.isBegun) commits++;
        }
      }
      return signal.aborted ? null : { body: this.#bodyOf(items), events: items.length };
    } finally {
      unsubscribe();
      signal.removeEventListener("abort", wake);
    }
  }

  /** Returns the next item, null if the next changes are filtered out, or "end" if there are no more. */
  async #item(): Promise<Uint8Array | "end" | null> {
    const read = this.#reader ?? (await this.#rows.read(this.#place));
    this.#reader = null;
    switch (read.type) {
      case "rows": {
        const reader = read instanceof ChangeReader ? read : new ChangeReader(read, this.#place.row);
        const { json, next, hasMore } = this.#writer.write(reader, this.#selection, partLimits, this.#place.isBegun);
        if (!reader.isAtEnd) this.#reader = reader;
        this.#place = { ...next, isBegun: hasMore && (this.#place.isBegun || json !== null) };
        this.#throughIndex = next.index;
        return json;
      }
      case "loaded":
        this.#skipTo(read.index);
        return null;
      case "missing":
        this.#lost(read.oldest);
        this.#skipTo(logIndex(read.oldest - 1));
        return null;
      case "end":
        if (read.index > this.#place.index && this.#place.row === 0)
          this.#place = { ...this.#place, index: read.index };
        return "end";
    }
  }

  #skipTo(index: LogIndex): void {
    this.#place = { index, row: 0, isBegun: false };
    this.#throughIndex = index;
  }

  #bodyOf(items: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
    const separated = items.flatMap((item, nth) => (nth === 0 ? [item] : [comma, item]));
    return joinBytes([this.#head, ...separated, tail]);
  }
}

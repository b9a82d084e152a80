import { joinBytes } from "../base/mod.ts";
import type { ChangesCall, RowChanges, RowPosition } from "../service/mod.ts";
import type { ChangedTable, ResetReason } from "../storage/rows/mod.ts";
import { ChangeReader, type ChangeSelection, CommitWriter } from "./commit-writer.ts";
import { type EventFormat, encodeEvent, eventId, type FeedHistory } from "./event-text.ts";

/** Size limits for one part of a commit, and for one batch of events sent to a client. */
const partLimits = { rowsMax: 1_000, bytesMax: 256 * 1024 };
/** Limits on the entries and parts read for one batch, and on the size of their changes, including filtered-out ones. */
const readsMax = 1_000;
const readBytesMax = 1024 * 1024;
/** Maximum number of partly sent pieces to keep in memory, at about 1 MiB each. */
const begunPiecesMax = 8;
const batchesMax = 1_000;

/** The changes that a client has asked for, and their format. */
export class FeedForm implements ChangeSelection {
  readonly hasSchema = true;
  readonly rowIdsOnly: boolean;
  readonly exact: boolean;
  readonly format: EventFormat;
  /** Equal for clients that get the same bytes. */
  readonly key: string;
  readonly #database: string | null;
  readonly #tables: ReadonlySet<string> | null;

  constructor(call: Omit<ChangesCall, "lastEventId" | "since" | "isAllowed">) {
    const { database = null, tables, rowIdsOnly, exact, format } = call;
    const names = tables?.map((name) => name.toLowerCase()).sort() ?? null;
    this.rowIdsOnly = rowIdsOnly;
    this.exact = exact;
    this.format = format;
    this.key = JSON.stringify([database, names, rowIdsOnly, exact, format]);
    this.#database = database;
    this.#tables = names && new Set(names);
  }

  hasDatabase(name: string | null): boolean {
    return name === this.#database;
  }

  hasTable({ name, isInternal }: Pick<ChangedTable, "name" | "isInternal">): boolean {
    return this.#tables === null ? !isInternal : this.#tables.has(name.toLowerCase());
  }
}

export interface FeedNode extends FeedHistory {
  readonly rowChanges: RowChanges;
}

/** A client's position in the feed. */
export interface FeedPlace extends RowPosition {
  /** Whether the client has received part of the next commit and is waiting for its final part. */
  readonly isBegun: boolean;
}

/** The events that follow a position. */
interface FeedBatch {
  /** May be empty. */
  readonly events: Uint8Array<ArrayBuffer>;
  readonly next: FeedPlace;
  /** Whether `next` was the end of the feed when the batch was read. */
  readonly isNewest: boolean;
  /** Present if the events end with a reset because the database was dropped or renamed. */
  readonly isDropped?: true;
}

const encoder = new TextEncoder();
const keyOf = ({ index, row }: RowPosition): string => `${index}.${row}`;

/** Encodes the events of `/db/changes`. Clients with the same position and format share the encoded bytes. */
export class ChangeFeed {
  readonly #node: FeedNode;
  readonly #bytesMax: number;
  readonly #writer = new CommitWriter();
  /** Batches being read, by position and format. They may miss commits that arrive during the read. */
  readonly #running = new Map<string, Promise<FeedBatch>>();
  /** A cache of the newest batches, which other clients are likely to need. */
  readonly #made = new Map<string, FeedBatch>();
  #madeBytes = 0;
  readonly #begunPieces = new Map<string, ChangeReader>();

  /** `bytesMax` is the memory limit for cached batches. */
  constructor(node: FeedNode, bytesMax: number) {
    this.#node = node;
    this.#bytesMax = bytesMax;
  }

  /** Must be called after each commit, before the next `read`. */
  committed(): void {
    this.#running.clear();
  }

  /** Frees the cached events. Called when the last client has left. */
  release(): void {
    this.#made.clear();
    this.#madeBytes = 0;
    this.#begunPieces.clear();
  }

  /** Returns the events that follow `place`. */
  read(place: FeedPlace, form: FeedForm): Promise<FeedBatch> {
    const key = `${keyOf(place)} ${place.isBegun} ${form.key}`;
    const made = this.#made.get(key);
    if (made !== undefined) return Promise.resolve(made);
    const running = this.#running.get(key);
    if (running !== undefined) return running;
    const batch = this.#make(place, form).finally(() => {
      if (this.#running.get(key) === batch) this.#running.delete(key);
    });
    this.#running.set(key, batch);
    batch.then(
      (made) => this.#keep(key, made, place),
      () => undefined,
    );
    return batch;
  }

  /** Returns the event that reports a client's current position. */
  position(place: RowPosition, { format }: FeedForm): Uint8Array<ArrayBuffer> {
    return this.#event(format, "position", place, { index: place.index });
  }

  /** Returns the event that tells a client that its copy may be wrong. */
  reset(
    place: RowPosition,
    { format }: FeedForm,
    why: { readonly reason: "gap" | "cluster" | ResetReason; readonly oldest?: number },
  ): Uint8Array<ArrayBuffer> {
    return this.#event(format, "reset", place, { index: place.index, ...why });
  }

  #event(format: EventFormat, type: string, place: RowPosition, data: object): Uint8Array<ArrayBuffer> {
    const id = eventId(place, this.#node);
    return encodeEvent(format, { type, id, data: encoder.encode(JSON.stringify(data)) });
  }

  #keep(key: string, batch: FeedBatch, from: FeedPlace): void {
    if (keyOf(batch.next) === keyOf(from) || this.#made.has(key)) return;
    // More changes may be committed before another client gets this batch.
    this.#made.set(key, { ...batch, isNewest: false });
    this.#madeBytes += batch.events.length;
    for (const [oldest, { events }] of this.#made) {
      if (this.#madeBytes <= this.#bytesMax && this.#made.size <= batchesMax) break;
      this.#made.delete(oldest);
      this.#madeBytes -= events.length;
    }
  }

  async #make(from: FeedPlace, form: FeedForm): Promise<FeedBatch> {
    const events: Uint8Array[] = [];
    let [sizeBytes, readBytes] = [0, 0];
    let place = from;
    let isNewest = false;
    const add = (event: Uint8Array): void => {
      events.push(event);
      sizeBytes += event.length;
    };
    const isFull = (): boolean => sizeBytes >= partLimits.bytesMax || readBytes >= readBytesMax;
    for (let reads = 0; reads < readsMax && !isFull() && !isNewest; reads++) {
      const read = this.#takeBegun(place) ?? (await this.#node.rowChanges.read(place));
      switch (read.type) {
        case "rows": {
          const reader = read instanceof ChangeReader ? read : new ChangeReader(read, place.row);
          const { json, next, hasMore, reset } = this.#writer.write(reader, form, partLimits, place.isBegun);
          readBytes += reader.piece.changes.length;
          if (!reader.isAtEnd && reset === undefined) this.#begin(next, reader);
          place = { ...next, isBegun: hasMore && (place.isBegun || json !== null) };
          const id = eventId(place, this.#node);
          if (json !== null) add(encodeEvent(form.format, { type: "commit", id, data: json }));
          if (reset !== undefined) add(this.reset(place, form, { reason: reset }));
          if (reset === "dropped") return { events: joinBytes(events), next: place, isNewest, isDropped: true };
          break;
        }
        case "loaded":
          place = { index: read.index, row: 0, isBegun: false };
          add(this.reset(place, form, { reason: "load" }));
          break;
        case "missing":
          place = { index: read.newest, row: 0, isBegun: false };
          add(this.reset(place, form, { reason: "gap", oldest: read.oldest }));
          break;
        case "end":
          if (read.index > place.index && place.row === 0) place = { ...place, index: read.index };
          isNewest = true;
      }
    }
    return { events: joinBytes(events), next: place, isNewest };
  }

  /** Returns a reader for the rest of a partly sent piece. */
  #takeBegun(place: RowPosition): ChangeReader | null {
    const key = keyOf(place);
    const reader = this.#begunPieces.get(key) ?? null;
    this.#begunPieces.delete(key);
    return reader;
  }

  #begin(place: RowPosition, reader: ChangeReader): void {
    this.#begunPieces.set(keyOf(place), reader);
    const [oldest = ""] = this.#begunPieces.keys();
    if (this.#begunPieces.size > begunPiecesMax) this.#begunPieces.delete(oldest);
  }
}

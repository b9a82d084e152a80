import { joinBytes, type LogIndex } from "../base/mod.ts";
import { type ConnectionInfo, endOfTurn, type Timers } from "../ports/mod.ts";
import type { ChangesCall, RowPosition } from "../service/mod.ts";
import { type ChangeFeed, FeedForm, type FeedPlace } from "./change-feed.ts";
import type { EventSource } from "./event-stream.ts";

/** Called by a client of `/db/changes`. */
export interface FollowingClientEvents {
  /** Returns the newest committed entry on this node. */
  index(): LogIndex;
  /** There may be something to send. */
  changed(): void;
  failed(error: unknown): void;
  /** The database of a bound user has lost its name. */
  dropped(): void;
  closed(): void;
}

/** Beginning of a stream. `reset`: why the client's copy is wrong, or null. */
export interface StreamStart {
  readonly place: RowPosition;
  readonly reset: Parameters<ChangeFeed["reset"]>[2] | null;
}

/** One client of `/db/changes`. It holds one batch of events at most, and reads the next when the client has taken that. */
export class FollowingClient implements EventSource {
  readonly #call: ChangesCall;
  readonly #connection: ConnectionInfo;
  readonly #feed: ChangeFeed;
  readonly #form: FeedForm;
  readonly #timers: Timers;
  readonly #events: FollowingClientEvents;
  #place: FeedPlace;
  /** The first event of a client whose copy is wrong. */
  #reset: Uint8Array<ArrayBuffer>;
  /** Events that wait for the client. */
  #ready: Uint8Array<ArrayBuffer> | null = null;
  #hasBegun = false;
  #isReading = false;
  #isClosed = false;
  /** Whether something was committed since the read in progress has begun. */
  #isStale = false;

  constructor(
    call: ChangesCall,
    { place, reset }: StreamStart,
    connection: ConnectionInfo,
    { feed, timers }: { readonly feed: ChangeFeed; readonly timers: Timers },
    events: FollowingClientEvents,
  ) {
    this.#call = call;
    this.#connection = connection;
    this.#feed = feed;
    this.#form = new FeedForm(call);
    this.#timers = timers;
    this.#events = events;
    // With an ID of a row, the client has the part before it.
    this.#place = { ...place, isBegun: place.row > 0 };
    this.#reset = reset === null ? new Uint8Array(0) : feed.reset(place, this.#form, reset);
  }

  /** Whether this node lacks the entry after which the client's changes begin. */
  get isAhead(): boolean {
    return !this.#hasBegun && !this.#isClosed && this.#place.index > this.#events.index();
  }

  /** The client's place does not exist, so it begins at the newest entry. */
  restart(): void {
    const index = this.#events.index();
    this.#place = { index, row: 0, isBegun: false };
    this.#reset = this.#feed.reset(this.#place, this.#form, { reason: "gap", oldest: index });
    this.#events.changed();
  }

  /** Something was committed. */
  committed(): void {
    this.#isStale = true;
    this.#events.changed();
  }

  /** See `EventSource`. */
  next(): Uint8Array<ArrayBuffer> | null {
    if (this.isAhead) return null;
    if (!this.#hasBegun) {
      this.#hasBegun = true;
      return joinBytes([this.#reset, this.#feed.position(this.#place, this.#form)]);
    }
    const events = this.#ready;
    this.#ready = null;
    if (events === null) void this.#read();
    return events;
  }

  /** See `EventSource`. The place is already behind events that wait, and a client that had it would miss them. */
  position(): Uint8Array<ArrayBuffer> | null {
    return this.#hasBegun && this.#ready === null ? this.#feed.position(this.#place, this.#form) : null;
  }

  isAllowed(): Promise<boolean> {
    return this.#call.isAllowed();
  }

  isGone(): boolean {
    return this.#connection.isClosed();
  }

  closed(): void {
    this.#isClosed = true;
    this.#events.closed();
  }

  /** Reads until there is an event, or nothing more. */
  async #read(): Promise<void> {
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      for (let isNewest = false; !isNewest && this.#ready === null && !this.#isClosed; ) {
        this.#isStale = false;
        const batch = await this.#feed.read(this.#place, this.#form);
        this.#place = batch.next;
        if (batch.events.length > 0) this.#ready = batch.events;
        // It stays in the state of reading, so that it gets nothing of the next database with that name.
        if (batch.isDropped && this.#call.isConfined) return this.#events.dropped();
        isNewest = batch.isNewest && !this.#isStale;
        // The node's other work runs between two batches while a client catches up.
        if (!batch.isNewest) await endOfTurn(this.#timers);
      }
      this.#isReading = false;
      if (this.#ready !== null) this.#events.changed();
    } catch (error) {
      this.#events.failed(error);
    }
  }
}

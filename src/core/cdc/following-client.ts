import { joinBytes, type LogIndex } from "../base/mod.ts";
import { type ConnectionInfo, type Timers, yieldToEvents } from "../ports/mod.ts";
import type { ChangesCall, RowPosition } from "../service/mod.ts";
import { type ChangeFeed, FeedForm, type FeedPlace } from "./change-feed.ts";
import type { EventSource } from "./event-stream.ts";

interface FollowingClientEvents {
  /** Returns the newest committed entry on this node. */
  index(): LogIndex;
  /** There may be something to send. */
  changed(): void;
  failed(error: unknown): void;
  /** The database to which the user is restricted was dropped or renamed. */
  dropped(): void;
  closed(): void;
}

/** Where a stream starts. `reset` is the reason why the client's copy is invalid, or null. */
export interface StreamStart {
  readonly place: RowPosition;
  readonly reset: Parameters<ChangeFeed["reset"]>[2] | null;
}

/** One client of `/db/changes`. It buffers at most one batch, and reads the next only after the client has consumed it. */
export class FollowingClient implements EventSource {
  readonly #call: ChangesCall;
  readonly #connection: ConnectionInfo;
  readonly #feed: ChangeFeed;
  readonly #form: FeedForm;
  readonly #timers: Timers;
  readonly #events: FollowingClientEvents;
  #place: FeedPlace;
  /** The reset event, which is sent first if the client's copy is invalid. */
  #reset: Uint8Array<ArrayBuffer>;
  /** Events that are ready to be sent. */
  #ready: Uint8Array<ArrayBuffer> | null = null;
  #hasBegun = false;
  #isReading = false;
  #isClosed = false;
  /** Whether anything was committed since the current read began. */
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
    // An ID that points into a commit means that the client already has the earlier parts.
    this.#place = { ...place, isBegun: place.row > 0 };
    this.#reset = reset === null ? new Uint8Array(0) : feed.reset(place, this.#form, reset);
  }

  /** Whether the client's position is ahead of this node's log. */
  get isAhead(): boolean {
    return !this.#hasBegun && !this.#isClosed && this.#place.index > this.#events.index();
  }

  /** Restarts at the newest entry, because the client's position is invalid. */
  restart(reason: "gap" | "cluster"): void {
    const index = this.#events.index();
    this.#place = { index, row: 0, isBegun: false };
    this.#reset = this.#feed.reset(this.#place, this.#form, reason === "gap" ? { reason, oldest: index } : { reason });
    if (this.#hasBegun) this.#ready = this.#reset;
    this.#events.changed();
  }

  /** Something was committed. */
  committed(): void {
    this.#isStale = true;
    this.#events.changed();
  }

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

  /** See `EventSource`. `#place` is already past any buffered events, so a client resuming from it would miss them. */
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

  /** Reads until there is an event to send or the feed is exhausted. */
  async #read(): Promise<void> {
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      for (let isNewest = false; !isNewest && this.#ready === null && !this.#isClosed;) {
        this.#isStale = false;
        const from = this.#place;
        const batch = await this.#feed.read(from, this.#form);
        // The client was restarted meanwhile.
        if (this.#place !== from) continue;
        this.#place = batch.next;
        if (batch.events.length > 0) this.#ready = batch.events;
        // Stay in the reading state, so that the client never sees a later database with the same name.
        if (batch.isDropped && this.#call.isConfined) return this.#events.dropped();
        isNewest = batch.isNewest && !this.#isStale;
        // While a client catches up, yield to other work between batches.
        if (!batch.isNewest) await yieldToEvents(this.#timers);
      }
      this.#isReading = false;
      if (this.#ready !== null) this.#events.changed();
    } catch (error) {
      this.#events.failed(error);
    }
  }
}

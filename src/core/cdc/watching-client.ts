import { joinBytes, type LogIndex } from "../base/mod.ts";
import type { ConnectionInfo } from "../ports/mod.ts";
import type { WatchCall } from "../service/mod.ts";
import type { EventSource } from "./event-stream.ts";
import { encodeEvent } from "./event-text.ts";
import type { LiveQuery, Watcher } from "./live-query.ts";
import type { QueryResult } from "./query-result.ts";

const encoder = new TextEncoder();

interface WatchingClientEvents {
  /** Returns the newest committed entry on this node. */
  index(): LogIndex;
  /** There may be something to send. */
  changed(): void;
  closed(): void;
}

/** One client of `/db/watch`, with the results last sent to it. A slow client skips intermediate results. */
export class WatchingClient implements EventSource, Watcher {
  readonly intervalMs: number;
  readonly refreshMs: number;
  /** Resolves once each query has run. */
  readonly ready: Promise<void>;
  readonly #call: WatchCall;
  readonly #connection: ConnectionInfo;
  readonly #queries: readonly LiveQuery[];
  readonly #events: WatchingClientEvents;
  readonly #sent: (QueryResult | null)[];
  readonly #ready = Promise.withResolvers<void>();
  #hasBegun = false;

  constructor(
    call: WatchCall,
    connection: ConnectionInfo,
    queries: readonly LiveQuery[],
    events: WatchingClientEvents,
  ) {
    this.intervalMs = call.intervalMs;
    this.refreshMs = call.refreshMs ?? Number.POSITIVE_INFINITY;
    this.ready = this.#ready.promise;
    this.#call = call;
    this.#connection = connection;
    this.#queries = queries;
    this.#events = events;
    this.#sent = queries.map(() => null);
    for (const query of queries) query.watchers.add(this);
    this.changed();
  }

  changed(): void {
    if (!this.#queries.every(({ result }) => result !== null)) return;
    this.#ready.resolve();
    this.#events.changed();
  }

  /** See `EventSource`. Skips results that the client already received on an earlier stream. */
  next(): Uint8Array<ArrayBuffer> | null {
    const { lastEventId } = this.#call;
    const events: Uint8Array[] = [];
    const position = this.#hasBegun ? null : this.position();
    if (position !== null) events.push(position);
    for (const [number, { result }] of this.#queries.entries()) {
      const sent = this.#sent[number] ?? null;
      if (result === null || result.isSame(sent)) continue;
      this.#sent[number] = result;
      const hasIt = !this.#hasBegun && lastEventId !== null && result.isIdentifiedBy(lastEventId, number);
      if (!hasIt) events.push(result.event(this.#call, number, sent));
    }
    this.#hasBegun = true;
    return events.length === 0 ? null : joinBytes(events);
  }

  position(): Uint8Array<ArrayBuffer> | null {
    if (!this.#call.hasPositions) return null;
    const data = encoder.encode(JSON.stringify({ index: this.#events.index() }));
    return encodeEvent(this.#call.format, { type: "position", id: null, data });
  }

  isAllowed(): Promise<boolean> {
    return this.#call.isAllowed();
  }

  isGone(): boolean {
    return this.#connection.isClosed();
  }

  closed(): void {
    this.#ready.resolve();
    for (const query of this.#queries) query.watchers.delete(this);
    this.#events.closed();
  }
}

import { mayTakeMore } from "../base/mod.ts";
import type { Timers } from "../ports/mod.ts";
import type { EventsReply } from "../service/mod.ts";
import { unavailable } from "../sql/results/mod.ts";
import { type EndReason, type EventSource, EventStream } from "./event-stream.ts";
import type { EventFormat } from "./event-text.ts";

/** The source for a stream that ends without sending any events. */
const silence: EventSource = {
  next: () => null,
  position: () => null,
  isAllowed: () => Promise.resolve(true),
  isGone: () => false,
  closed: () => undefined,
};

const messages: Readonly<Record<EndReason, string>> = {
  stopping: "the node is stopping",
  busy: "too many streams",
  denied: "unauthorized: the credentials no longer grant access to this stream",
  unavailable: "row changes are not available",
};

/** All event streams of a node, which share one limit on their number. */
export class EventStreams {
  readonly #streamsMax: number;
  readonly #timers: Timers;
  readonly #streams = new Set<EventStream>();
  /** The number of open streams of each named database that has any. */
  readonly #counts = new Map<string, number>();
  readonly #stopping = new AbortController();

  constructor(streamsMax: number, timers: Timers) {
    this.#streamsMax = streamsMax;
    this.#timers = timers;
  }

  /** Returns why no stream can start now, or null. A named database may use at most as many slots as it leaves free. */
  refusal(database?: string): EndReason | null {
    if (this.stopping.aborted) return "stopping";
    const own = database === undefined ? 0 : (this.#counts.get(database) ?? 0);
    return mayTakeMore(own, this.#streamsMax - this.#streams.size) ? null : "busy";
  }

  /** Aborted when the node begins to stop. */
  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  open(format: EventFormat, source: EventSource, database?: string): EventStream {
    const stream = new EventStream(format, source, this.#timers, () => {
      if (this.#streams.delete(stream)) this.#count(database, -1);
    });
    this.#streams.add(stream);
    this.#count(database, 1);
    return stream;
  }

  #count(database: string | undefined, change: number): void {
    if (database === undefined) return;
    const count = (this.#counts.get(database) ?? 0) + change;
    if (count === 0) this.#counts.delete(database);
    else this.#counts.set(database, count);
  }

  /** Returns a stream that ends immediately, because browsers never reconnect after an error status. */
  refuse(format: EventFormat, reason: EndReason, message?: string): EventsReply {
    if (format === "ndjson") return unavailable(message ?? messages[reason]);
    const stream = new EventStream(format, silence, this.#timers);
    stream.end(reason, message);
    return { type: "stream", body: stream.body };
  }

  /** Ends all streams, and refuses new ones. */
  stop(): void {
    this.#stopping.abort();
    for (const stream of this.#streams) stream.end("stopping");
  }
}

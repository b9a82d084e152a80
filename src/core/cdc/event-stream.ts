import type { Timers } from "../ports/mod.ts";
import { type EventFormat, encodeEvent, streamHead } from "./event-text.ts";

/**
 * Interval at which a stream checks its client and sends its position, whether it is busy or idle. Proxies and browsers close silent
 * connections after about a minute.
 */
const heartbeatMs = 15_000;

const encoder = new TextEncoder();

export type EndReason = "stopping" | "busy" | "denied" | "unavailable";

/** Source of one client's events. */
export interface EventSource {
  /** Returns the events that the client has not received yet, or null if it is up to date. */
  next(): Uint8Array<ArrayBuffer> | null;
  /** Returns the event that reports the client's position, or null if the position is not known yet. */
  position(): Uint8Array<ArrayBuffer> | null;
  /** Whether the client may still receive events. Checked with each heartbeat. */
  isAllowed(): Promise<boolean>;
  /** Whether the client has closed its connection. */
  isGone(): boolean;
  /** The stream has ended. */
  closed(): void;
}

/** A response body of events. For backpressure, it pulls from its source only after the client has read the previous bytes. */
export class EventStream {
  readonly body: ReadableStream<Uint8Array>;
  readonly #format: EventFormat;
  readonly #source: EventSource;
  readonly #timers: Timers;
  readonly #closed: () => void;
  /** Set while the client waits for bytes. */
  #controller: ReadableStreamDefaultController<Uint8Array> | null = null;
  #hasBegun = false;
  #end: Uint8Array<ArrayBuffer> | null = null;
  #isClosed = false;
  #cancelHeartbeat = (): void => {};

  /** `closed` is called when the stream ends, after the source's own `closed`. */
  constructor(format: EventFormat, source: EventSource, timers: Timers, closed = (): void => {}) {
    this.#format = format;
    this.#source = source;
    this.#timers = timers;
    this.#closed = closed;
    this.body = new ReadableStream<Uint8Array>(
      {
        pull: (controller) => {
          this.#controller = controller;
          if (!this.#hasBegun && format === "sse") this.#send(streamHead(format));
          else this.wake();
          this.#hasBegun = true;
        },
        cancel: () => this.#close(),
      },
      { highWaterMark: 0 },
    );
    this.#planHeartbeat();
  }

  /** The source may have something to send. */
  wake(): void {
    if (this.#controller === null || this.#isClosed) return;
    const bytes = this.#source.next();
    if (bytes !== null) this.#send(bytes);
    else if (this.#end !== null) this.#finish(this.#controller, this.#end);
  }

  /** Ends the stream once the source's pending events are sent. `message` is a human-readable explanation. */
  end(reason: EndReason, message?: string): void {
    const data = encoder.encode(JSON.stringify({ reason, message }));
    this.#end ??= encodeEvent(this.#format, { type: "end", id: null, data });
    this.wake();
  }

  #send(bytes: Uint8Array<ArrayBuffer>): void {
    const controller = this.#controller;
    this.#controller = null;
    controller?.enqueue(bytes);
  }

  #finish(controller: ReadableStreamDefaultController<Uint8Array>, event: Uint8Array<ArrayBuffer>): void {
    controller.enqueue(event);
    controller.close();
    this.#close();
  }

  #planHeartbeat(): void {
    if (this.#isClosed) return;
    this.#cancelHeartbeat = this.#timers.after(heartbeatMs, () => this.#beat());
  }

  async #beat(): Promise<void> {
    // The connection may have closed before the body was read.
    if (this.#source.isGone()) this.#close();
    else if (!(await this.#source.isAllowed())) this.end("denied");
    else {
      const position = this.#controller === null || this.#isClosed ? null : this.#source.position();
      if (position !== null) this.#send(position);
      this.#planHeartbeat();
    }
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#controller = null;
    this.#cancelHeartbeat();
    this.#source.closed();
    this.#closed();
  }
}

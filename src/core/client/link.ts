import { closedFailure } from "./failure.ts";
import type { Transport } from "./transport.ts";
import type { HranaRequest } from "./values.ts";

/** The calls of a database on its transport. They are counted, so that `close` can wait for them. */
export class Link {
  readonly #transport: Transport;
  /** For a named database the link of the first one, whose `close` counts here too. */
  readonly #first: Link | null;
  #inFlight = 0;
  #isClosed = false;
  #becameIdle = (): void => undefined;

  constructor(transport: Transport, first: Link | null = null) {
    this.#first = first;
    this.#transport = transport;
  }

  /** Returns the parsed response. Rejects if the request has failed as a whole. `signal` stops it. */
  async send<T>(request: HranaRequest, signal: AbortSignal | null): Promise<T> {
    return (await this.run(() => this.#transport.send(request, signal))) as T;
  }

  /** Sends a request, also after `close`. */
  sendAlways(request: HranaRequest): Promise<unknown> {
    return this.#track(() => this.#transport.send(request, null));
  }

  /** Runs another call of the transport. */
  run<T>(call: () => Promise<T>): Promise<T> {
    this.requireOpen();
    return this.#track(call);
  }

  get isClosed(): boolean {
    return this.#isClosed || this.#first?.isClosed === true;
  }

  requireOpen(): void {
    if (this.isClosed) throw closedFailure();
  }

  async #track<T>(call: () => Promise<T>): Promise<T> {
    this.#inFlight++;
    try {
      return await (this.#first === null ? call() : this.#first.#track(call));
    } finally {
      if (--this.#inFlight === 0) this.#becameIdle();
    }
  }

  /** Refuses new requests. Resolves once all others are answered. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#inFlight === 0) return;
    await new Promise<void>((resolve) => {
      this.#becameIdle = resolve;
    });
  }
}

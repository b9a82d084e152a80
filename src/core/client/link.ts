import { checkedKey, closedFailure, type HranaRequest } from "./calls/mod.ts";
import type { SendOptions, Transport } from "./transport.ts";

/** Tracks a database's calls in flight on its transport, so that `close` can wait for them. */
export class Link {
  readonly #transport: Transport;
  /** For a named database, the link of the default database, whose `close` also closes this one. */
  readonly #root: Link | null;
  #inFlight = 0;
  #isClosed = false;
  #becameIdle = (): void => undefined;

  constructor(transport: Transport, root: Link | null = null) {
    this.#root = root;
    this.#transport = transport;
  }

  /** Returns the parsed response. Rejects if the request fails as a whole or `signal` cancels it. */
  async send<T>(request: HranaRequest, signal: AbortSignal | null, key?: string, options?: SendOptions): Promise<T> {
    return (await this.run(() => this.#transport.send(request, signal, checkedKey(key), options))) as T;
  }

  /** Sends a request even after `close`. */
  sendAlways(request: HranaRequest): Promise<unknown> {
    return this.#track(() => this.#transport.send(request, null));
  }

  /** Runs and tracks any other call on the transport. */
  run<T>(call: () => Promise<T>): Promise<T> {
    this.requireOpen();
    return this.#track(call);
  }

  get direct(): Transport["direct"] {
    return this.isClosed ? null : this.#transport.direct;
  }

  get failovers(): number {
    return this.#transport.failovers ?? 0;
  }

  get isClosed(): boolean {
    return this.#isClosed || this.#root?.isClosed === true;
  }

  requireOpen(): void {
    if (this.isClosed) throw closedFailure();
  }

  async #track<T>(call: () => Promise<T>): Promise<T> {
    this.#inFlight++;
    try {
      return await (this.#root === null ? call() : this.#root.#track(call));
    } finally {
      if (--this.#inFlight === 0) this.#becameIdle();
    }
  }

  /** Refuses new requests, and resolves once those in flight have finished. */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#inFlight === 0) return;
    await new Promise<void>((resolve) => {
      this.#becameIdle = resolve;
    });
  }
}

import type { Entropy } from "../../ports/mod.ts";
import { closedFailure } from "../mod.ts";
import { NodeSocket, type SocketPorts } from "./node-socket.ts";

export type Fetch = (url: string, options: RequestInit) => Promise<Response>;

/** The ports that the client needs, all of which browsers can provide. */
export interface WebPorts extends SocketPorts {
  readonly fetch: Fetch;
  readonly entropy: Entropy;
}

/** How long a response counts as proof that a node is alive. */
const freshMs = 1_000;
/** A health check counts time in steps, so that an application that blocks its own event loop doesn't blame the node. */
const stepMs = 500;

/** Timeouts for a response that stays silent. */
export interface SilenceTimeouts {
  /** The silence before each health check. */
  readonly quietMs: number;
  /** The number of checks after which the connection is considered dead, even if the node is alive. */
  readonly checksMax: number;
}

/** A statement may run for any length of time. */
const endless: SilenceTimeouts = { quietMs: freshMs, checksMax: Number.POSITIVE_INFINITY };

/** A node or load balancer. `fetch` would hang for minutes if its machine is gone, so a silent node gets health checks. */
export class RemoteNode {
  readonly url: string;
  readonly socket: NodeSocket;
  /** Until this time the node is taken to run a release without idempotency keys. */
  keylessUntilMs = Number.NEGATIVE_INFINITY;
  readonly #ports: WebPorts;
  readonly #silenceMsMax: () => number;
  #lastResponseMs = Number.NEGATIVE_INFINITY;
  #check: Promise<Error | null> | null = null;
  #stopCheck = (): void => undefined;

  /** `silenceMsMax` returns the timeout of a health check. */
  constructor(url: string, ports: WebPorts, silenceMsMax: () => number) {
    this.url = url;
    this.socket = new NodeSocket(url, ports);
    this.#ports = ports;
    this.#silenceMsMax = silenceMsMax;
  }

  /** Returns why the node is considered dead, or null. Runs a health check unless the node has just responded. */
  async checkHealth(): Promise<Error | null> {
    if (this.#ports.clock.monotonicMs() - this.#lastResponseMs < freshMs) return null;
    this.#check ??= this.#ping().finally(() => {
      this.#check = null;
    });
    return this.#check;
  }

  async #ping(): Promise<Error | null> {
    const { timers, clock } = this.#ports;
    const stop = new AbortController();
    this.#stopCheck = () => stop.abort();
    let cancel = (): void => undefined;
    const wait = (silentMs: number, lastResponseMs: number): void => {
      if (silentMs >= this.#silenceMsMax()) stop.abort(new Error(`no response for ${silentMs} ms`));
      // In a browser the check may be queued behind other requests, so their responses count too.
      else
        cancel = timers.after(stepMs, () =>
          wait(lastResponseMs === this.#lastResponseMs ? silentMs + stepMs : 0, this.#lastResponseMs),
        );
    };
    wait(0, this.#lastResponseMs);
    try {
      // This route needs no permission.
      const response = await this.#ports.fetch(`${this.url}/v3`, {
        signal: stop.signal,
        cache: "no-store",
        redirect: "manual",
      });
      await response.text();
      // A proxy responds this way for a dead node.
      if (response.status >= 500) return new Error(`status ${response.status}`);
      this.#lastResponseMs = clock.monotonicMs();
      return null;
    } catch (error) {
      return error instanceof Error ? error : new Error(String(error));
    } finally {
      cancel();
    }
  }

  /** Waits for a response or a part of it. Aborts `stop` if the node is dead. */
  async watch<T>(work: Promise<T>, stop: Pick<AbortController, "abort">, { quietMs, checksMax } = endless): Promise<T> {
    const { timers, clock } = this.#ports;
    let isWaiting = true;
    let checks = 0;
    const check = async (): Promise<void> => {
      if (++checks > checksMax) return stop.abort(new Error("the stream has timed out"));
      const error = await this.checkHealth();
      if (!isWaiting) return;
      // A node that is shutting down refuses new connections, but still finishes its requests in flight.
      if (error !== null && clock.monotonicMs() - Math.max(sinceMs, this.#lastResponseMs) >= this.#silenceMsMax())
        stop.abort(error);
      else cancel = timers.after(quietMs, check);
    };
    const sinceMs = clock.monotonicMs();
    let cancel = timers.after(quietMs, check);
    try {
      const result = await work;
      this.#lastResponseMs = clock.monotonicMs();
      return result;
    } finally {
      isWaiting = false;
      cancel();
    }
  }

  /** Records a failed request, so that the next write is preceded by a health check. */
  markSuspect(): void {
    this.#lastResponseMs = Number.NEGATIVE_INFINITY;
  }

  close(): void {
    this.#stopCheck();
    this.socket.abort(closedFailure());
  }
}

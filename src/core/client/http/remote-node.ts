import type { Clock, Timers } from "../../ports/mod.ts";

/** The function `fetch` of the web. */
export type Fetch = (url: string, options: RequestInit) => Promise<Response>;

/** The ports that the client needs. Browsers have them, too. */
export interface WebPorts {
  readonly fetch: Fetch;
  readonly timers: Pick<Timers, "after">;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/** Time for which an answer shows that a node lives. */
const freshMs = 1_000;
/** A check counts its time in such steps. So a program that has held up its own thread doesn't blame the node. */
const stepMs = 500;

/** Limits for the silence of a response. */
export interface SilenceTimeouts {
  /** Silence before each check of the node. */
  readonly quietMs: number;
  /** Checks after which the connection counts as dead, even if the node lives. */
  readonly checksMax: number;
}

/** A statement may take any time. */
const endless: SilenceTimeouts = { quietMs: freshMs, checksMax: Number.POSITIVE_INFINITY };

/** One node, or a load balancer. `fetch` would wait for minutes if its machine is gone, so a silent node is checked. */
export class RemoteNode {
  readonly url: string;
  readonly #ports: WebPorts;
  readonly #silenceMsMax: () => number;
  #heardMs = Number.NEGATIVE_INFINITY;
  #check: Promise<Error | null> | null = null;
  #stopCheck = (): void => undefined;

  /** `silenceMsMax`: time after which a node that does not answer a check counts as dead. */
  constructor(url: string, ports: WebPorts, silenceMsMax: () => number) {
    this.url = url;
    this.#ports = ports;
    this.#silenceMsMax = silenceMsMax;
  }

  /** Returns why the node counts as dead, or null. Asks it unless it has just answered. */
  async fault(): Promise<Error | null> {
    if (this.#ports.clock.monotonicMs() - this.#heardMs < freshMs) return null;
    this.#check ??= this.#ask().finally(() => {
      this.#check = null;
    });
    return this.#check;
  }

  async #ask(): Promise<Error | null> {
    const { timers, clock } = this.#ports;
    const stop = new AbortController();
    this.#stopCheck = () => stop.abort();
    let cancel = (): void => undefined;
    const wait = (silentMs: number, heardMs: number): void => {
      if (silentMs >= this.#silenceMsMax()) stop.abort(new Error(`no answer for ${silentMs} ms`));
      // A browser's check may wait behind other requests. Their answers count, too.
      else cancel = timers.after(stepMs, () => wait(heardMs === this.#heardMs ? silentMs + stepMs : 0, this.#heardMs));
    };
    wait(0, this.#heardMs);
    try {
      // This route needs no permission.
      const response = await this.#ports.fetch(`${this.url}/v3`, {
        signal: stop.signal,
        cache: "no-store",
        redirect: "manual",
      });
      await response.text();
      // A proxy answers for a dead node.
      if (response.status >= 500) return new Error(`status ${response.status}`);
      this.#heardMs = clock.monotonicMs();
      return null;
    } catch (error) {
      return error instanceof Error ? error : new Error(String(error));
    } finally {
      cancel();
    }
  }

  /** Waits for a response or a part of it. Aborts `stop` if the node is dead. */
  async watch<T>(work: Promise<T>, stop: AbortController, { quietMs, checksMax } = endless): Promise<T> {
    const { timers, clock } = this.#ports;
    let isWaiting = true;
    let checks = 0;
    const check = async (): Promise<void> => {
      if (++checks > checksMax) return stop.abort(new Error("the stream is silent"));
      const fault = await this.fault();
      if (!isWaiting) return;
      // A node that stops takes no connections, but still answers the requests that it has.
      if (fault !== null && clock.monotonicMs() - Math.max(sinceMs, this.#heardMs) >= this.#silenceMsMax())
        stop.abort(fault);
      else cancel = timers.after(quietMs, check);
    };
    const sinceMs = clock.monotonicMs();
    let cancel = timers.after(quietMs, check);
    try {
      const result = await work;
      this.#heardMs = clock.monotonicMs();
      return result;
    } finally {
      isWaiting = false;
      cancel();
    }
  }

  /** Notes that a request has failed, so that the next write asks first. */
  doubt(): void {
    this.#heardMs = Number.NEGATIVE_INFINITY;
  }

  close(): void {
    this.#stopCheck();
  }
}

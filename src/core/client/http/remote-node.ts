/**
 * Tells a slow response from a dead node and from a dead connection, on either of which `fetch` would hang for minutes.
 *
 * While a response is silent, health checks show whether its node is alive. They use other connections, so they say nothing about one that
 * a NAT has forgotten. After a long silence the client therefore sends a probe, a request that the node delays on purpose. If the probe
 * gets heartbeats and the earlier request still gets none, the connection of that request is dead.
 *
 * On a slow link, health checks wait behind uploads, so a silent node gets extra time for those. If another node answers promptly, the
 * link is clear and requests fail over without that time. The slow part might still be the node's own link, so a *patient* request, which
 * can't be repeated or has been lost before, always waits for it.
 */
import { isError } from "../../base/mod.ts";
import { heartbeats } from "../../base/protocol/mod.ts";
import { type Entropy, withTimeLimit } from "../../ports/mod.ts";
import { closedFailure } from "../mod.ts";
import { hasHeartbeats } from "./heartbeat-reader.ts";
import { NodeSocket, type SocketPorts } from "./node-socket.ts";

export type Fetch = (url: string, options: RequestInit) => Promise<Response>;

/** The ports that the client needs, all of which browsers can provide. */
export interface WebPorts extends SocketPorts {
  readonly fetch: Fetch;
  readonly entropy: Entropy;
  readonly warn?: (text: string) => void;
  /** Makes later requests use new connections, where aborting a request doesn't close its connection. */
  readonly renewConnections?: () => void;
}

/** The silence after which a node is considered dead, with and without another node to fail over to. */
const silenceMsMax = { several: 4_000, alone: 30_000 };
/** A health check that ends within this time has not waited behind uploads. */
const promptMs = 2_000;
/** How long a response counts as proof that a node is alive. */
const freshMs = 1_000;
/** A health check counts time in steps, so that an application that blocks its own event loop doesn't blame the node. */
const stepMs = 500;
/** A health check that is unanswered for this long may itself have taken a dead connection. */
const sweepAfterMs = 2_000;
const lingerMs = 5_000;
const sweptMax = 256;
/** The silence that leads to a probe. It is longer than a request waits for a lock, because a proxy may hold its heartbeats back. */
const suspectMs = 22_000;
const probeMsMax = 30_000;
/** `fetch` doesn't report the progress of an upload, so its silence begins when it would have ended at 64 kbit/s. */
const uploadBytesPerMs = 8;
/** A health check may wait behind uploads in the buffer of a link with 256 kbit/s. */
const linkBuffer = { bytesPerMs: 32, delayMsMax: 30_000 };

/** A request in flight over HTTP. */
export class Transfer extends AbortController {
  /** When its present silence began. Infinite if its connection is not to be suspected. */
  silentFromMs = Number.POSITIVE_INFINITY;
  /** The size of its body, until the response begins. */
  uploadBytes = 0;
  /** The most bytes that the link has been seen to need before that body is through, since concurrent uploads share it. */
  sharedBytes = 0;
  /** Whether it gives a silent node the extra time for uploads even if the link seems clear. */
  isPatient = false;
  /** Called after a long silence if heartbeats don't reach this client, so that the connection may be dead or alive. */
  inDoubt = (): void => undefined;
}

/** Timeouts for a response that stays silent. */
export interface SilenceTimeouts {
  /** The silence before each health check. */
  readonly quietMs: number;
  /** The number of checks after which the connection is considered dead, even if the node is alive. */
  readonly checksMax: number;
}

/** A statement may run for any length of time. */
const endless: SilenceTimeouts = { quietMs: freshMs, checksMax: Number.POSITIVE_INFINITY };

/** The results of one health check, for patient requests and for the others. Null means that the node is alive. */
type Verdicts = Readonly<Record<"patient" | "early", Promise<Error | null>>>;

const silenceError = (silentMs: number): Error => new Error(`no response for ${silentMs} ms`);

/** A node or load balancer. */
export class RemoteNode {
  readonly url: string;
  readonly socket: NodeSocket;
  readonly #ports: WebPorts;
  readonly #nodes: () => readonly RemoteNode[];
  #lastResponseMs = Number.NEGATIVE_INFINITY;
  #check: Verdicts | null = null;
  /** Whether the latest health check has found that uploads don't explain the node's silence. */
  #isLinkClear = false;
  #probe: Promise<boolean | null> | null = null;
  /** Health checks and probes in progress. */
  readonly #stops = new Set<AbortController>();
  /** The requests that wait for their responses to begin, and the size of their bodies. */
  #requests = 0;
  #uploadBytes = 0;
  /** The most concurrent requests so far, each of which may have left a connection in the pool of `fetch`. */
  #requestsMax = 0;

  /** `nodes` returns all nodes that the client knows. */
  constructor(url: string, ports: WebPorts, nodes: () => readonly RemoteNode[]) {
    this.url = url;
    this.socket = new NodeSocket(url, ports, this);
    this.#ports = ports;
    this.#nodes = nodes;
  }

  /** How long a health check may wait behind the present uploads. */
  get #queuedMs(): number {
    return Math.min(linkBuffer.delayMsMax, Math.floor(this.#uploadBytes / linkBuffer.bytesPerMs / stepMs) * stepMs);
  }

  #silenceMsMax(isPatient: boolean): number {
    // The timeout for a sole node is long enough for a full buffer.
    if (this.#nodes().length === 1) return silenceMsMax.alone + (isPatient ? this.#queuedMs : 0);
    return silenceMsMax.several + (isPatient || !this.#isLinkClear ? this.#queuedMs : 0);
  }

  /** Sends a request. With a `transfer`, `watch` also detects that its connection is dead. */
  async send(path: string, init: RequestInit, bodyBytes: number, transfer: Transfer | null): Promise<Response> {
    this.#requestsMax = Math.max(this.#requestsMax, ++this.#requests);
    this.#uploadBytes += bodyBytes;
    if (transfer !== null) {
      transfer.silentFromMs = this.#ports.clock.monotonicMs();
      transfer.uploadBytes = bodyBytes;
    }
    try {
      const response = await this.#request(path, init);
      this.heard(transfer);
      return response;
    } finally {
      this.#requests--;
      this.#uploadBytes -= bodyBytes;
      if (transfer !== null) transfer.uploadBytes = 0;
    }
  }

  #request(path: string, init: RequestInit): Promise<Response> {
    return this.#ports.fetch(this.url + path, {
      redirect: "manual",
      cache: "no-store",
      ...this.#ports.routeTo?.(this.url),
      ...init,
    });
  }

  /** Records that a part of a response has arrived. */
  heard(transfer: Transfer | null = null): void {
    this.#lastResponseMs = this.#ports.clock.monotonicMs();
    if (transfer !== null) transfer.silentFromMs = this.#lastResponseMs;
  }

  /** Returns why the node is considered dead, or null. Runs a health check unless the node has just responded. */
  async checkHealth(isPatient = false): Promise<Error | null> {
    if (this.#ports.clock.monotonicMs() - this.#lastResponseMs < freshMs) return null;
    this.#check ??= this.#beginCheck();
    return isPatient ? this.#check.patient : this.#check.early;
  }

  #beginCheck(): Verdicts {
    const { promise: early, resolve } = Promise.withResolvers<Error | null>();
    const { clock } = this.#ports;
    const beganMs = clock.monotonicMs();
    let hasCheckedLink = false;
    this.#isLinkClear = false;
    const patient = this.#ping(sweepAfterMs, (silentMs) => {
      if (!hasCheckedLink && silentMs >= promptMs && this.#queuedMs > 0) {
        hasCheckedLink = true;
        void this.#checkLink();
      }
      if (silentMs >= this.#silenceMsMax(false)) resolve(silenceError(silentMs));
    }).finally(() => {
      this.#isLinkClear ||= clock.monotonicMs() - beganMs < promptMs;
      this.#check = null;
    });
    void patient.then(resolve);
    return { patient, early };
  }

  /** Finds out whether any other node answers promptly. */
  async #checkLink(): Promise<void> {
    const others = this.#nodes().filter((node) => node !== this);
    const stop = new AbortController();
    const ask = async (node: RemoteNode): Promise<void> => {
      if ((await node.#ask(AbortSignal.any([stop.signal]))) === null) this.#isLinkClear = true;
    };
    const cancel = this.#ports.timers.after(promptMs, () => stop.abort());
    this.#stops.add(stop);
    await Promise.all(others.map(ask));
    this.#stops.delete(stop);
    cancel();
  }

  /**
   * Runs a health check. After `sweepMs` without a response it sweeps the pool: it sends enough checks at once to take every idle connection
   * and a new one. Those that stay unanswered are aborted, which closes the dead connections.
   */
  async #ping(sweepMs: number, onSilence?: (silentMs: number) => void): Promise<Error | null> {
    const stop = new AbortController();
    const { promise, resolve } = Promise.withResolvers<Error | null>();
    const asked: Promise<void>[] = [];
    const ask = (): void => void asked.push(this.#ask(AbortSignal.any([stop.signal])).then(resolve));
    this.#stops.add(stop);
    let cancel = (): void => undefined;
    const wait = (waitedMs: number, silentMs: number, lastResponseMs: number): void => {
      if (silentMs >= this.#silenceMsMax(true)) {
        resolve(silenceError(silentMs));
        return;
      }
      onSilence?.(silentMs);
      // Further checks follow the sweep, because earlier checks and an outage leave dead connections too.
      if (waitedMs >= sweepMs && waitedMs % freshMs === 0) {
        this.#ports.renewConnections?.();
        const pooled = waitedMs > sweepMs || this.#ports.renewConnections ? 0 : Math.min(sweptMax, this.#requestsMax);
        for (let count = 0; count <= pooled; count++) ask();
      }
      // In a browser the check may be queued behind other requests, so their responses count too.
      cancel = this.#ports.timers.after(stepMs, () =>
        wait(waitedMs + stepMs, lastResponseMs === this.#lastResponseMs ? silentMs + stepMs : 0, this.#lastResponseMs),
      );
    };
    wait(0, 0, this.#lastResponseMs);
    if (sweepMs > 0) ask();
    const error = await promise;
    cancel();
    // Aborting the others at once would cut healthy connections off in their TLS handshakes, which the node logs.
    const cancelAbort = this.#ports.timers.after(error === null ? lingerMs : 0, () => stop.abort());
    void Promise.all(asked).then(() => {
      cancelAbort();
      this.#stops.delete(stop);
    });
    return error;
  }

  /** Takes the idle connections out of the way of a retry, because a NAT seldom forgets just one. */
  sweep(): void {
    void this.#ping(0);
  }

  async #ask(signal: AbortSignal): Promise<Error | null> {
    try {
      // This route needs no permission.
      const response = await this.#request("/v3", { signal });
      await response.text();
      // A proxy responds this way for a dead node.
      if (response.status >= 500) return new Error(`status ${response.status}`);
      this.heard();
      return null;
    } catch (error) {
      return isError(error) ? error : new Error(String(error));
    }
  }

  /** Returns whether heartbeats reach this client, or null if the probe has failed. */
  async #sendProbe(): Promise<boolean | null> {
    if ((await this.#ping(0)) !== null) return null;
    const stop = new AbortController();
    const probe = withTimeLimit(this.#ports.timers, probeMsMax, (limit) => {
      const init = { headers: { accept: heartbeats.accept }, signal: AbortSignal.any([stop.signal, limit]) };
      return this.#request(heartbeats.probePath, init).then(hasHeartbeats);
    });
    this.#stops.add(stop);
    const getsHeartbeats = await probe.catch(() => null);
    this.#stops.delete(stop);
    stop.abort();
    return getsHeartbeats;
  }

  /** Aborts a transfer that has been awaited since `sinceMs`, if its connection is dead. */
  async #checkConnection(transfer: Transfer, sinceMs: number, isWaiting: () => boolean): Promise<void> {
    const { silentFromMs, uploadBytes } = transfer;
    const { clock } = this.#ports;
    const sharedBytes = Math.min(this.#uploadBytes, uploadBytes * this.#requests);
    transfer.sharedBytes = uploadBytes === 0 ? 0 : Math.max(transfer.sharedBytes, sharedBytes);
    const silentMs = clock.monotonicMs() - Math.max(sinceMs, silentFromMs) - transfer.sharedBytes / uploadBytesPerMs;
    if (silentMs < suspectMs) return;
    this.#probe ??= this.#sendProbe().finally(() => {
      this.#probe = null;
    });
    const getsHeartbeats = await this.#probe;
    if (getsHeartbeats === null || transfer.silentFromMs !== silentFromMs || !isWaiting()) return;
    transfer.silentFromMs = clock.monotonicMs();
    if (getsHeartbeats) transfer.abort(new Error("the connection is dead, although the node is alive"));
    else transfer.inDoubt();
  }

  /** Waits for a response or a part of it. Aborts `stop` if the node or the connection is dead. */
  async watch<T>(work: Promise<T>, stop: Pick<AbortController, "abort">, { quietMs, checksMax } = endless): Promise<T> {
    const { timers, clock } = this.#ports;
    const isPatient = stop instanceof Transfer && stop.isPatient;
    let isWaiting = true;
    let checks = 0;
    const check = async (): Promise<void> => {
      if (++checks > checksMax) {
        this.sweep();
        return stop.abort(new Error("the stream has timed out"));
      }
      const error = await this.checkHealth(isPatient);
      if (!isWaiting) return;
      if (error === null && stop instanceof Transfer) void this.#checkConnection(stop, sinceMs, () => isWaiting);
      const silentMs = clock.monotonicMs() - Math.max(sinceMs, this.#lastResponseMs);
      // A node that is shutting down refuses new connections, but still finishes its requests in flight.
      if (error !== null && silentMs >= this.#silenceMsMax(isPatient)) stop.abort(error);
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
    for (const stop of this.#stops) stop.abort();
    this.socket.abort(closedFailure());
    this.#ports.renewConnections?.();
  }
}

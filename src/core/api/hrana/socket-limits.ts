/** The limits that all WebSocket subprotocols share. */
import type { Budget } from "../../base/mod.ts";
import { delay, type Timers, type WebSocketPeer } from "../../ports/mod.ts";

/** Memory that a WebSocket's entries and its incomplete message may always take. The limit on connections bounds it. */
export const unreservedBytes = 32 * 1024;
/** Memory for the response of a running request. Longer responses are counted as they arrive. */
export const responseBytes = 256 * 1024;
/** Backpressure: further requests wait while more than this many response bytes are unsent. */
const unsentBytesMax = 1024 * 1024;
const unsentCheckMs = 20;

/** WebSocket close codes. */
export const closing = {
  leaving: 1001,
  wrongKind: 1003,
  unreadable: 1007,
  misused: 1008,
  broken: 1011,
  overloaded: 1013,
  useHttp: 4421,
} as const;

/** The share of all clients that have not authenticated yet. No database can have this name. */
export const anonymous = "";

/** The budgets that all WebSockets share. */
export interface SocketBudgets {
  /** Incomplete messages, streams, cursors and stored texts. */
  readonly state: Budget;
  /** Responses of running requests. When it is exhausted, a WebSocket runs one request at a time. */
  readonly responses: Budget;
}

/** Tells whether a client has left too many responses unread. */
export class Backpressure {
  readonly #peer: WebSocketPeer;
  readonly #timers: Timers;
  readonly #isClosed: () => boolean;
  #watching: Promise<void> | null = null;

  constructor(peer: WebSocketPeer, timers: Timers, isClosed: () => boolean) {
    this.#peer = peer;
    this.#timers = timers;
    this.#isClosed = isClosed;
  }

  get isOn(): boolean {
    return this.#peer.unsentBytes > unsentBytesMax && !this.#isClosed();
  }

  async untilOff(): Promise<void> {
    if (!this.isOn) return;
    this.#watching ??= this.#watch();
    await this.#watching;
  }

  async #watch(): Promise<void> {
    while (this.isOn) await delay(this.#timers, unsentCheckMs);
    this.#watching = null;
  }
}

import type { Timers, WebSocketApp, WebSocketListener, WebSocketMessage, WebSocketPeer } from "../../core/ports/mod.ts";

/** The slice of a runtime's WebSocket that is used. */
export interface WebSocketCalls {
  readonly url: string;
  readonly remoteAddress: string;
  readonly subprotocol: string;
  unsentBytes(): number;
  send(message: WebSocketMessage, isText: boolean): void;
  close(code: number, reason: string): void;
  /** Ends the connection without a word. */
  end(): void;
}

/** Status of a message that exceeds the limit. */
const tooBig = 1009;
/** Longest reason that a closing frame can have, in ASCII characters. */
const reasonLengthMax = 123;
/** Time to wait for the client's closing frame. Without it, this side's closing frame could be lost. */
const farewellMsMax = 1_000;

/** One open WebSocket. Its adapter reports the events. */
export class OpenWebSocket implements WebSocketPeer {
  readonly #calls: WebSocketCalls;
  readonly #messageBytesMax: number;
  readonly #listener: WebSocketListener;
  readonly #forget: (socket: OpenWebSocket) => void;
  readonly #timers: Timers;
  /** False once this side has said goodbye. */
  #isOpen = true;
  /** Whether the client's goodbye is still expected. */
  #awaitsFarewell = false;
  #cancelFarewell = (): void => undefined;

  constructor(calls: WebSocketCalls, app: WebSocketApp, timers: Timers, forget: (socket: OpenWebSocket) => void) {
    this.#calls = calls;
    this.#timers = timers;
    this.#messageBytesMax = app.messageBytesMax;
    this.#forget = forget;
    this.#listener = app.connected(this);
  }

  /** Whether the server should wait with its end. */
  get isInProgress(): boolean {
    return this.#isOpen || this.#awaitsFarewell;
  }

  get url(): string {
    return this.#calls.url;
  }

  get remoteAddress(): string {
    return this.#calls.remoteAddress;
  }

  get subprotocol(): string {
    return this.#calls.subprotocol;
  }

  get unsentBytes(): number {
    return this.#calls.unsentBytes();
  }

  send(message: WebSocketMessage, isText = typeof message === "string"): void {
    if (this.#isOpen) this.#calls.send(message, isText);
  }

  close(code: number, reason: string): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#awaitsFarewell = true;
    this.#cancelFarewell = this.#timers.after(farewellMsMax, () => {
      this.#awaitsFarewell = false;
    });
    this.#calls.close(code, reason.slice(0, reasonLengthMax));
  }

  received(message: WebSocketMessage, isText?: boolean): void {
    if (!this.#isOpen) return;
    if (message.length > this.#messageBytesMax) this.close(tooBig, "the message is too big");
    else this.#listener.received(message, isText);
  }

  /** Returns false if the connection must end at once, because there is no memory for its incomplete message. */
  receiving(bytes: number): boolean {
    return this.#listener.receiving?.(bytes) !== false;
  }

  leave(): void {
    this.#listener.leave();
  }

  closed(): void {
    this.#isOpen = false;
    this.#cancelFarewell();
    this.#forget(this);
    this.#listener.closed();
  }

  end(): void {
    this.#calls.end();
  }
}

/** All WebSockets of a server. */
export class WebSockets {
  readonly app: WebSocketApp;
  readonly #open = new Set<OpenWebSocket>();
  readonly #timers: Timers;
  #isLeaving = false;

  constructor(app: WebSocketApp, timers: Timers) {
    this.app = app;
    this.#timers = timers;
  }

  /** Returns the number of WebSockets on which the app still works, or whose clients have not sent a closing frame yet. */
  inFlight(): number {
    let count = 0;
    for (const { isInProgress } of this.#open) if (isInProgress) count++;
    return count;
  }

  add(calls: WebSocketCalls): OpenWebSocket {
    const socket = new OpenWebSocket(calls, this.app, this.#timers, (gone) => this.#open.delete(gone));
    this.#open.add(socket);
    if (this.#isLeaving) socket.leave();
    return socket;
  }

  /** Asks the app to close all as soon as their work is done. */
  leave(): void {
    this.#isLeaving = true;
    for (const socket of [...this.#open]) socket.leave();
  }

  end(): void {
    for (const socket of [...this.#open]) socket.end();
  }
}

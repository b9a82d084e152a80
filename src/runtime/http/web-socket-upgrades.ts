/// <reference path="./ws.d.ts" />
import { type HttpRequest, type Timers, type WebSocketMessage, webSocketRefusal } from "../../core/ports/mod.ts";
import { refusalText } from "./connection-guard.ts";
import type { OpenWebSocket, WebSockets } from "./web-sockets.ts";

/** Interval of pings. A client that has not answered the last one is gone. */
const pingMs = 30_000;
/** Length of a client's ping or pong frame without its payload. */
const controlHeadBytes = 6;

/** The slice of a request of `node:http` that is used. */
export interface UpgradingRequest {
  readonly url?: string | undefined;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
}

/** The connection of a request that `node:http` has handed over. */
export interface UpgradedSocket {
  readonly destroyed: boolean;
  readonly remoteAddress?: string | undefined;
  end(text: string): unknown;
  on(event: "error", listener: () => void): unknown;
  emit(event: string, bytes: Uint8Array, ...more: readonly unknown[]): boolean;
}

/** A WebSocket of the package ws. */
interface LibrarySocket {
  readonly bufferedAmount: number;
  readonly protocol: string;
  send(message: WebSocketMessage, options: { readonly binary: boolean }): void;
  ping(): void;
  close(code: number, reason: string): void;
  terminate(): void;
  on(event: "message", listener: (bytes: Uint8Array<ArrayBuffer>, isBinary: boolean) => void): unknown;
  on(event: "ping" | "pong", listener: (bytes: Uint8Array) => void): unknown;
  on(event: "close" | "error", listener: () => void): unknown;
}

interface UpgradingServer {
  handleUpgrade(
    request: UpgradingRequest,
    socket: UpgradedSocket,
    head: Uint8Array,
    opened: (socket: LibrarySocket) => void,
  ): void;
}

/** The class `WebSocketServer` of the package ws. */
export type UpgradingServerClass = new (options: {
  readonly noServer: true;
  readonly clientTracking: false;
  readonly perMessageDeflate: false;
  readonly maxPayload: number;
  handleProtocols(offered: ReadonlySet<string>, request: UpgradingRequest): string | false;
}) => UpgradingServer;

export type LoadWebSockets = () => Promise<{ readonly WebSocketServer: UpgradingServerClass }>;

/** Makes WebSockets of connections that a server of `node:http` has handed over. */
export class WebSocketUpgrades {
  readonly #load: LoadWebSockets;
  readonly #sockets: WebSockets;
  readonly #timers: Timers;
  /** Loaded for the first client. */
  #server: Promise<UpgradingServer> | null = null;

  constructor(load: LoadWebSockets, sockets: WebSockets, timers: Timers) {
    this.#load = load;
    this.#sockets = sockets;
    this.#timers = timers;
  }

  /** `head`: what has already arrived behind the request. */
  async upgrade(request: UpgradingRequest, socket: UpgradedSocket, head: Uint8Array): Promise<void> {
    socket.on("error", () => undefined);
    if (this.#sockets.app.subprotocolFor(headersOf(request)) === null) {
      socket.end(refusalText("400 Bad Request", webSocketRefusal));
      return;
    }
    this.#server ??= this.#open();
    const server = await this.#server;
    const remoteAddress = socket.remoteAddress ?? "";
    const { url: target = "/" } = request;
    const url = target.startsWith("/") ? `http://localhost${target}` : target;
    if (!socket.destroyed)
      server.handleUpgrade(request, socket, head, (opened) => this.#opened(opened, socket, url, remoteAddress));
  }

  async #open(): Promise<UpgradingServer> {
    const { WebSocketServer } = await this.#load();
    const { app } = this.#sockets;
    return new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: app.messageBytesMax,
      handleProtocols: (_, request) => app.subprotocolFor(headersOf(request)) || false,
    });
  }

  #opened(socket: LibrarySocket, connection: UpgradedSocket, url: string, remoteAddress: string): void {
    const open = this.#sockets.add({
      url,
      remoteAddress,
      subprotocol: socket.protocol,
      unsentBytes: () => socket.bufferedAmount,
      send: (message, isText) => socket.send(message, { binary: !isText }),
      close: (code, reason) => socket.close(code, reason),
      end: () => socket.terminate(),
    });
    socket.on("error", () => undefined);
    // The library buffers a message until it is complete, and does not tell how much it has. It must not even get a refused
    // chunk, because it would keep that until the connection has closed, and a thousand others may be read before.
    let bufferedBytes = 0;
    const emit = connection.emit.bind(connection);
    connection.emit = (event, bytes, ...more) => {
      if (event !== "data") return emit(event, bytes, ...more);
      bufferedBytes += bytes.length;
      if (open.receiving(bufferedBytes)) return emit(event, bytes);
      socket.terminate();
      // Other listeners wait for the event.
      return emit(event, new Uint8Array(0));
    };
    for (const event of ["ping", "pong"] as const)
      socket.on(event, ({ length }) => {
        bufferedBytes = Math.max(0, bufferedBytes - length - controlHeadBytes);
      });
    socket.on("message", (bytes, isBinary) => {
      bufferedBytes = 0;
      open.received(bytes, !isBinary);
    });
    this.#watch(socket, open);
  }

  /** Ends the connection of a client that answers no pings. */
  #watch(socket: LibrarySocket, open: OpenWebSocket): void {
    let isAlive = true;
    let cancel = (): void => undefined;
    const ping = (): void => {
      if (!isAlive) {
        socket.terminate();
        return;
      }
      isAlive = false;
      socket.ping();
      cancel = this.#timers.after(pingMs, ping);
    };
    cancel = this.#timers.after(pingMs, ping);
    socket.on("pong", () => {
      isAlive = true;
    });
    socket.on("close", () => {
      cancel();
      open.closed();
    });
  }
}

const headersOf = ({ headers }: UpgradingRequest): HttpRequest["headers"] => ({
  get: (name) => [headers[name] ?? []].flat().join(", ") || null,
});

/// <reference path="../shared/ws.d.ts" />
import { Buffer } from "node:buffer";
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { setImmediate } from "node:timers";
import type { WebSocket, WebSocketServer } from "web-socket-library";
import { guestSubprotocol, type HttpRequest, type WebSocketMessage, webSocketRefusal } from "../../core/ports/mod.ts";
import { refusalText } from "../../core/server/guard/mod.ts";
import { importWebSocketStream, timers } from "../shared/mod.ts";
import { guestAddress, type OpenWebSocket, type WebSockets } from "./web-sockets.ts";

/** The interval between pings. A client that hasn't replied to the previous one is considered gone. */
const pingMs = 30_000;
/**
 * On a slow link, a ping or its reply may wait behind minutes of data. So a ping also follows each time that this much has been sent, even
 * within a message, and receiving as much counts as a reply.
 */
const pingBytes = 256 * 1024;
/** The size of a client's ping or pong frame without its payload. */
const controlHeadBytes = 6;
/** Messages are held back for one write until they reach this size, which is far below that of backpressure. */
const corkedBytesMax = 16 * 1024;

/** Turns the connections that `node:http` hands over into WebSockets. */
export class WebSocketUpgrades {
  readonly #sockets: WebSockets;
  readonly #guestOpened: (socket: Duplex) => void;
  /** The package ws is loaded for the first client. */
  #server: Promise<WebSocketServer> | null = null;
  #guestServer: WebSocketServer | null = null;

  constructor(sockets: WebSockets, guestOpened: (socket: Duplex) => void) {
    this.#guestOpened = guestOpened;
    this.#sockets = sockets;
  }

  /** `head` holds the bytes that have already arrived after the request. */
  async upgrade(request: IncomingMessage, socket: Duplex, head: Buffer, remoteAddress: string): Promise<void> {
    socket.on("error", () => undefined);
    const subprotocol = this.#sockets.app.subprotocolFor(headersOf(request));
    if (subprotocol === guestSubprotocol) return this.#upgradeGuest(request, socket, head, remoteAddress);
    if (subprotocol === null) {
      socket.end(refusalText("400 Bad Request", webSocketRefusal));
      return;
    }
    this.#server ??= this.#open();
    const server = await this.#server;
    const { url: target = "/" } = request;
    const given = target.startsWith("/") ? `http://localhost${target}` : target;
    const url = this.#sockets.app.urlOf?.(given, headersOf(request)) ?? given;
    if (!socket.destroyed)
      server.handleUpgrade(request, socket, head, (opened) => this.#opened(opened, socket, url, remoteAddress));
  }

  async #upgradeGuest(request: IncomingMessage, socket: Duplex, head: Buffer, remoteAddress: string): Promise<void> {
    const { WebSocketServer } = await import("web-socket-library");
    const { streamOptions, WebSocketStream } = await importWebSocketStream();
    this.#guestServer ??= new WebSocketServer({
      ...streamOptions,
      noServer: true,
      clientTracking: false,
      handleProtocols: () => guestSubprotocol,
    });
    this.#guestServer.handleUpgrade(request, socket, head, (opened) => {
      this.#guestOpened(socket);
      this.#sockets.addGuest(new WebSocketStream(opened, socket), guestAddress(remoteAddress, headersOf(request)));
    });
  }

  async #open(): Promise<WebSocketServer> {
    const { WebSocketServer } = await import("web-socket-library");
    const { app } = this.#sockets;
    return new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: app.messageBytesMax,
      handleProtocols: (_, request) => app.subprotocolFor(headersOf(request)) || false,
    });
  }

  #opened(socket: WebSocket, connection: Duplex, url: string, remoteAddress: string): void {
    const flush = (): void => connection.uncork();
    const sendWithPings = pingingSender(socket);
    const open = this.#sockets.add({
      url,
      remoteAddress,
      subprotocol: socket.protocol,
      unsentBytes: () => socket.bufferedAmount,
      send(message, isText) {
        // A write is a quarter of a short message's cost, so the messages of one turn of the event loop share it.
        if (!connection.writableCorked) {
          connection.cork();
          setImmediate(flush);
        }
        sendWithPings(message, !isText);
        if (connection.writableLength > corkedBytesMax) flush();
      },
      pause: (on) => (on ? socket.pause() : socket.resume()),
      close(code, reason) {
        socket.close(code, reason);
        flush();
      },
      terminate: () => socket.terminate(),
    });
    socket.on("error", () => undefined);
    // ws buffers a message until it is complete, and doesn't tell how much it holds. It must not even see a rejected chunk, because it
    // would keep the chunk until the connection closes, and a thousand more may be read before then.
    let bufferedBytes = 0;
    const emit = connection.emit.bind(connection);
    connection.emit = (event: string, ...args: unknown[]) => {
      if (event !== "data") return emit(event, ...args);
      bufferedBytes += (args[0] as Buffer).length;
      if (open.receiving(bufferedBytes)) return emit(event, ...args);
      socket.terminate();
      // Other listeners wait for the event.
      return emit(event, new Uint8Array(0));
    };
    for (const event of ["ping", "pong"] as const)
      socket.on(event, ({ length }: Buffer) => {
        bufferedBytes = Math.max(0, bufferedBytes - length - controlHeadBytes);
      });
    socket.on("message", (bytes: Buffer<ArrayBuffer>, isBinary) => {
      bufferedBytes = 0;
      open.received(bytes, !isBinary);
    });
    this.#watch(socket, connection, open);
  }

  /** Terminates the connection if the client stops replying to pings. */
  #watch(socket: WebSocket, connection: Duplex, open: OpenWebSocket): void {
    let isAlive = true;
    let receivedBytes = 0;
    let cancel = (): void => undefined;
    const ping = (): void => {
      if (!isAlive && receivedBytes < pingBytes) {
        socket.terminate();
        return;
      }
      isAlive = false;
      receivedBytes = 0;
      socket.ping();
      cancel = timers.after(pingMs, ping);
    };
    cancel = timers.after(pingMs, ping);
    connection.on("data", ({ length }: Buffer) => {
      receivedBytes += length;
    });
    socket.on("pong", () => {
      isAlive = true;
    });
    socket.on("close", () => {
      cancel();
      open.closed();
    });
  }
}

/** Returns a function that sends a message, in fragments if it is long, with a ping after every `pingBytes`. */
function pingingSender(socket: WebSocket): (message: WebSocketMessage, binary: boolean) => void {
  let sentBytes = 0;
  const send = (fragment: WebSocketMessage, binary: boolean, fin: boolean): void => {
    socket.send(fragment, { binary, fin });
    sentBytes += fragment.length;
    if (sentBytes < pingBytes) return;
    sentBytes = 0;
    socket.ping();
  };
  return (message, binary) => {
    if (message.length <= pingBytes) return send(message, binary, true);
    const bytes = typeof message === "string" ? Buffer.from(message) : message;
    for (let at = 0; at < bytes.length; at += pingBytes)
      send(bytes.subarray(at, at + pingBytes), binary, at + pingBytes >= bytes.length);
  };
}

const headersOf = ({ headers }: IncomingMessage): HttpRequest["headers"] => ({
  get: (name) => [headers[name] ?? []].flat().join(", ") || null,
});

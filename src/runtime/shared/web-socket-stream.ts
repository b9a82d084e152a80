/// <reference path="./ws.d.ts" />
import type { Buffer } from "node:buffer";
import { EventEmitter } from "node:events";
import type { Duplex } from "node:stream";
import type { WebSocket } from "web-socket-library";
import { guestMessageBytes, guestMessageBytesMax } from "../../core/ports/mod.ts";
import { pollArrivals } from "./arriving-bytes.ts";
import type { ByteStream } from "./peer-socket.ts";

/** Limits the pieces of a message, and the frames without data between two messages. Both take memory that `maxPayload` doesn't count. */
const piecesMax = 1024;

/** The options of ws at both ends of a guest's connection. */
export const streamOptions = {
  perMessageDeflate: false,
  maxPayload: guestMessageBytesMax,
  maxFragments: piecesMax,
  maxBufferedChunks: piecesMax,
  autoPong: false,
  closeTimeout: 1_000,
} as const;

/** The binary messages of an open WebSocket, as a stream of bytes. It sends no pings, because the protocol inside detects a dead peer. */
export class WebSocketStream extends EventEmitter implements ByteStream {
  /** Excludes frame headers and pongs, so that it reaches 0 with the last write. */
  writableLength = 0;
  readonly #socket: WebSocket;
  readonly #connection: Duplex;
  #isPonging = false;
  /** The payload of the newest ping that has no pong yet. */
  #unansweredPing: Uint8Array | null = null;
  #emptyFrames = 0;

  /** `connection` is the TCP or TLS socket that carries the WebSocket. */
  constructor(socket: WebSocket, connection: Duplex) {
    super();
    this.#socket = socket;
    this.#connection = connection;
    this.#reportIncompleteMessages();
    socket.on("message", (bytes: Buffer<ArrayBuffer>, isBinary) => {
      if (!isBinary) this.#fail(new Error("expected a binary message, found text"));
      else if (bytes.length === 0) this.#countEmpty();
      else {
        this.#emptyFrames = 0;
        // The receiver may free its bytes, while the original's buffer is still in use.
        this.emit("data", new Uint8Array(bytes));
      }
    });
    for (const event of ["ping", "pong"]) socket.on(event, () => this.#countEmpty());
    socket.on("ping", (payload) => {
      this.#unansweredPing = new Uint8Array(payload);
      this.#pong();
    });
    socket.on("error", (error) => this.#fail(error));
    socket.on("close", () => this.emit("close"));
  }

  write(bytes: Uint8Array<ArrayBuffer>, written: (error?: Error | null) => void): void {
    const { length } = bytes;
    this.writableLength += length;
    this.#connection.cork();
    for (let at = 0; at < length; at += guestMessageBytes) {
      const end = Math.min(length, at + guestMessageBytes);
      this.#socket.send(bytes.subarray(at, end), (error) => {
        this.writableLength -= end - at;
        if (end === length) written(error);
      });
    }
    this.#connection.uncork();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  destroy(): void {
    this.#socket.removeAllListeners("message").terminate();
  }

  /** Emits an empty chunk for each second in which bytes arrive, but complete nothing. A proxy's pings therefore don't pass for the peer. */
  #reportIncompleteMessages(): void {
    let hasCompleted = false;
    for (const event of ["message", "ping", "pong"])
      this.#socket.on(event, () => {
        hasCompleted = true;
      });
    const stop = pollArrivals(this.#connection, (hasReceived) => {
      if (hasReceived && !hasCompleted) this.emit("data", new Uint8Array(0));
      hasCompleted = false;
    });
    this.#socket.on("close", stop);
  }

  #countEmpty(): void {
    if (this.#emptyFrames++ === piecesMax) this.#fail(new Error(`more than ${piecesMax} frames in a row without data`));
  }

  /** Sends one pong at a time, so that they don't pile up for a peer that never reads. RFC 6455 allows skipping all pings but the newest. */
  #pong(): void {
    const payload = this.#unansweredPing;
    if (this.#isPonging || payload === null) return;
    this.#isPonging = true;
    this.#unansweredPing = null;
    this.#socket.pong(payload, undefined, () => {
      this.#isPonging = false;
      this.#pong();
    });
  }

  #fail(error: Error): void {
    this.emit("error", error);
    this.destroy();
  }
}

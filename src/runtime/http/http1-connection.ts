import { Buffer } from "node:buffer";
import type { Server } from "node:http";
import type { Socket } from "node:net";
import { isPromise } from "../../core/base/mod.ts";
import { streamOf } from "../../core/base/streams/mod.ts";
import type { HttpApp, HttpRequest, HttpResponse } from "../../core/ports/mod.ts";
import type { ConnectionGuard, GuardedRequest, GuardedResponse } from "../../core/server/guard/mod.ts";
import { type SocketQuirks, setPaused, type TcpSocket, timers } from "../shared/mod.ts";
import { SocketInfo } from "./fetch-listener.ts";
import { ParserFeed } from "./parser-feed.ts";
import { hasAt, type PlainHead, type PlainHeads } from "./plain-heads.ts";
import { type BodyReader, encodeResponse, sendChunks } from "./plain-responses.ts";
import type { TimeSlices } from "./time-slices.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** The state that a server's connections share. */
export interface Http1Parts {
  readonly quirks: SocketQuirks;
  readonly app: HttpApp;
  readonly guard: ConnectionGuard;
  readonly server: Server;
  readonly slices: TimeSlices;
  readonly heads: PlainHeads;
  /** Maps each stream that `server` knows to its connection. */
  readonly connections: WeakMap<object, Http1Connection>;
  /** Takes over a connection that starts with the HTTP/2 preface. If null, such a connection is rejected. */
  readonly acceptHttp2: ((socket: TcpSocket) => void) | null;
  readonly headerBytesMax: number;
  /** The connections that have buffered part of a longer body. */
  readonly collecting: Set<Http1Connection>;
}

/** The fast path's limits for headers and bodies. The app accounts for the memory of longer bodies. */
const headBytesMax = 4096;
const bodyBytesMax = 64 * 1024;
/** The socket is paused while more bytes than this are waiting. */
const waitingBytesMax = 4096;
/** At most this many connections buffer more than `waitingBytesMax`. Further bodies go to the app, which can reject them. */
const collectingMax = 64;
/** How long the fast path waits for the rest of a request. After that, `node:http` takes over with its own limits. */
const restMsMax = 50;

const http2Preface = Buffer.from("PRI * HTTP/2.0\r\n");

const arrived: GuardedRequest = { complete: true, httpVersion: "1.1", headers: {} };
const failure: HttpResponse = { status: 500, headers: {}, body: null };

/**
 * An HTTP/1.1 connection. A plain request with a short body goes straight to the app's fast path, and its response straight to the
 * socket. That saves about 10 µs of the 30 that `node:http` takes, or of the 20 that `Bun.serve` takes.
 *
 * All other requests go to `node:http`, one at a time as long as their lengths are known. After any other request, `node:http` keeps
 * the connection for good.
 */
export class Http1Connection implements GuardedResponse {
  readonly socket: TcpSocket;
  readonly #parts: Http1Parts;
  readonly #info: SocketInfo;
  /** The path of the request in flight. "node-http-only" is permanent. */
  #path: "none" | "fast-path" | "node-http" | "node-http-only" = "none";
  /** How much of the body `node:http` has yet to get. */
  #bodyBytesLeft = 0;
  /** Buffered bytes that aren't assigned to a parser yet. */
  #held: Bytes | null = null;
  #cancelWait: (() => void) | null = null;
  /** The headers of the last plain request. Most clients send the same ones again and again. */
  #head: PlainHead | null = null;
  /** The body of a fast-path response that is being streamed. */
  #chunks: BodyReader | null = null;
  #feed: ParserFeed | null = null;

  constructor(parts: Http1Parts, socket: TcpSocket) {
    this.#parts = parts;
    this.socket = socket;
    this.#info = new SocketInfo(socket);
    socket.on("data", (bytes) => this.#received(bytes));
    socket.on("end", () => this.#continueAfterResponse());
    socket.on("error", () => undefined);
    socket.on("close", () => this.#closed());
  }

  get headersSent(): boolean {
    return this.#path !== "fast-path" || this.#chunks !== null;
  }

  writeContinue(): void {
    this.socket.write(Buffer.from("HTTP/1.1 100 Continue\r\n\r\n"));
  }

  writeHead(status: number, headers: HttpResponse["headers"]): { end(body: string): void } {
    return { end: (body) => this.#send({ status, headers, body }) };
  }

  /** Called when the connection has become a WebSocket. */
  upgraded(): void {
    if (this.#feed !== null) this.#feed.isUpgraded = true;
  }

  /** Called when `node:http` has rejected the input. */
  broken(): void {
    if (this.#feed !== null) this.#feed.isBroken = true;
  }

  /** Called when `node:http` has read a request's headers. */
  began(request: GuardedRequest): void {
    this.#feed?.began(request);
  }

  /** Called when `node:http` has sent its response. */
  responded(): void {
    // If `node:http` is still reading a body or is closing the connection, it keeps the connection.
    if (this.#path === "node-http")
      this.#path = this.#bodyBytesLeft > 0 || this.#feed?.stream.writableEnded ? "node-http-only" : "none";
    this.#feed?.responded();
  }

  #received(bytes: Bytes): void {
    if (this.#path === "node-http" || this.#path === "node-http-only") {
      this.#bodyBytesLeft -= bytes.length;
      this.#pass(bytes, this.#bodyBytesLeft < 0 ? "node-http-only" : this.#path);
      return;
    }
    const all = this.#held === null ? bytes : Buffer.concat([this.#held, bytes]);
    this.#held = all;
    if (this.#path === "none") this.#begin(all);
    else this.#applyBackpressure();
  }

  /** Chooses the path for the request at the start of `bytes`. */
  #begin(bytes: Bytes): void {
    this.#bodyBytesLeft = 0;
    const lengthMax = Math.min(headBytesMax, this.#parts.headerBytesMax);
    const repeated = this.#head?.repeatedIn(bytes) ?? null;
    const head = repeated !== null && repeated.headBytes <= lengthMax ? repeated : this.#readHead(bytes, lengthMax);
    if (head === "incomplete" && bytes.length < lengthMax) this.#awaitRest();
    // A client that doesn't read its responses gets the backpressure of `node:http`.
    else if (typeof head === "string" || this.socket.writableLength > 0) this.#handOver();
    else {
      this.#head = head;
      this.#bodyBytesLeft = head.headBytes + head.bodyBytes - bytes.length;
      if (this.#bodyBytesLeft < 0) this.#handOver();
      else if (head.bodyBytes > bodyBytesMax || !this.#mayCollect(bytes)) this.#pass(this.#takeHeld(), "node-http");
      else if (this.#bodyBytesLeft > 0) this.#awaitRest();
      else this.#tryFastPath(head, bytes);
    }
  }

  /** Returns whether this connection may buffer an incomplete body, and takes one of the `collectingMax` slots if it needs one. */
  #mayCollect(bytes: Bytes): boolean {
    const { collecting } = this.#parts;
    if (this.#bodyBytesLeft === 0 || bytes.length <= waitingBytesMax) return true;
    if (collecting.size < collectingMax) collecting.add(this);
    return collecting.has(this);
  }

  #readHead({ buffer, byteOffset, length }: Bytes, lengthMax: number): ReturnType<PlainHeads["read"]> {
    return this.#parts.heads.read(Buffer.from(buffer, byteOffset, Math.min(length, lengthMax)).toString("latin1"));
  }

  #tryFastPath(head: PlainHead, bytes: Bytes): void {
    const { app, guard } = this.#parts;
    this.#takeHeld();
    this.#path = "fast-path";
    if (!guard.begins(this.socket, arrived, this)) return;
    let response: ReturnType<HttpApp["fastPath"]> = failure;
    try {
      response = app.fastPath(new WholeRequest(head, copyFrom(bytes, head.headBytes)), this.#info);
    } catch {
      // The response remains a 500.
    }
    if (isPromise(response)) response.then(this.#send, this.#fail);
    else if (response !== null) this.#send(response);
    else {
      guard.ended(this.socket);
      this.#pass(bytes, "node-http");
    }
  }

  readonly #send = (response: HttpResponse): void => {
    const { socket } = this;
    const isLast = this.#head?.template.isLast === true || response.headers.Connection === "close" || this.#isSilent();
    const stream = response.body instanceof ReadableStream ? response.body : null;
    const pieces = socket.destroyed ? null : encodeResponse(response, isLast);
    if (pieces === null) {
      stream
        ?.getReader()
        .cancel()
        .catch(() => undefined);
      if (!socket.destroyed) this.#fail();
      return;
    }
    for (const piece of pieces) socket.write(piece);
    if (stream === null) this.#sent(isLast);
    else {
      this.#chunks = stream.getReader();
      // A truncated response must not look complete.
      sendChunks(socket, this.#chunks).then(
        () => this.#sent(isLast),
        () => socket.destroy(),
      );
    }
  };

  #sent(isLast: boolean): void {
    this.#chunks = null;
    this.#parts.guard.ended(this.socket);
    // A closing connection stays on "fast-path", so that no further request starts.
    if (isLast) this.socket.destroySoon();
    else this.#path = "none";
    this.#continueAfterResponse();
  }

  readonly #fail = (): void => this.#send(failure);

  /** Returns whether the client has half-closed the connection and has no other request. */
  #isSilent(): boolean {
    return this.#held === null && this.socket.readableEnded;
  }

  /** Handles the bytes, or the end of the input, that had to wait for a fast-path response. */
  #continueAfterResponse(): void {
    if (this.#path === "fast-path" || this.socket.destroyed) return;
    if (this.#path === "none" && this.#isSilent()) this.socket.destroySoon();
    else if (this.#held !== null || this.socket.readableEnded) this.#handOver();
  }

  #awaitRest(): void {
    this.#cancelWait ??= timers.after(restMsMax, () =>
      this.#pass(this.#takeHeld(), this.#bodyBytesLeft > 0 ? "node-http" : "node-http-only"),
    );
  }

  #takeHeld(): Bytes | null {
    const held = this.#held;
    this.#held = null;
    if (this.#cancelWait !== null) this.#parts.collecting.delete(this);
    this.#cancelWait?.();
    this.#cancelWait = null;
    return held;
  }

  /** Hands the connection to `node:http` for good. */
  #handOver(): void {
    const held = this.#takeHeld();
    if (held !== null && this.#switchToHttp2(held)) return;
    if (held !== null) this.#pass(held, "node-http-only");
    if (this.socket.readableEnded) this.#pass(null, "node-http-only");
  }

  #switchToHttp2(bytes: Bytes): boolean {
    const { socket } = this;
    const { acceptHttp2, guard } = this.#parts;
    if (acceptHttp2 === null || this.#feed !== null || !hasAt(bytes, 0, http2Preface)) return false;
    // Staying in this state for good keeps the HTTP/1.1 parser away from the connection.
    this.#path = "fast-path";
    const stream = socket as Socket;
    // An HTTP/2 client that closes its sending side is gone, and `node:http2` would never close the other side.
    stream.allowHalfOpen = false;
    stream.removeAllListeners("data").pause().unshift(bytes);
    if (guard.upgraded(socket, arrived)) acceptHttp2(socket);
    else socket.destroy();
    return true;
  }

  /** Passes bytes to `node:http`. Null means the end of the input. */
  #pass(bytes: Bytes | null, path: "node-http" | "node-http-only"): void {
    const { server, slices, connections } = this.#parts;
    this.#path = path;
    if (this.#feed === null) {
      this.#feed = new ParserFeed(server, this.socket, slices, () => this.#applyBackpressure());
      connections.set(this.#feed.stream, this);
    }
    this.#feed.add(bytes);
  }

  /** Pauses the socket only while many bytes are waiting, because a paused socket doesn't notice a disconnect. */
  #applyBackpressure(): void {
    const { quirks, guard } = this.#parts;
    const heldBytes = this.#path === "fast-path" ? (this.#held?.length ?? 0) : 0;
    const keptBytes = this.#feed?.keptBytes ?? 0;
    setPaused(quirks, this.socket, heldBytes + keptBytes > waitingBytesMax);
    guard.awaitsHead(this.socket, this.#feed?.hasBegunHead === true);
    guard.keepsPipelined(this.socket, heldBytes + (this.#feed?.isPipelined === true ? keptBytes : 0));
  }

  #closed(): void {
    this.#takeHeld();
    this.#feed?.close();
    this.#chunks?.cancel().catch(() => undefined);
  }
}

/** Returns a copy, without a view if possible. `Buffer.slice` would not copy. */
const copyFrom = (bytes: Bytes, from: number): Bytes =>
  bytes.constructor === Uint8Array ? bytes.slice(from) : new Uint8Array(bytes.subarray(from));

class WholeRequest implements HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: HttpRequest["headers"];
  readonly wholeBody: Bytes;

  constructor(head: PlainHead, body: Bytes) {
    this.method = head.template.method;
    this.url = head.template.url;
    this.headers = head;
    this.wholeBody = body;
  }

  get body(): HttpRequest["body"] {
    return streamOf(this.wholeBody);
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return this.wholeBody.buffer;
  }
}

import type { HttpApp, HttpRequest, HttpResponse } from "../../core/ports/mod.ts";
import type { ClientSocket, PeerCalls } from "../shared/mod.ts";
import type { ConnectionGuard, GuardedRequest, GuardedResponse } from "./connection-guard.ts";
import { LibraryFeed } from "./library-feed.ts";
import type { HandedServer, HttpCalls } from "./node-http.ts";
import { type BodyReader, type PlainHead, readPlainHead, sendChunks, writeAnswer } from "./plain-messages.ts";
import { SocketInfo } from "./socket-info.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** The parts of a server that its connections share. */
export interface Http1Parts {
  readonly http: HttpCalls;
  readonly peers: Pick<PeerCalls, "timers" | "pause">;
  readonly app: HttpApp;
  readonly guard: ConnectionGuard;
  readonly library: HandedServer;
  /** The connections by the streams that `library` has of them. */
  readonly connections: WeakMap<object, Http1Connection>;
  /** Takes over a connection that begins with the preface of HTTP/2. Null: such a connection is refused. */
  readonly acceptHttp2: ((socket: ClientSocket) => void) | null;
  readonly headerBytesMax: number;
  /** The connections that hold a part of a longer body, and wait for its rest. */
  readonly collecting: Set<Http1Connection>;
}

/** Longest head and longest body of the shortcut. The app counts the memory of longer bodies. */
const headBytesMax = 4096;
const bodyBytesMax = 64 * 1024;
/** Most received bytes that wait while the socket goes on receiving. */
const waitingBytesMax = 4096;
/** Most connections that collect more than `waitingBytesMax` for the shortcut. Further bodies go to the app, which can refuse them. */
const collectingMax = 64;
/** Time for the rest of a request that has begun. Then `node:http` waits for it, with its limits. */
const restMsMax = 50;

const http2Preface = "PRI * HTTP/2.0\r\n";

const arrived: GuardedRequest = { complete: true, httpVersion: "1.1", headers: {} };
const failure: HttpResponse = { status: 500, headers: {}, body: null };

/**
 * A client's connection in HTTP/1.1. A plain request with a short body goes straight to the app's shortcut, and its answer straight to
 * the socket. That saves about 10 µs of 30 against `node:http` and of 20 against `Bun.serve`. The library `node:http` does
 * everything else.
 *
 * The library gets one request at a time while their ends are known. After any other request it keeps the connection.
 */
export class Http1Connection implements GuardedResponse {
  readonly socket: ClientSocket;
  readonly #parts: Http1Parts;
  readonly #info: SocketInfo;
  /** The way of the request in progress. "library-only" is final. */
  #path: "none" | "fast-path" | "library" | "library-only" = "none";
  /** Bytes of the body that the library has yet to get. */
  #bodyBytesLeft = 0;
  /** Received bytes that have no way yet. */
  #held: Bytes | null = null;
  #cancelWait: (() => void) | null = null;
  /** The last request of the shortcut. Most clients send the same head again and again. */
  #head: PlainHead | null = null;
  /** The body of an answer of the shortcut that is being sent in chunks. */
  #chunks: BodyReader | null = null;
  #feed: LibraryFeed | null = null;

  constructor(parts: Http1Parts, socket: ClientSocket) {
    this.#parts = parts;
    this.socket = socket;
    this.#info = new SocketInfo(socket);
    socket.on("data", (bytes) => this.#received(bytes));
    socket.on("end", () => this.#goOn());
    socket.on("error", () => undefined);
    socket.on("close", () => this.#closed());
  }

  get headersSent(): boolean {
    return this.#path !== "fast-path" || this.#chunks !== null;
  }

  writeContinue(): void {
    this.socket.write(this.#parts.http.Buffer.from("HTTP/1.1 100 Continue\r\n\r\n"));
  }

  writeHead(status: number, headers: HttpResponse["headers"]): { end(body: string): void } {
    return { end: (body) => this.#send({ status, headers, body }) };
  }

  /** The connection has become a WebSocket. */
  upgraded(): void {
    if (this.#feed !== null) this.#feed.isUpgraded = true;
  }

  /** The library has read the head of a request. */
  began(request: GuardedRequest): void {
    this.#feed?.began(request);
  }

  /** The library has sent its answer. */
  answered(): void {
    // The library is still reading a body, or is closing the connection.
    if (this.#path === "library")
      this.#path = this.#bodyBytesLeft > 0 || this.#feed?.stream.writableEnded ? "library-only" : "none";
    this.#feed?.answered();
  }

  #received(bytes: Bytes): void {
    if (this.#path === "library" || this.#path === "library-only") {
      this.#bodyBytesLeft -= bytes.length;
      this.#pass(bytes, this.#bodyBytesLeft < 0 ? "library-only" : this.#path);
      return;
    }
    const all = this.#held === null ? bytes : this.#parts.http.Buffer.concat([this.#held, bytes]);
    this.#held = all;
    if (this.#path === "none") this.#begin(all);
    else this.#holdBack();
  }

  /** Chooses the way of the request with which `bytes` begin. */
  #begin(bytes: Bytes): void {
    this.#bodyBytesLeft = 0;
    const lengthMax = Math.min(headBytesMax, this.#parts.headerBytesMax);
    const last = this.#head;
    const head = last !== null && beginsWith(bytes, last.text) ? last : this.#readHead(bytes, lengthMax);
    if (head === "incomplete" && bytes.length < lengthMax) this.#awaitRest();
    // A client that does not read its answers gets the library's backpressure.
    else if (typeof head === "string" || this.socket.writableLength > 0) this.#giveUp();
    else {
      this.#head = head;
      this.#bodyBytesLeft = head.text.length + head.bodyBytes - bytes.length;
      if (this.#bodyBytesLeft < 0) this.#giveUp();
      else if (head.bodyBytes > bodyBytesMax || !this.#mayCollect(bytes)) this.#pass(this.#takeHeld(), "library");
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

  #readHead({ buffer, byteOffset, length }: Bytes, lengthMax: number): ReturnType<typeof readPlainHead> {
    return readPlainHead(
      this.#parts.http.Buffer.from(buffer, byteOffset, Math.min(length, lengthMax)).toString("latin1"),
    );
  }

  #tryFastPath(head: PlainHead, bytes: Bytes): void {
    const { app, guard } = this.#parts;
    this.#takeHeld();
    this.#path = "fast-path";
    if (!guard.begins(this.socket, arrived, this)) return;
    let answer: ReturnType<HttpApp["fastPath"]> = failure;
    try {
      answer = app.fastPath(new WholeRequest(head, copyFrom(bytes, head.text.length)), this.#info);
    } catch {
      // The answer is a 500.
    }
    if (answer instanceof Promise) answer.then(this.#send, this.#fail);
    else if (answer !== null) this.#send(answer);
    else {
      guard.ended(this.socket);
      this.#pass(bytes, "library");
    }
  }

  readonly #send = (answer: HttpResponse): void => {
    const { socket } = this;
    const { http } = this.#parts;
    const isLast = this.#head?.isLast === true || answer.headers["Connection"] === "close" || this.#isSilent();
    const stream = answer.body instanceof ReadableStream ? answer.body : null;
    const pieces = socket.destroyed ? null : writeAnswer(http, answer, isLast);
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
      // An answer that breaks off must not look complete.
      sendChunks(http, socket, this.#chunks).then(
        () => this.#sent(isLast),
        () => socket.destroy(),
      );
    }
  };

  #sent(isLast: boolean): void {
    this.#chunks = null;
    this.#parts.guard.ended(this.socket);
    // Nothing begins on a connection whose way stays "fast-path".
    if (isLast) this.socket.destroySoon();
    else this.#path = "none";
    this.#goOn();
  }

  readonly #fail = (): void => this.#send(failure);

  /** Returns whether the client has closed its sending side, and has no other request. */
  #isSilent(): boolean {
    return this.#held === null && this.socket.readableEnded;
  }

  /** Handles bytes and an end that had to wait for an answer of the shortcut. */
  #goOn(): void {
    if (this.#path === "fast-path" || this.socket.destroyed) return;
    if (this.#path === "none" && this.#isSilent()) this.socket.destroySoon();
    else if (this.#held !== null || this.socket.readableEnded) this.#giveUp();
  }

  #awaitRest(): void {
    this.#cancelWait ??= this.#parts.peers.timers.after(restMsMax, () =>
      this.#pass(this.#takeHeld(), this.#bodyBytesLeft > 0 ? "library" : "library-only"),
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

  /** Leaves the connection to the library. */
  #giveUp(): void {
    const held = this.#takeHeld();
    if (held !== null && this.#switchToHttp2(held)) return;
    if (held !== null) this.#pass(held, "library-only");
    if (this.socket.readableEnded) this.#pass(null, "library-only");
  }

  #switchToHttp2(bytes: Bytes): boolean {
    const { socket } = this;
    const { acceptHttp2, guard, http } = this.#parts;
    if (acceptHttp2 === null || this.#feed !== null || !beginsWith(bytes, http2Preface)) return false;
    // Staying in this state for good keeps the HTTP/1.1 parser away from the connection.
    this.#path = "fast-path";
    http.rewind?.(socket, bytes);
    if (guard.upgraded(socket, arrived)) acceptHttp2(socket);
    else socket.destroy();
    return true;
  }

  /** Passes bytes to the library; null: their end. */
  #pass(bytes: Bytes | null, path: "library" | "library-only"): void {
    const { http, library, connections } = this.#parts;
    this.#path = path;
    if (this.#feed === null) {
      this.#feed = new LibraryFeed(http, library, this.socket, () => this.#holdBack());
      connections.set(this.#feed.stream, this);
    }
    this.#feed.add(bytes);
  }

  /** Pauses the socket while many bytes wait. A paused socket would not notice that its client has left. */
  #holdBack(): void {
    const { peers, guard } = this.#parts;
    const heldBytes = this.#path === "fast-path" ? (this.#held?.length ?? 0) : 0;
    const keptBytes = this.#feed?.keptBytes ?? 0;
    peers.pause(this.socket, heldBytes + keptBytes > waitingBytesMax);
    guard.awaitsHead(this.socket, this.#feed?.hasBegunHead === true);
    guard.keepsPipelined(this.socket, heldBytes + (this.#feed?.isPipelined === true ? keptBytes : 0));
  }

  #closed(): void {
    this.#takeHeld();
    this.#feed?.close();
    this.#chunks?.cancel().catch(() => undefined);
  }
}

/** Compares without a view of the bytes. On Bun an array's first view costs 0.6 µs, and more in the garbage collector. */
function beginsWith(bytes: Bytes, text: string): boolean {
  for (let at = 0; at < text.length; at++) if (bytes[at] !== text.charCodeAt(at)) return false;
  return true;
}

/** Returns a copy, without a view if possible. The `slice` of Node's `Buffer` would be no copy. */
const copyFrom = (bytes: Bytes, from: number): Bytes =>
  bytes.constructor === Uint8Array ? bytes.slice(from) : new Uint8Array(bytes.subarray(from));

class WholeRequest implements HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: HttpRequest["headers"];
  readonly wholeBody: Bytes;

  constructor({ method, url, headers }: PlainHead, body: Bytes) {
    this.method = method;
    this.url = url;
    this.headers = headers;
    this.wholeBody = body;
  }

  get body(): HttpRequest["body"] {
    return new Blob([this.wholeBody]).stream();
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return this.wholeBody.buffer;
  }
}

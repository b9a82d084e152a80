import { freeBytes } from "../../core/base/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";
import type { GuardedRequest } from "./connection-guard.ts";
import { HeadRepair } from "./head-repair.ts";
import type { HandedServer, HttpCalls, SocketStream } from "./node-http.ts";
import { streamOver } from "./socket-stream.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** Shorter chunks may lie in a buffer that others share, and are left to the garbage collector. */
const freedBytesMin = 16 * 1024;
/** A long head is passed in pieces, so that what follows the library's limit is never copied into a string. */
const headPieceBytes = 4096;
const emptyLine = "\r\n\r\n";
const [lineFeed, carriageReturn] = [0x0a, 0x0d];

/**
 * Passes the bytes of a connection to `node:http`, no faster than they are read. The library would run all pipelined requests at once, and
 * so reorder their writes. Therefore it gets a request only when the one before has been answered.
 */
export class LibraryFeed {
  readonly stream: SocketStream;
  /** Whether the connection has become a WebSocket, which keeps the bytes that it gets. */
  isUpgraded = false;
  readonly #http: HttpCalls;
  readonly #fed: () => void;
  /** Received bytes; null: their end. The library has the first chunk up to `#passedBytes`. */
  readonly #chunks: (Bytes | null)[] = [];
  #passedBytes = 0;
  #keptBytes = 0;
  /** Whether the library has yet to read the last piece. */
  #isUnread = false;
  #isFeeding = false;
  #requests = 0;
  #hasBegunHead = false;
  #repair = new HeadRepair();
  /** Bytes of the last request's body that the library has yet to get, if their number is known. */
  #bodyBytesLeft = 0;
  #lastRequest: GuardedRequest | null = null;

  /** `fed` is called when `keptBytes` may have changed. */
  constructor(http: HttpCalls, library: HandedServer, socket: ClientSocket, fed: () => void) {
    this.#http = http;
    this.#fed = fed;
    this.stream = streamOver(http, socket);
    library.emit("connection", this.stream);
    // The library's listener comes first. That of a WebSocket comes later, and must get this piece before the next one.
    this.stream.on("data", () => {
      this.#isUnread = false;
      if (!this.#isFeeding) void Promise.resolve().then(() => this.#feed());
    });
  }

  /** Size of the chunks that the library has not read to their end. */
  get keptBytes(): number {
    return this.#keptBytes;
  }

  /** Whether further bytes have to wait for the answer to a request that has arrived completely. */
  get isPipelined(): boolean {
    return this.#requests > 0 && this.#lastRequest?.complete !== false;
  }

  /** Whether the library has a part of a head, and lacks the rest. */
  get hasBegunHead(): boolean {
    return this.#hasBegunHead;
  }

  /** Takes over received bytes; null: their end. */
  add(bytes: Bytes | null): void {
    this.#chunks.push(bytes);
    this.#keptBytes += bytes?.length ?? 0;
    this.#feed();
  }

  /** The library has read the head of a request. */
  began(request: GuardedRequest): void {
    this.#requests++;
    this.#hasBegunHead = false;
    this.#repair = new HeadRepair();
    this.#lastRequest = request;
    this.#bodyBytesLeft = Number(request.headers["content-length"] ?? 0);
  }

  /** The library has sent an answer. */
  answered(): void {
    if (--this.#requests === 0 && this.#lastRequest?.complete === true) this.#lastRequest = null;
    this.#feed();
  }

  /** The connection has closed. */
  close(): void {
    this.stream.destroy();
    for (const chunk of this.#chunks.splice(0)) if (chunk !== null) this.#free(chunk);
  }

  #feed(): void {
    if (this.#isFeeding) return;
    this.#isFeeding = true;
    for (let chunk = this.#chunks[0]; chunk !== undefined && !this.#isUnread; chunk = this.#chunks[0]) {
      if (chunk === null) {
        this.#chunks.shift();
        this.stream.push(null);
      } else if (this.#passedBytes === chunk.length) this.#dropFirst(chunk);
      else if (this.#isGap(chunk[this.#passedBytes])) this.#passedBytes++;
      // After an answer that closes the connection, no further request may run.
      else if (!this.isPipelined && (!this.stream.writableEnded || this.#isInBody || this.isUpgraded))
        this.#passPiece(chunk);
      else break;
    }
    this.#isFeeding = false;
    this.#fed();
  }

  get #isInBody(): boolean {
    return this.#bodyBytesLeft > 0 || this.#lastRequest?.complete === false;
  }

  /** Returns whether the next byte belongs to an empty line between requests, which some clients send after a body. */
  #isGap(byte: number | undefined): boolean {
    return (byte === carriageReturn || byte === lineFeed) && !this.#hasBegunHead && !this.#isInBody && !this.isUpgraded;
  }

  /** Passes the bytes up to the next place where a head or a body could end. */
  #passPiece(chunk: Bytes): void {
    const rest = chunk.subarray(this.#passedBytes);
    const isHead = !this.#isInBody && !this.isUpgraded;
    const length = this.isUpgraded ? rest.length : this.#bodyBytesLeft || this.#afterEmptyLine(chunk);
    // The cut stays far from the head's empty line, which must not be split.
    const piece = rest.subarray(0, isHead && length > 2 * headPieceBytes ? headPieceBytes : length);
    this.#hasBegunHead ||= isHead;
    this.#bodyBytesLeft = Math.max(0, this.#bodyBytesLeft - piece.length);
    this.#passedBytes += piece.length;
    const passed = isHead ? this.#repaired(piece) : piece;
    if (passed.length === 0) return;
    this.#isUnread = true;
    this.stream.push(passed);
  }

  #repaired(piece: Bytes): Bytes {
    const text = this.#http.Buffer.from(piece.buffer, piece.byteOffset, piece.length).toString("latin1");
    const repaired = this.#repair.next(text);
    return repaired === text ? piece : this.#http.Buffer.from(repaired, "latin1");
  }

  /** Returns the length of the chunk's rest up to the first place where an empty line could end, or its whole length. */
  #afterEmptyLine(chunk: Bytes): number {
    const from = this.#passedBytes;
    const overlap = emptyLine.length - 1;
    // The line may have begun in the previous chunk.
    const early = from < overlap ? chunk.subarray(from, overlap).indexOf(lineFeed) : -1;
    if (early >= 0) return early + 1;
    if (!this.#isInBody) return endOfHead(chunk, from) - from;
    const start = from <= overlap ? 0 : from;
    const at = this.#http.Buffer.from(chunk.buffer, chunk.byteOffset + start, chunk.length - start).indexOf(emptyLine);
    return (at < 0 ? chunk.length : start + at + emptyLine.length) - from;
  }

  #dropFirst(chunk: Bytes): void {
    this.#chunks.shift();
    this.#passedBytes = 0;
    this.#keptBytes -= chunk.length;
    this.#free(chunk);
  }

  /** The library copies what it reads. An upload of 200 MB would leave 150 MB of garbage on Bun. */
  #free(chunk: Bytes): void {
    if (chunk.length >= freedBytesMin && !this.isUpgraded) freeBytes(chunk);
  }
}

/** Returns the first end of an empty line after `from`, or the chunk's length. Unlike in a body, its carriage return is optional. */
function endOfHead(chunk: Bytes, from: number): number {
  for (let at = chunk.indexOf(lineFeed, from); at >= 0; at = chunk.indexOf(lineFeed, at + 1))
    if (chunk[chunk[at - 1] === carriageReturn ? at - 2 : at - 1] === lineFeed) return at + 1;
  return chunk.length;
}

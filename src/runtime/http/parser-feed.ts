import { Buffer } from "node:buffer";
import type { Server } from "node:http";
import { Duplex } from "node:stream";
import { freeBytes } from "../../core/base/mod.ts";
import type { GuardedRequest } from "../../core/server/guard/mod.ts";
import type { TcpSocket } from "../shared/mod.ts";
import { HeadRepair } from "./head-repair.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** Shorter chunks may be views of a shared buffer, so they are left to the garbage collector. */
const freedBytesMin = 16 * 1024;
/** Long headers are passed in pieces, so that bytes beyond the parser's limit are never copied into a string. */
const headPieceBytes = 4096;
const emptyLine = "\r\n\r\n";
const [lineFeed, carriageReturn] = [0x0a, 0x0d];

/**
 * Feeds a connection's bytes to the parser of `node:http`, with backpressure. `node:http` would run pipelined requests concurrently
 * and so reorder their writes, which is why it gets a request only after the previous response.
 */
export class ParserFeed {
  readonly stream: Duplex;
  /** Whether the connection has become a WebSocket, which keeps references to the bytes that it gets. */
  isUpgraded = false;
  /** Whether the parser has failed. It would fail again for each further piece, and a few kilobytes of empty lines would take seconds. */
  isBroken = false;
  readonly #fed: () => void;
  /** The received chunks, with null for the end. The parser has the first one up to `#passedBytes`. */
  readonly #chunks: (Bytes | null)[] = [];
  #passedBytes = 0;
  #keptBytes = 0;
  /** Whether the parser has yet to read the last piece. */
  #isUnread = false;
  #isFeeding = false;
  #requests = 0;
  #hasBegunHead = false;
  #repair = new HeadRepair();
  /** How much of the last request's body the parser has yet to get, if its length is known. */
  #bodyBytesLeft = 0;
  #lastRequest: GuardedRequest | null = null;

  /** `fed` is called when `keptBytes` may have changed. */
  constructor(server: Server, socket: TcpSocket, fed: () => void) {
    this.#fed = fed;
    this.stream = streamOver(socket, this);
    server.emit("connection", this.stream);
    // The parser's listener runs first. A WebSocket's listener runs after this one, and must see this piece before the next.
    this.stream.on("data", () => {
      this.#isUnread = false;
      if (!this.#isFeeding) void Promise.resolve().then(() => this.#feed());
    });
  }

  /** The size of the chunks that the parser hasn't finished. */
  get keptBytes(): number {
    return this.#keptBytes;
  }

  /** Whether further bytes must wait for the response to a complete request. */
  get isPipelined(): boolean {
    return this.#requests > 0 && this.#lastRequest?.complete !== false;
  }

  /** Whether the parser has incomplete headers. */
  get hasBegunHead(): boolean {
    return this.#hasBegunHead;
  }

  /** Takes ownership of received bytes. Null means the end of the input. */
  add(bytes: Bytes | null): void {
    this.#chunks.push(bytes);
    this.#keptBytes += bytes?.length ?? 0;
    this.#feed();
  }

  /** Called when the parser has read a request's headers. */
  began(request: GuardedRequest): void {
    this.#requests++;
    this.#hasBegunHead = false;
    this.#repair = new HeadRepair();
    this.#lastRequest = request;
    this.#bodyBytesLeft = Number(request.headers["content-length"] ?? 0);
  }

  /** Called when `node:http` has sent a response. */
  responded(): void {
    if (--this.#requests === 0 && this.#lastRequest?.complete === true) this.#lastRequest = null;
    this.#feed();
  }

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
      } else if (this.isBroken || this.#passedBytes === chunk.length) this.#dropFirst(chunk);
      else if (this.#isGap(chunk[this.#passedBytes])) this.#passedBytes++;
      // No further request may run after a response that closes the connection.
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

  /** Passes bytes up to the next offset at which the headers or the body could end. */
  #passPiece(chunk: Bytes): void {
    const rest = chunk.subarray(this.#passedBytes);
    const isHead = !this.#isInBody && !this.isUpgraded;
    const length = this.isUpgraded ? rest.length : this.#bodyBytesLeft || this.#afterEmptyLine(chunk);
    // The cut stays far from the empty line after the headers, which must not be split.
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
    const text = Buffer.from(piece.buffer, piece.byteOffset, piece.length).toString("latin1");
    const repaired = this.#repair.next(text);
    return repaired === text ? piece : Buffer.from(repaired, "latin1");
  }

  /** Returns the number of bytes up to the first possible end of an empty line, or up to the end of the chunk. */
  #afterEmptyLine(chunk: Bytes): number {
    const from = this.#passedBytes;
    const overlap = emptyLine.length - 1;
    // The line may have begun in the previous chunk.
    const early = from < overlap ? chunk.subarray(from, overlap).indexOf(lineFeed) : -1;
    if (early >= 0) return early + 1;
    if (!this.#isInBody) return endOfHead(chunk, from) - from;
    const start = from <= overlap ? 0 : from;
    const at = Buffer.from(chunk.buffer, chunk.byteOffset + start, chunk.length - start).indexOf(emptyLine);
    return (at < 0 ? chunk.length : start + at + emptyLine.length) - from;
  }

  #dropFirst(chunk: Bytes): void {
    this.#chunks.shift();
    this.#passedBytes = 0;
    this.#keptBytes -= chunk.length;
    this.#free(chunk);
  }

  /** The parser copies what it reads, and an upload of 200 MB would otherwise leave 150 MB of garbage on Bun. */
  #free(chunk: Bytes): void {
    if (chunk.length >= freedBytesMin && !this.isUpgraded) freeBytes(chunk);
  }
}

/** Returns the end of the first empty line after `from`, or the chunk's length. In headers, the carriage return is optional. */
function endOfHead(chunk: Bytes, from: number): number {
  for (let at = chunk.indexOf(lineFeed, from); at >= 0; at = chunk.indexOf(lineFeed, at + 1))
    if (chunk[chunk[at - 1] === carriageReturn ? at - 2 : at - 1] === lineFeed) return at + 1;
  return chunk.length;
}

/** Writes of up to this total size are joined into one system call. */
const joinedBytesMax = 128 * 1024;

/** Without this, a stream creates an error with a stack trace for each unsent message: 15 MB if 500 WebSockets end with a backlog. */
const discarded = new Error("the connection has ended");

/** Returns a stream that stands in for a socket in `node:http`. It writes to the socket, but reads only what its owner pushes. */
function streamOver(socket: TcpSocket, feed: Pick<ParserFeed, "isUpgraded">): Duplex {
  const stream: Duplex = new Duplex({
    read: () => undefined,
    writev(pieces, written) {
      const chunks = pieces.map(({ chunk }) => chunk);
      const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0);
      const sent = chunks.length > 1 && sizeBytes <= joinedBytesMax ? [Buffer.concat(chunks)] : chunks;
      for (const [at, bytes] of sent.entries()) socket.write(bytes, at === sent.length - 1 ? written : undefined);
    },
    final(ended) {
      socket.end();
      ended();
    },
    destroy(error, destroyed) {
      if (stream.writableFinished) socket.destroySoon();
      else socket.destroy();
      destroyed(error ?? (feed.isUpgraded && stream.writableLength > 0 ? discarded : null));
    },
  });
  // `node:http` removes its listeners when it releases a connection, and an unhandled error would end the process.
  stream.on("error", () => undefined);
  const destroySoon = (): void => void stream.end(() => stream.destroy());
  return Object.assign(stream, { remoteAddress: socket.remoteAddress, destroySoon });
}

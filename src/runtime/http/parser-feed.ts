import { Buffer } from "node:buffer";
import type { Server } from "node:http";
import type { Duplex } from "node:stream";
import { freeBytes } from "../../core/base/mod.ts";
import type { GuardedRequest } from "../../core/server/guard/mod.ts";
import type { TcpSocket } from "../shared/mod.ts";
import { ChunkedFraming } from "./chunked-framing.ts";
import { HeadRepair } from "./head-repair.ts";
import { streamOver } from "./socket-stream.ts";
import type { SlicedInput, TimeSlices } from "./time-slices.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** Shorter chunks may be views of a shared buffer, so they are left to the garbage collector. */
const freedBytesMin = 16 * 1024;
/** Long headers are passed in pieces, so that bytes beyond the parser's limit are never copied into a string. */
const headPieceBytes = 4096;
/** A WebSocket's frame may have only six bytes, so a piece of this size can already take milliseconds. */
const upgradedPieceBytes = 16 * 1024;
/** How many bytes of a head's empty line may have come with the previous chunk. */
const overlapBytes = "\r\n\r".length;
const [lineFeed, carriageReturn] = [0x0a, 0x0d];

/**
 * Feeds a connection's bytes to the parser of `node:http`, with backpressure. `node:http` would run pipelined requests concurrently
 * and so reorder their writes, which is why it gets a request only after the previous response.
 *
 * The input is cut into pieces that each take little time whatever they contain, and `TimeSlices` decides when the next may follow.
 */
export class ParserFeed implements SlicedInput {
  readonly stream: Duplex;
  /** Whether the connection has become a WebSocket. */
  isUpgraded = false;
  /** Whether the parser has failed. It would fail again for each further piece, and a few kilobytes of empty lines would take seconds. */
  isBroken = false;
  readonly #slices: TimeSlices;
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
  #framing = new ChunkedFraming();
  #lastRequest: GuardedRequest | null = null;

  /** `fed` is called when `keptBytes` may have changed. */
  constructor(server: Server, socket: TcpSocket, slices: TimeSlices, fed: () => void) {
    this.#slices = slices;
    this.#fed = fed;
    this.stream = streamOver(socket, () => this.isUpgraded);
    server.emit("connection", this.stream);
    // The parser's listener runs first. A WebSocket's listener runs after this one, and must see this piece before the next.
    this.stream.on("data", () => {
      this.#isUnread = false;
      if (!this.#isFeeding) void Promise.resolve().then(this.resume);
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
    this.resume();
  }

  /** Called when the parser has read a request's headers. */
  began(request: GuardedRequest): void {
    this.#requests++;
    this.#hasBegunHead = false;
    this.#repair = new HeadRepair();
    this.#framing = new ChunkedFraming();
    this.#lastRequest = request;
    this.#bodyBytesLeft = Number(request.headers["content-length"] ?? 0);
  }

  /** Called when `node:http` has sent a response. */
  responded(): void {
    if (--this.#requests === 0 && this.#lastRequest?.complete === true) this.#lastRequest = null;
    this.resume();
  }

  close(): void {
    this.stream.destroy();
    for (const chunk of this.#chunks.splice(0)) if (chunk !== null) free(chunk);
    this.#keptBytes = 0;
    this.#passedBytes = 0;
  }

  readonly resume = (): void => {
    if (this.#isFeeding) return;
    this.#isFeeding = true;
    for (let chunk = this.#chunks[0]; chunk !== undefined && !this.#isUnread; chunk = this.#chunks[0]) {
      if (chunk === null) {
        this.#chunks.shift();
        this.stream.push(null);
      } else if (this.isBroken || this.#passedBytes === chunk.length) this.#dropFirst(chunk);
      // A body of known length needs no parsing, and its waiting chunks would exhaust a small node's memory.
      else if (this.#bodyBytesLeft === 0 && !this.#slices.admits(this)) break;
      else if (this.#isGap(chunk[this.#passedBytes])) this.#skipGap(chunk);
      // No further request may run after a response that closes the connection.
      else if (!this.isPipelined && (!this.stream.writableEnded || this.#isInBody || this.isUpgraded))
        this.#passPiece(chunk);
      else break;
    }
    this.#isFeeding = false;
    // The socket reports its end only after this turn, in which a thousand others may be read and refused.
    if (this.stream.destroyed) this.close();
    this.#fed();
  };

  get #isInBody(): boolean {
    return this.#bodyBytesLeft > 0 || this.#lastRequest?.complete === false;
  }

  /** Returns whether the next byte belongs to an empty line between requests, which some clients send after a body. */
  #isGap(byte: number | undefined): boolean {
    return (byte === carriageReturn || byte === lineFeed) && !this.#hasBegunHead && !this.#isInBody && !this.isUpgraded;
  }

  #skipGap(chunk: Bytes): void {
    while (this.#isGap(chunk[this.#passedBytes])) this.#passedBytes++;
  }

  #passPiece(chunk: Bytes): void {
    const isHead = !this.#isInBody && !this.isUpgraded;
    const piece = chunk.subarray(this.#passedBytes, this.#pieceEnd(chunk, this.#passedBytes));
    this.#hasBegunHead ||= isHead;
    this.#bodyBytesLeft = Math.max(0, this.#bodyBytesLeft - piece.length);
    this.#passedBytes += piece.length;
    const passed = isHead ? this.#repaired(piece) : piece;
    if (passed.length === 0) return;
    this.#isUnread = true;
    // A WebSocket keeps the pieces of an incomplete message, and a view would keep the whole chunk.
    this.stream.push(this.isUpgraded && chunk.length >= freedBytesMin ? new Uint8Array(passed) : passed);
  }

  #repaired(piece: Bytes): Bytes {
    const text = Buffer.from(piece.buffer, piece.byteOffset, piece.length).toString("latin1");
    const repaired = this.#repair.next(text);
    return repaired === text ? piece : Buffer.from(repaired, "latin1");
  }

  /** A piece never reaches beyond the end of the headers or of the body. */
  #pieceEnd(chunk: Bytes, from: number): number {
    if (this.isUpgraded) return from + upgradedPieceBytes;
    if (this.#bodyBytesLeft > 0) return from + this.#bodyBytesLeft;
    return this.#isInBody ? this.#framing.pieceEnd(chunk, from) : headPieceEnd(chunk, from);
  }

  #dropFirst(chunk: Bytes): void {
    this.#chunks.shift();
    this.#passedBytes = 0;
    this.#keptBytes -= chunk.length;
    free(chunk);
  }
}

/** The parser copies what it reads, and an upload of 200 MB would otherwise leave 150 MB of garbage on Bun. */
function free(chunk: Bytes): void {
  if (chunk.length >= freedBytesMin) freeBytes(chunk);
}

/** Returns the first possible end of an empty line, or a cut before it. In headers, the carriage return is optional. */
function headPieceEnd(chunk: Bytes, from: number): number {
  const near = chunk.subarray(0, from + 2 * headPieceBytes);
  for (let at = near.indexOf(lineFeed, from); at >= 0; at = near.indexOf(lineFeed, at + 1))
    if (at < overlapBytes || near[near[at - 1] === carriageReturn ? at - 2 : at - 1] === lineFeed) return at + 1;
  // The cut stays far from the empty line, which must not be split.
  return near.length < chunk.length ? from + headPieceBytes : chunk.length;
}

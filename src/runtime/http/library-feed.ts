import { freeBytes } from "../../core/base/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";
import type { GuardedRequest } from "./connection-guard.ts";
import type { HandedServer, HttpCalls, SocketStream } from "./node-http.ts";
import { streamOver } from "./socket-stream.ts";

type Bytes = Uint8Array<ArrayBuffer>;

/** Most unanswered requests of one connection. The library would begin all that it receives, and each takes memory. */
const requestsMax = 16;
const pipelinedPieceBytesMax = 16 * 1024;
/** Shorter chunks may lie in a buffer that others share, and are left to the garbage collector. */
const freedBytesMin = 16 * 1024;
const emptyLine = "\r\n\r\n";

/** Passes the bytes of a connection to `node:http`, one head at a time and no faster than they are read. */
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

  /** Whether a request waits behind another one. */
  get isPipelined(): boolean {
    return this.#requests > 1;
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
      else if (this.#requests < requestsMax || this.#lastRequest?.complete === false) this.#passPiece(chunk);
      else break;
    }
    this.#isFeeding = false;
    this.#fed();
  }

  /** Passes the bytes up to the next place where a head or a body could end. A wrong guess changes only the size of a piece. */
  #passPiece(chunk: Bytes): void {
    const from = this.#passedBytes;
    // The library keeps a piece that the app does not read, and no limit counts those.
    const rest = chunk.subarray(from, this.isPipelined ? from + pipelinedPieceBytesMax : chunk.length);
    const piece = this.isUpgraded ? rest : rest.subarray(0, this.#bodyBytesLeft || this.#afterEmptyLine(rest));
    const isBody = this.#bodyBytesLeft > 0 || this.#lastRequest?.complete === false;
    // Some clients send an empty line after a body.
    this.#hasBegunHead ||= !isBody && piece.some((byte) => byte !== 0x0d && byte !== 0x0a);
    this.#bodyBytesLeft = Math.max(0, this.#bodyBytesLeft - piece.length);
    this.#passedBytes += piece.length;
    this.#isUnread = true;
    this.stream.push(piece);
  }

  /** Returns the length up to the end of the first empty line, or the whole length. */
  #afterEmptyLine({ buffer, byteOffset, length }: Bytes): number {
    const at = this.#http.Buffer.from(buffer, byteOffset, length).indexOf(emptyLine);
    return at < 0 ? length : at + emptyLine.length;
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

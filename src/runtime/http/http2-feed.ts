import type { Duplex } from "node:stream";
import { type SocketQuirks, setPaused, type TcpSocket } from "../shared/mod.ts";
import { streamOver } from "./socket-stream.ts";
import type { SlicedInput, TimeSlices } from "./time-slices.ts";

/** A frame may have only nine bytes, so a piece of this size can already take milliseconds. */
const pieceBytes = 16 * 1024;
/** The socket is paused while more bytes than this are waiting. It isn't paused sooner, because it then can't notice a disconnect. */
const waitingBytesMax = 64 * 1024;

/**
 * Feeds a connection's bytes to a session of `node:http2`, in the pieces that `TimeSlices` admits. If the session had the socket itself,
 * it would parse megabytes of tiny frames in one turn of the event loop.
 */
export class Http2Feed implements SlicedInput {
  readonly stream: Duplex;
  readonly #quirks: SocketQuirks;
  readonly #socket: TcpSocket;
  readonly #slices: TimeSlices;
  /** The pieces that the session has yet to get, with null for the end. */
  readonly #pieces: (Uint8Array | null)[] = [];
  #keptBytes = 0;
  #isPaused = false;

  constructor(quirks: SocketQuirks, socket: TcpSocket, slices: TimeSlices) {
    this.#quirks = quirks;
    this.#socket = socket;
    this.#slices = slices;
    this.stream = streamOver(socket);
    this.stream.on("resume", this.resume);
    socket.on("data", (bytes) => this.#received(bytes));
    socket.on("end", () => {
      this.#pieces.push(null);
      this.resume();
    });
    socket.on("error", () => undefined);
    socket.on("close", () => this.close());
    socket.resume();
  }

  get keptBytes(): number {
    return this.#keptBytes;
  }

  close(): void {
    this.stream.destroy();
    this.#pieces.length = 0;
    this.#keptBytes = 0;
  }

  #received(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += pieceBytes) this.#pieces.push(bytes.subarray(at, at + pieceBytes));
    this.#keptBytes += bytes.length;
    this.resume();
  }

  readonly resume = (): void => {
    const { stream } = this;
    while (this.#pieces.length > 0 && stream.readableFlowing === true && !stream.destroyed) {
      if (!this.#slices.admits(this)) break;
      const piece = this.#pieces.shift() ?? null;
      this.#keptBytes -= piece?.length ?? 0;
      stream.push(piece);
    }
    const isFull = this.#keptBytes > waitingBytesMax;
    if (isFull !== this.#isPaused) setPaused(this.#quirks, this.#socket, isFull);
    this.#isPaused = isFull;
  };
}

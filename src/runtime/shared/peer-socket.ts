import { freeBytes } from "../../core/base/mod.ts";
import type { DialFault, PeerCertificate, PeerSocket, PeerSocketEvents } from "../../core/ports/mod.ts";
import { addressText, brokenMessage, webSocketMessage } from "./network-errors.ts";
import { type SocketQuirks, setPaused, type TcpSocket } from "./sockets.ts";
import { certificateOf } from "./tls.ts";

/** Buffers of at least this size are freed as soon as they are sent. */
const freedBytesMin = 16 * 1024;

/** A TCP or TLS socket, or a WebSocket that acts like one. */
export interface ByteStream extends Pick<TcpSocket, "writableLength" | "pause" | "resume" | "destroy" | "on"> {
  write(bytes: Uint8Array<ArrayBuffer>, written: (error?: Error | null) => void): unknown;
}

/** A connection between nodes. It buffers what is sent until `attach` gives it an open socket. */
export class NetPeerSocket implements PeerSocket {
  readonly remoteAddress: string;
  readonly #quirks: SocketQuirks;
  readonly #abandoned: () => void;
  #events: PeerSocketEvents | null = null;
  #socket: ByteStream | null = null;
  #early: Uint8Array<ArrayBuffer>[] = [];
  #earlyBytes = 0;
  #isPaused = false;
  /** Whether `drained` is due once the socket's buffer is empty. */
  #needsDrain = false;
  #state: "open" | "closing" | "closed" = "open";
  #reason: string | null = null;

  /** `abandoned` is called if the connection is closed before it opens. The caller must then call `end`. */
  constructor(quirks: SocketQuirks, remoteAddress: string, abandoned: () => void = () => undefined) {
    this.#quirks = quirks;
    this.remoteAddress = remoteAddress;
    this.#abandoned = abandoned;
  }

  get unsentBytes(): number {
    if (this.#state === "closed") return 0;
    return this.#socket === null ? this.#earlyBytes : this.#socket.writableLength;
  }

  certificate(): PeerCertificate | null {
    return certificateOf(this.#socket);
  }

  send(bytes: Uint8Array<ArrayBuffer>): void {
    if (this.#state !== "open" || bytes.length === 0) return;
    if (this.#socket === null) {
      this.#early.push(bytes);
      this.#earlyBytes += bytes.length;
      return;
    }
    const written = bytes.length < freedBytesMin ? this.#written : this.#writtenAndFreed(bytes);
    this.#socket.write(bytes, written);
    if (this.#socket.writableLength > 0) this.#needsDrain = true;
  }

  pause(on: boolean): void {
    if (on === this.#isPaused) return;
    this.#isPaused = on;
    if (this.#state === "open" && this.#socket !== null) setPaused(this.#quirks, this.#socket, on);
  }

  close(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    if (this.#socket === null) this.#abandoned();
    else this.#socket.destroy();
  }

  setEvents(events: PeerSocketEvents): void {
    this.#events = events;
  }

  attach(socket: TcpSocket): void {
    // A broken socket no longer knows its addresses.
    const route = `${addressText(socket.localAddress, socket.localPort)}->${addressText(socket.remoteAddress, socket.remotePort)}`;
    this.#attach(socket, (error) => brokenMessage(route, error));
  }

  attachWebSocket(stream: ByteStream): void {
    this.#attach(stream, webSocketMessage);
  }

  #attach(socket: ByteStream, explain: (error: Error) => string): void {
    this.#socket = socket;
    socket.on("data", (bytes) => {
      if (this.#state !== "open") return;
      // `Buffer` overrides some methods of `Uint8Array`.
      this.#events?.received(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
    });
    socket.on("error", (error) => {
      this.#reason ??= explain(error);
    });
    // A half-closed connection is useless.
    socket.on("end", () => socket.destroy());
    socket.on("close", () => this.end(this.#reason));
    if (this.#isPaused) setPaused(this.#quirks, socket, true);
    for (const bytes of this.#early) this.send(bytes);
    this.#early = [];
  }

  /** Ends the connection, or the attempt to open it. */
  end(reason: string | null, fault?: DialFault): void {
    if (this.#state === "closed") return;
    const isOwn = this.#state === "closing";
    this.#state = "closed";
    this.#early = [];
    this.#events?.closed(isOwn ? null : reason, isOwn ? undefined : fault);
  }

  #writtenAndFreed(bytes: Uint8Array<ArrayBuffer>): (error?: Error | null) => void {
    return (error) => {
      if (!error) freeBytes(bytes);
      this.#written(error);
    };
  }

  readonly #written = (error?: Error | null): void => {
    if (error || !this.#needsDrain || this.#state !== "open" || this.#socket?.writableLength !== 0) return;
    this.#needsDrain = false;
    this.#events?.drained();
  };
}

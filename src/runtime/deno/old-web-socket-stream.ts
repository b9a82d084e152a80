import { EventEmitter } from "node:events";
import { delay, guestMessageBytes, guestMessageBytesMax } from "../../core/ports/mod.ts";
import { type ByteStream, timers } from "../shared/mod.ts";

/** Deno has no event for an empty buffer, so the buffer is polled at growing intervals while it holds data. */
const pollMsMax = 100;
const batchBytes = 8 * guestMessageBytes;
/** Deno can't stop reading, so a paused connection ends once it holds more than this. */
const heldBytesMax = 1024 * 1024;
/** The memory of a message, besides its bytes. */
const messageBytes = 256;
/** Without a close code, Deno sends an invalid one. */
const normalClosure = 1000;

/** A guest's WebSocket on Deno 2.5 to 2.7, as a stream of bytes. Deno receives a whole message before its size can be checked. */
export class OldWebSocketStream extends EventEmitter implements ByteStream {
  writableLength = 0;
  readonly #socket: WebSocket;
  /** Deno gets only a few messages at a time, because `close` doesn't discard what it has buffered. */
  readonly #unsent: { readonly bytes: Uint8Array<ArrayBuffer>; from: number; written(): void }[] = [];
  readonly #held: Uint8Array[] = [];
  #heldBytes = 0;
  #isPaused = false;
  #isClosed = false;

  constructor(socket: WebSocket) {
    super();
    this.#socket = socket;
    socket.onmessage = ({ data }) => this.#received(data);
    socket.onclose = () => this.destroy();
  }

  write(bytes: Uint8Array<ArrayBuffer>, written: () => void): void {
    this.writableLength += bytes.length;
    if (this.#unsent.push({ bytes, from: 0, written }) === 1) void this.#sendAll();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    timers.soon(() => this.#deliver());
  }

  destroy(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#unsent.length = 0;
    this.#held.length = 0;
    this.#socket.onmessage = null;
    this.#socket.close(normalClosure);
    timers.soon(() => this.emit("close"));
  }

  async #sendAll(): Promise<void> {
    for (let first = this.#unsent[0]; first !== undefined && this.#isOpen; first = this.#unsent[0]) {
      const batch = first.bytes.subarray(first.from, first.from + batchBytes);
      const { length } = batch;
      for (let at = 0; at < length; at += guestMessageBytes) this.#socket.send(batch.slice(at, at + guestMessageBytes));
      for (let waitMs = 0; waitMs === 0 || (this.#isOpen && this.#socket.bufferedAmount > 0); waitMs++)
        await delay(timers, Math.min(waitMs, pollMsMax));
      this.writableLength -= length;
      first.from += length;
      if (first.from < first.bytes.length) continue;
      // The entry is still queued, so that a write from the callback starts no second loop.
      if (this.#isOpen) first.written();
      this.#unsent.shift();
    }
  }

  get #isOpen(): boolean {
    return this.#socket.readyState === WebSocket.OPEN;
  }

  #received(data: string | ArrayBuffer): void {
    if (typeof data === "string") this.#fail("expected a binary message, found text");
    else if (data.byteLength > guestMessageBytesMax) this.#fail("Max payload size exceeded");
    else if (this.#heldBytes > heldBytesMax) this.#fail("the guest sends faster than this node reads");
    else if (data.byteLength > 0) {
      this.#held.push(new Uint8Array(data));
      this.#heldBytes += data.byteLength + messageBytes;
      this.#deliver();
    }
  }

  #deliver(): void {
    while (!this.#isPaused) {
      const bytes = this.#held.shift();
      if (bytes === undefined) return;
      this.#heldBytes -= bytes.length + messageBytes;
      this.emit("data", bytes);
    }
  }

  #fail(reason: string): void {
    this.emit("error", new Error(reason));
    this.destroy();
  }
}

import { assert, type Hasher, widen } from "../../base/mod.ts";
import { frameBytesMax, framePrefixBytes, writeFrame } from "./frame.ts";
import { type HeadValue, packHead } from "./head.ts";

const nothing = new Uint8Array(0);
/** Larger frames get a buffer of their own. */
const bigFrameBytes = 16 * 1024;
const scratchBytesMin = 2 * 1024;
const scratchBytesMax = 64 * 1024;
const shortenedLengthMax = 1024 * 1024;

/** Cuts off long texts. Only an error message can outgrow a frame, because it may quote any part of a request or of the data. */
function shortened(value: HeadValue): HeadValue {
  if (Array.isArray(value)) return value.map(shortened);
  return typeof value === "string" && value.length > shortenedLengthMax
    ? `${value.slice(0, shortenedLengthMax)}…`
    : value;
}

/** Collects the frames of one flush. Small frames share a buffer. */
export class FrameWriter {
  readonly #hasher: Hasher;
  /** Buffer for small frames. It is reused. */
  #scratch = new Uint8Array(0);
  #view = new DataView(this.#scratch.buffer);
  #used = 0;
  #parts: Uint8Array<ArrayBuffer>[] = [];
  #partsBytes = 0;

  constructor(hasher: Hasher) {
    this.#hasher = hasher;
  }

  /** Size of what `take` would return. */
  get bytes(): number {
    return this.#partsBytes + this.#used;
  }

  /** Copies `head` and `tail`. Returns the size of the frame. */
  write(head: HeadValue, tail: Uint8Array = nothing): number {
    const whole = packHead(head);
    const packed = whole.length + tail.length <= frameBytesMax ? whole : packHead(shortened(head));
    const bytes = framePrefixBytes + packed.length + tail.length;
    assert(bytes <= framePrefixBytes + frameBytesMax, "what is sent fits into a frame");
    if (bytes >= bigFrameBytes) {
      this.#endPart();
      const part = new Uint8Array(bytes);
      writeFrame(new DataView(part.buffer), 0, packed, tail, this.#hasher);
      this.#addPart(part);
      return bytes;
    }
    if (this.#used + bytes > this.#scratch.length) this.#grow(bytes);
    writeFrame(this.#view, this.#used, packed, tail, this.#hasher);
    this.#used += bytes;
    return bytes;
  }

  /** Returns all frames since the last call, in order. The caller owns the buffers. */
  take(): readonly Uint8Array<ArrayBuffer>[] {
    this.#endPart();
    const parts = this.#parts;
    this.#parts = [];
    this.#partsBytes = 0;
    return parts;
  }

  #grow(bytes: number): void {
    if (this.#used + bytes > scratchBytesMax) this.#endPart();
    let size = Math.max(this.#scratch.length, scratchBytesMin);
    while (size < this.#used + bytes) size *= 2;
    if (size === this.#scratch.length) return;
    this.#scratch = widen(this.#scratch.subarray(0, this.#used), new Uint8Array(size));
    this.#view = new DataView(this.#scratch.buffer);
  }

  #endPart(): void {
    if (this.#used === 0) return;
    this.#addPart(this.#scratch.slice(0, this.#used));
    this.#used = 0;
  }

  #addPart(part: Uint8Array<ArrayBuffer>): void {
    this.#parts.push(part);
    this.#partsBytes += part.length;
  }
}

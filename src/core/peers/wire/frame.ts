import { freeBytes, type Hasher } from "../../base/mod.ts";

/**
 * A frame is a prefix, a MessagePack header (`head`) and a raw payload (`tail`). The little-endian prefix has the u32 size of both
 * together, the u32 size of the header, and a u64 checksum.
 */
export const framePrefixBytes = 16;
/** Limit for header and payload together. */
export const frameBytesMax = 64 * 1024 * 1024;
/** Bytes hashed at a time, so that the hash function's copy of them fits into the CPU cache. */
const hashedBytesMax = 128 * 1024;

/** Returns the XXH64 of header and payload. The seed contains both lengths, so the checksum covers the whole frame. */
function frameChecksum(hasher: Hasher, head: Uint8Array, tail: Uint8Array): bigint {
  let hash = hasher.hash64(head, (BigInt(head.length) << 32n) | BigInt(tail.length));
  for (let at = 0; at < tail.length; at += hashedBytesMax) {
    hash = hasher.hash64(tail.subarray(at, at + hashedBytesMax), hash);
  }
  return hash;
}

/** Writes a frame at offset `at`. The buffer must be large enough. */
export function writeFrame(into: DataView, at: number, head: Uint8Array, tail: Uint8Array, hasher: Hasher): void {
  into.setUint32(at, head.length + tail.length, true);
  into.setUint32(at + 4, head.length, true);
  into.setBigUint64(at + 8, frameChecksum(hasher, head, tail), true);
  const bytes = new Uint8Array(into.buffer, into.byteOffset, into.byteLength);
  bytes.set(head, at + framePrefixBytes);
  bytes.set(tail, at + framePrefixBytes + head.length);
}

/** Frame whose checksum was correct. */
interface Frame {
  /** Valid until the next call of the reader. */
  readonly head: Uint8Array;
  /** The receiver owns this buffer, which has no other data. */
  readonly tail: Uint8Array<ArrayBuffer>;
}

const nothing = new Uint8Array(0);

/**
 * Incrementally parses frames from arbitrarily split chunks. After each `feed`, call `next` until it returns null. Every byte of a partial
 * frame is copied once.
 */
export class FrameReader {
  readonly #hasher: Hasher;
  /** Longer frames are an error. */
  bytesMax: number;
  #fault: string | null = null;
  #chunk: Uint8Array = nothing;
  #at = 0;
  readonly #prefix = new Uint8Array(framePrefixBytes);
  readonly #prefixView = new DataView(this.#prefix.buffer);
  #prefixFilled = 0;
  #head: Uint8Array = nothing;
  #headFilled = 0;
  #tail: Uint8Array<ArrayBuffer> = nothing;
  #tailFilled = 0;

  constructor(hasher: Hasher, bytesMax: number) {
    this.#hasher = hasher;
    this.bytesMax = bytesMax;
  }

  /** Reason why no more frames can be read, or null. */
  get fault(): string | null {
    return this.#fault;
  }

  /** True if a part of the next frame has been read. */
  get isInsideFrame(): boolean {
    return this.#prefixFilled > 0;
  }

  /** The memory that the incomplete frame takes. */
  get heldBytes(): number {
    return this.#head.length + this.#tail.length;
  }

  /** Takes ownership of the chunk. All frames of the previous chunk must have been read. */
  feed(chunk: Uint8Array): void {
    this.#chunk = chunk;
    this.#at = 0;
  }

  /** Returns the next frame, or null if it is incomplete or `fault` is set. */
  next(): Frame | null {
    if (this.#fault !== null || !this.#readPrefix()) return null;
    const headBytes = this.#prefixView.getUint32(4, true);
    if (!this.#readHead(headBytes) || !this.#readTail()) return null;
    const frame: Frame = { head: this.#head, tail: this.#tail };
    this.#prefixFilled = 0;
    this.#head = nothing;
    this.#tail = nothing;
    this.#headFilled = 0;
    this.#tailFilled = 0;
    if (frameChecksum(this.#hasher, frame.head, frame.tail) === this.#prefixView.getBigUint64(8, true)) return frame;
    this.#fail("a damaged frame");
    return null;
  }

  #readPrefix(): boolean {
    if (this.#prefixFilled === framePrefixBytes) return true;
    this.#prefixFilled += this.#copy(this.#prefix, this.#prefixFilled);
    if (this.#prefixFilled < framePrefixBytes) return false;
    const bytes = this.#prefixView.getUint32(0, true);
    const headBytes = this.#prefixView.getUint32(4, true);
    if (headBytes === 0 || headBytes > bytes) this.#fail("a frame without a head");
    else if (bytes > this.bytesMax) this.#fail("a frame that is too long");
    else if (bytes > headBytes) this.#tail = new Uint8Array(bytes - headBytes);
    return this.#fault === null;
  }

  #readHead(headBytes: number): boolean {
    if (this.#headFilled === headBytes) return true;
    if (this.#headFilled === 0 && this.#chunk.length - this.#at >= headBytes) {
      this.#head = this.#chunk.subarray(this.#at, this.#at + headBytes);
      this.#at += headBytes;
      this.#headFilled = headBytes;
      // The tail needs more chunks, and this chunk may be freed before they arrive.
      if (this.#chunk.length - this.#at < this.#tail.length) this.#head = this.#head.slice();
      return true;
    }
    if (this.#headFilled === 0) this.#head = new Uint8Array(headBytes);
    this.#headFilled += this.#copy(this.#head, this.#headFilled);
    return this.#headFilled === headBytes;
  }

  #readTail(): boolean {
    const isInside = this.#at === 0 && this.#chunk.length > 0;
    this.#tailFilled += this.#copy(this.#tail, this.#tailFilled);
    // The chunk was only a part of the tail, so no head refers to its memory.
    if (isInside && this.#at === this.#chunk.length) {
      freeBytes(this.#chunk);
      this.#chunk = nothing;
      this.#at = 0;
    }
    return this.#tailFilled === this.#tail.length;
  }

  /** Copies bytes of the chunk to `into`, from offset `filled` on. Returns their number. */
  #copy(into: Uint8Array, filled: number): number {
    const bytes = Math.min(into.length - filled, this.#chunk.length - this.#at);
    if (bytes === 0) return 0;
    into.set(this.#chunk.subarray(this.#at, this.#at + bytes), filled);
    this.#at += bytes;
    return bytes;
  }

  #fail(fault: string): void {
    this.#fault = fault;
    this.#chunk = nothing;
    this.#head = nothing;
    this.#tail = nothing;
  }
}

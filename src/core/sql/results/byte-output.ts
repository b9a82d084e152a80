import { assert, freeBytes } from "../../base/mod.ts";
import type { SqlConnection } from "../sqlite/mod.ts";

const startBytes = 16 * 1024;
/** Larger buffers are released once their bytes are taken. */
const keptBytesMax = 1 << 20;
/** Buffers double up to this size. Then they grow by this size or by a quarter, whichever is more. */
const growthBytesMax = 16 << 20;
/** Numbers below this limit have at most 15 digits if they have four decimals. */
const decimalMax = 1e10;

/** A growing, reusable buffer. Call `reserve` before writing past `length`. */
export class ByteOutput {
  bytes: Uint8Array<ArrayBuffer>;
  length = 0;
  /** Size limit of a response that is not streamed, and of a row. `tryReserve` fails above it. */
  bytesMax = 1 << 29;
  /** The connection whose memory limit and tenant are charged for large buffers. Null if only the runtime limits them. */
  owner: Pick<SqlConnection, "memory" | "tenant"> | null = null;
  #reservedBytes = 0;
  /** The database that was charged. The connection may have switched to another one by the time the bytes are released. */
  #database: string | null = null;
  /** True if `tryReserve` has failed for lack of memory since the buffer was last empty. */
  isOutOfMemory = false;
  /** Number of calls of `take`. Bytes that were taken can't be replaced any more. */
  takes = 0;

  constructor(capacity = startBytes) {
    this.bytes = new Uint8Array(capacity);
  }

  /** Reserves space for `count` more bytes, without checking any limit. */
  reserve(count: number): void {
    const needed = this.length + count;
    if (needed > this.bytes.length) this.#grow(needed);
  }

  /** Copies into a new buffer, whose untouched part takes no memory. `transfer` would fill it with zeros. */
  #grow(needed: number): void {
    const old = this.bytes;
    this.bytes = new Uint8Array(this.#capacityFor(needed));
    this.bytes.set(old);
    freeBytes(old);
  }

  /** Reserves space for `count` more bytes. Returns false if the output exceeds `bytesMax` or memory is exhausted. */
  tryReserve(count: number): boolean {
    return this.length <= this.bytesMax && this.reserveShared(count);
  }

  /** Reserves `count` more bytes, and charges all growth so far to the shared limit. Returns false if that is exhausted. */
  reserveShared(count: number): boolean {
    const needed = this.length + count;
    const { length } = this.bytes;
    if (needed <= length && length <= keptBytesMax) return true;
    const wantedBytes = (needed <= length ? length : this.#capacityFor(needed)) - keptBytesMax - this.#reservedBytes;
    if (this.owner?.memory && wantedBytes > 0) {
      if (this.#reservedBytes === 0) this.#database = this.owner.tenant?.name ?? null;
      this.isOutOfMemory = !this.owner.memory.reserve(wantedBytes, this.#database);
      if (this.isOutOfMemory) return false;
      this.#reservedBytes += wantedBytes;
    }
    this.reserve(count);
    return true;
  }

  #capacityFor(needed: number): number {
    const { length } = this.bytes;
    return Math.max(needed, length + Math.min(length, Math.max(growthBytesMax, length >>> 2)));
  }

  byte(value: number): void {
    this.reserve(1);
    this.bytes[this.length++] = value;
  }

  raw(source: Uint8Array): void {
    this.reserve(source.length);
    this.bytes.set(source, this.length);
    this.length += source.length;
  }

  /** Writes a string that must be pure ASCII. */
  ascii(text: string): void {
    this.reserve(text.length);
    const { bytes } = this;
    let at = this.length;
    for (let i = 0; i < text.length; i++) bytes[at++] = text.charCodeAt(i);
    this.length = at;
  }

  /** Writes a safe integer in decimal. Using `String` would make rows of integers 35 % slower. */
  integer(value: number): void {
    this.reserve(20);
    let magnitude = value;
    if (value < 0) {
      this.bytes[this.length++] = 0x2d;
      magnitude = -value;
    }
    if (magnitude < 1e9) {
      this.#digits(magnitude, digitCount(magnitude));
      return;
    }
    // Safe integers have at most 16 digits.
    const high = Math.floor(magnitude / 1e9);
    this.#digits(high, digitCount(high));
    this.#digits(magnitude - high * 1e9, 9);
  }

  /** Writes a finite double with the fewest digits that read back as the same value. */
  real(value: number): void {
    assert(Number.isFinite(value), "only finite numbers can be written");
    if (value === 0) this.ascii(Object.is(value, -0) ? "-0" : "0");
    else if (Number.isSafeInteger(value)) this.integer(value);
    else if (!this.#shortDecimal(value)) this.ascii(String(value));
  }

  /**
   * Returns all bytes and empties the buffer. A large result is not copied: the caller gets a view of the buffer
   * itself, with unused capacity after the bytes.
   */
  take(): Uint8Array<ArrayBuffer> {
    const { bytes, length } = this;
    const taken = length > keptBytesMax ? bytes.subarray(0, length) : bytes.slice(0, length);
    if (length <= keptBytesMax && bytes.length > keptBytesMax) freeBytes(bytes);
    this.clear();
    this.takes++;
    return taken;
  }

  /** Frees a grown buffer. Call it when the output is empty and may stay unused for a long time. */
  shrink(): void {
    if (this.bytes.length <= startBytes) return;
    freeBytes(this.bytes);
    this.clear();
  }

  clear(): void {
    this.length = 0;
    if (this.bytes.length > keptBytesMax || this.bytes.length === 0) this.bytes = new Uint8Array(startBytes);
    this.isOutOfMemory = false;
    if (this.#reservedBytes === 0) return;
    this.owner?.memory?.release(this.#reservedBytes, this.#database);
    this.#reservedBytes = 0;
  }

  /**
   * Writes a value with at most four decimals without creating a string, or returns false. At most one decimal of up to 15
   * digits reads back as a given double, so this is the shortest form. Using `String` would make rows of prices 60 % slower.
   */
  #shortDecimal(value: number): boolean {
    if (Math.abs(value) > decimalMax) return false;
    for (let places = 1, scale = 10; places <= 4; places++, scale *= 10) {
      const scaled = Math.round(value * scale);
      if (scaled / scale !== value) continue;
      this.reserve(20);
      if (value < 0) this.bytes[this.length++] = 0x2d;
      const magnitude = Math.abs(scaled);
      const whole = Math.floor(magnitude / scale);
      this.integer(whole);
      this.bytes[this.length++] = 0x2e;
      this.#digits(magnitude - whole * scale, places);
      return true;
    }
    return false;
  }

  /** Writes the last `count` digits of a number below 1e9, with leading zeros. The caller has reserved the space. */
  #digits(value: number, count: number): void {
    const { bytes } = this;
    const end = this.length + count;
    let rest = value | 0;
    for (let at = end - 1; at >= this.length; at--) {
      const tenth = (rest / 10) | 0;
      bytes[at] = 0x30 + rest - tenth * 10;
      rest = tenth;
    }
    this.length = end;
  }
}

function digitCount(value: number): number {
  let count = 1;
  for (let limit = 10; value >= limit; limit *= 10) count++;
  return count;
}

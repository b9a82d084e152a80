import { ByteOutput } from "./byte-output.ts";

/** Integers up to this magnitude are still safe integers when doubled. */
const zigzagMax = 2 ** 51;
const double = new DataView(new ArrayBuffer(8));
const doubleBytes = new Uint8Array(double.buffer);

/** A buffer for protobuf's wire format. The caller writes each field's tag as a `varint`. */
export class ProtobufOutput extends ByteOutput {
  /** Writes a safe integer that is not negative. */
  varint(value: number): void {
    let rest = value;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.byte((rest % 0x80) | 0x80);
    this.byte(rest);
  }

  bigVarint(value: bigint): void {
    let rest = BigInt.asUintN(64, value);
    for (; rest >= 0x80n; rest >>= 7n) this.byte(Number(rest & 0x7fn) | 0x80);
    this.byte(Number(rest));
  }

  /** Writes a signed integer in zigzag encoding, which keeps small negative numbers short. */
  zigzag(value: number | bigint): void {
    if (typeof value === "number" && Math.abs(value) <= zigzagMax) this.varint(value < 0 ? -2 * value - 1 : 2 * value);
    else this.bigVarint((BigInt(value) << 1n) ^ (BigInt(value) >> 63n));
  }

  double(value: number): void {
    double.setFloat64(0, value, true);
    this.raw(doubleBytes);
  }

  /** Starts a length-delimited value. Returns the position to pass to `endDelimited`. */
  beginDelimited(): number {
    // Most lengths fit into one byte. `endDelimited` moves the value if more are needed.
    this.byte(0);
    return this.length;
  }

  endDelimited(start: number): void {
    const length = this.length - start;
    let moreBytes = 0;
    for (let rest = length; rest >= 0x80; rest /= 0x80) moreBytes++;
    this.reserve(moreBytes);
    if (moreBytes > 0) this.bytes.copyWithin(start + moreBytes, start, this.length);
    this.length = start - 1;
    this.varint(length);
    this.length += length;
  }
}

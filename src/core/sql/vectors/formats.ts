/** libSQL's vectors as BLOBs and as text. A BLOB of even length has 32-bit floats, and any other ends with the number of its type. */
import { type SqlArgument, StorageClass } from "../sqlite/mod.ts";

/** In the order of their numbers, from 1. */
export const vectorTypes = ["F32", "F64", "F1BIT", "F8", "F16", "FB16"] as const;
export type VectorType = (typeof vectorTypes)[number];

export interface Vector {
  readonly type: VectorType;
  readonly numbers: Float64Array;
}

/** The same limit is in `distances.wat`. */
export const dimensionsMax = 65_536;
const textBytesMax = 64 * dimensionsMax;
const decimal = /^\s*[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?\s*$/i;
const decoder = new TextDecoder();
const { fround } = Math;
const float = new Float32Array(1);
const floatBits = new Uint32Array(float.buffer);

function bitsOf(number: number): number {
  float[0] = number;
  return floatBits[0] ?? 0;
}

function floatOf(bits: number): number {
  floatBits[0] = bits;
  return float[0] ?? 0;
}

function fromHalf(half: number): number {
  const [sign, exponent, fraction] = [half >> 15, (half >> 10) & 31, half & 1023];
  if (exponent === 0) return (sign === 0 ? fraction : -fraction) / 0x100_0000;
  return floatOf((sign << 31) | ((exponent === 31 ? 255 : exponent + 112) << 23) | (fraction << 13));
}

/** Rounds to the nearest, and ties to even. Like libSQL, it looks at only 13 further bits of a subnormal number. */
function toHalf(number: number): number {
  const bits = bitsOf(number);
  const exponent = Math.min(16, Math.max(-14, ((bits >> 23) & 255) - 127));
  const steps = Math.floor(Math.abs(fround(number)) * 2 ** (23 - exponent)) / 8192;
  const rounded = steps % 2 === 0.5 ? steps - 0.5 : Math.round(steps);
  return ((bits >>> 31) << 15) | Math.min(0x7c00, ((exponent + 14) << 10) + rounded);
}

/** An F8 vector ends with its step and its least number as floats, a zero, the length of its padding, and its type. */
const [stepFromEnd, leastFromEnd] = [11, 7];

interface Format {
  lengthBytes(count: number): number;
  /** The inverse of `lengthBytes`. `unused` is the byte before the type. */
  count(evenBytes: number, unused: number): number;
  read(blob: DataView, at: number): number;
  write(blob: DataView, at: number, number: number, isDouble?: boolean): void;
}

const plain = (bytes: number, typeBytes: number, read: Format["read"], write: Format["write"]): Format => ({
  lengthBytes: (count) => count * bytes + typeBytes,
  count: (evenBytes) => evenBytes / bytes,
  read: (blob, at) => read(blob, at * bytes),
  write: (blob, at, number) => write(blob, at * bytes, number),
});
const fromEnd = (blob: DataView, bytes: number): number => blob.getFloat32(blob.byteLength - bytes, true);

// biome-ignore format: one line for each format
const formats: Readonly<Record<VectorType, Format>> = {
  F32: plain(4, 0, (blob, at) => blob.getFloat32(at, true), (blob, at, one) => blob.setFloat32(at, one, true)),
  F64: plain(8, 1, (blob, at) => blob.getFloat64(at, true), (blob, at, one) => blob.setFloat64(at, one, true)),
  F16: plain(2, 1, (blob, at) => fromHalf(blob.getUint16(at, true)), (blob, at, one) => blob.setUint16(at, toHalf(one), true)),
  FB16: plain(2, 1, (blob, at) => floatOf(blob.getUint16(at, true) << 16), (blob, at, one) => blob.setUint16(at, bitsOf(one) >> 16, true)),
  F1BIT: {
    lengthBytes: (count) => (Math.ceil(count / 8) + 2) | 1,
    count: (evenBytes, unused) => 8 * evenBytes - unused,
    read: (blob, at) => ((blob.getUint8(at >> 3) >> (at & 7)) & 1) * 2 - 1,
    write: (blob, at, one) => blob.setUint8(at >> 3, blob.getUint8(at >> 3) | (Number(one > 0) << (at & 7))),
  },
  F8: {
    lengthBytes: (count) => 4 * Math.ceil(count / 4) + stepFromEnd,
    count: (evenBytes, unused) => evenBytes + 1 - stepFromEnd - unused,
    read: (blob, at) => fround(fround(fromEnd(blob, stepFromEnd) * blob.getUint8(at)) + fromEnd(blob, leastFromEnd)),
    write(blob, at, one, isDouble) {
      const above = one - fromEnd(blob, leastFromEnd);
      const steps = fround((isDouble ? above : fround(above)) / fromEnd(blob, stepFromEnd));
      blob.setUint8(at, Math.max(0, Math.min(255, Math.round(steps))));
    },
  },
};

/** Reads a function's argument. A text gets the type `textType`. Throws if it is no vector, or an empty one. */
export function vectorOf(value: SqlArgument | undefined, textType: "F32" | "F64" = "F32"): Vector {
  if (value?.type !== StorageClass.text && value?.type !== StorageClass.blob) {
    const found = value?.type === StorageClass.null ? "NULL" : "a number";
    throw new Error(`expected a vector as a BLOB or as a text such as '[1, 2]', found ${found}`);
  }
  const vector = value.type === StorageClass.blob ? decode(value.bytes) : parse(value.bytes, textType);
  if (vector.numbers.length === 0) throw new Error("expected a vector with at least one number, found an empty one");
  return vector;
}

/** Returns the vector, or throws if it has a number that no distance can be computed from. */
export function finite(vector: Vector): Vector {
  const at = vector.numbers.findIndex((number) => !Number.isFinite(number));
  if (at < 0) return vector;
  throw new Error(`expected finite numbers in a vector, found ${vector.numbers[at]} at position ${at}`);
}

const tooLong = (): Error => new Error(`a vector has at most ${dimensionsMax} numbers`);

function decode(bytes: Uint8Array): Vector {
  const evenBytes = bytes.length & ~1;
  const type = evenBytes === bytes.length ? "F32" : vectorTypes[(bytes[evenBytes] ?? 0) - 1];
  const count = type === undefined ? -1 : formats[type].count(evenBytes, bytes[evenBytes - 1] ?? 0);
  if (
    type === undefined ||
    !Number.isInteger(count) ||
    count < 0 ||
    formats[type].lengthBytes(count) >> 1 !== evenBytes >> 1
  )
    throw new Error(`expected a vector, found a BLOB of ${bytes.length} bytes that has none of the vector formats`);
  if (count > dimensionsMax) throw tooLong();
  // Without this, reading the candidates' numbers takes 5 % of a search.
  if (type === "F32") return { type, numbers: new Float64Array(new Float32Array(bytes.slice(0, evenBytes).buffer)) };
  const [numbers, { read }] = [new Float64Array(count), formats[type]];
  const blob = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < count; at++) numbers[at] = read(blob, at);
  return { type, numbers };
}

function parse(utf8: Uint8Array, type: "F32" | "F64"): Vector {
  if (utf8.length > textBytesMax) throw tooLong();
  const text = decoder.decode(utf8).trim();
  if (!text.startsWith("[") || !text.endsWith("]")) throw new Error("expected a vector in brackets, such as '[1, 2]'");
  const items = text.slice(1, -1).trim() === "" ? [] : text.slice(1, -1).split(",", dimensionsMax + 1);
  if (items.length > dimensionsMax) throw tooLong();
  const wrong = items.findIndex((item) => !decimal.test(item));
  if (wrong >= 0)
    throw new Error(`expected a number at position ${wrong} of a vector, found '${items[wrong]?.trim()}'`);
  return {
    type,
    numbers: new Float64Array(items.map((item) => (type === "F32" ? fround(Number(item)) : Number(item)))),
  };
}

export function encode({ type: from, numbers }: Vector, type: VectorType = from): Uint8Array {
  const { lengthBytes, count, write } = formats[type];
  const bytes = new Uint8Array(lengthBytes(numbers.length));
  const [blob, last] = [new DataView(bytes.buffer), bytes.length - 1];
  if (type !== "F32") bytes[last] = vectorTypes.indexOf(type) + 1;
  if (type === "F1BIT" || type === "F8") bytes[last - 1] = count(last, 0) - numbers.length;
  if (type === "F8") {
    const least = fround(numbers.reduce((a, b) => (fround(a) < b ? a : b)));
    blob.setFloat32(
      bytes.length - stepFromEnd,
      fround(fround(numbers.reduce((a, b) => (fround(a) > b ? a : b))) - least) / 255,
      true,
    );
    blob.setFloat32(bytes.length - leastFromEnd, least, true);
  }
  for (let at = 0; at < numbers.length; at++) write(blob, at, numbers[at] ?? 0, from === "F64");
  return bytes;
}

/** Writes each number as SQLite's `%g` does, with six digits. */
export function textOf({ numbers }: Vector): string {
  const items = Array.from(numbers, (number) => {
    if (!Number.isFinite(number)) return String(number).replace("inity", "");
    const [digits, exponent = ""] = number.toExponential(5).split("e");
    if (Number(exponent) >= -4 && Number(exponent) < 6) return Number(number.toPrecision(6));
    return `${Number(digits)}e${exponent[0]}${exponent.slice(1).padStart(2, "0")}`;
  });
  return `[${items.join()}]`;
}

/**
 * The keys of a vector index, after RaBitQ (Gao and Long, 2024). A vector is normalized and rotated, which gives its coordinates a known
 * distribution whatever the data, and then each is rounded to 4 bits. `may_be_near` in `distances.wat` reads the result.
 *
 * **A code is a stored format**: SQLite computes it again to delete a row. So this file uses only operations that IEEE 754 defines exactly.
 *
 * The index is an ordinary expression index on the code, so it needs no state of its own. libSQL's graph would rewrite dozens of pages
 * for each insert, and we would replicate them all.
 */
import type { Metric } from "./distances.ts";

const format = 1;
/** Offsets in a code: the vector's norm, the factor that makes an estimated cosine unbiased, and that estimate's standard error. */
const code = { norm: 4, factor: 12, error: 16, levels: 20 } as const;
/** Offsets in a query. `limit` is the distance that a row must not exceed. */
export const query = { limit: 0, norm: 8, middle: 16, isL2: 24, numbers: 32 } as const;
const blockLength = 32;
/** A longer code would need an overflow page for each row. Leaving the other coordinates out only increases the error. */
const keptMax = 1920;
/** The best distance between 16 levels for a normal distribution, in standard deviations. */
const levelStep = 0.335;
const middleLevel = 7.5;
const queryUnit = 32_767;

/** Replaces `count` pairs, which are that far apart, by their sums and differences. */
function butterflies(numbers: Float64Array, from: number, count: number): void {
  for (let at = from; at < from + count; at++) {
    const a = numbers[at] ?? 0;
    const b = numbers[at + count] ?? 0;
    numbers[at] = (a + b) * Math.SQRT1_2;
    numbers[at + count] = (a - b) * Math.SQRT1_2;
  }
}

/** Applies a fixed pseudo-random rotation. Each round flips signs, applies a Walsh-Hadamard transform to one end, and mixes the halves. */
function rotated(numbers: Float64Array): { readonly unit: Float64Array; readonly norm: number } {
  const length = blockLength * Math.ceil(numbers.length / blockLength);
  const norm = Math.sqrt(numbers.reduce((sum, number) => sum + number * number, 0));
  if (norm === Number.POSITIVE_INFINITY) throw new Error("the vector's numbers are too large to compute its length");
  const unit = new Float64Array(length);
  if (norm > 0) for (let at = 0; at < numbers.length; at++) unit[at] = (numbers[at] ?? 0) / norm;
  const span = 1 << (31 - Math.clz32(length));
  let random = 1;
  for (const from of [0, length - span, 0, length - span]) {
    for (let at = 0; at < length; at++) {
      random = (Math.imul(random, 1_664_525) + 1_013_904_223) | 0;
      unit[at] = (unit[at] ?? 0) * ((random >> 31) | 1);
    }
    for (let count = 1; count < span; count *= 2)
      for (let at = from; at < from + span; at += 2 * count) butterflies(unit, at, count);
    butterflies(unit, 0, length / 2);
  }
  return { unit, norm };
}

export function codeOf(numbers: Float64Array): Uint8Array {
  const { unit, norm } = rotated(numbers);
  const kept = Math.min(unit.length, keptMax);
  const bytes = new Uint8Array(code.levels + kept / 2);
  const step = levelStep / Math.sqrt(unit.length);
  let [product, squares] = [0, 0];
  for (let at = 0; at < kept; at++) {
    const level = Math.max(0, Math.min(15, Math.floor((unit[at] ?? 0) / step) + 8));
    product += (level - middleLevel) * (unit[at] ?? 0);
    squares += (level - middleLevel) * (level - middleLevel);
    // A block is eight 16-bit words. Their lowest 4 bits are its first eight coordinates, and so on.
    const place = code.levels + 16 * (at >> 5) + 2 * (at & 7) + ((at >> 4) & 1);
    bytes[place] = (bytes[place] ?? 0) | (level << (4 * ((at >> 3) & 1)));
  }
  const view = new DataView(bytes.buffer);
  view.setUint32(0, format, true);
  view.setFloat64(code.norm, norm, true);
  if (product === 0) return bytes;
  view.setFloat32(code.factor, 1 / product / queryUnit, true);
  view.setFloat32(code.error, Math.sqrt(Math.max(0, squares / (product * product) - 1) / (unit.length - 1)), true);
  return bytes;
}

/** Returns the second argument of `may_be_near`, as yet without a limit. */
export function queryOf(numbers: Float64Array, metric: Metric): Uint8Array {
  const { unit, norm } = rotated(numbers);
  const rounded = Int16Array.from(unit.subarray(0, keptMax), (number) => Math.round(number * queryUnit));
  const view = new DataView(new ArrayBuffer(query.numbers + rounded.byteLength));
  view.setFloat64(query.limit, Number.POSITIVE_INFINITY, true);
  view.setFloat64(query.norm, norm, true);
  view.setFloat64(query.middle, middleLevel * rounded.reduce((sum, number) => sum + number, 0), true);
  view.setUint8(query.isL2, Number(metric === "l2"));
  new Int16Array(view.buffer, query.numbers).set(rounded);
  return new Uint8Array(view.buffer);
}

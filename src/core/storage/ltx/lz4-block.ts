/**
 * LZ4 blocks of up to 64 kB. https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md
 * The package lz4js is 2.5 to 5 times slower, accepts a corrupt block, and is no longer maintained.
 */

const tableBits = 12;
const matchBytesMin = 4;
/** The last bytes are always literals, and no match begins shortly before the end. */
const literalBytesMin = 5;
const lastMatchBytes = 12;
/** Number of failed searches after which each step becomes a byte longer. */
const triesPerStep = 64;

/** Positions of the last four bytes with each hash. */
const table = new Uint16Array(1 << tableBits);

/** Returns the maximum compressed size of this many bytes. */
export const packedBytesMax = (length: number): number => length + Math.ceil(length / 255) + 16;

/** Compresses `source` into `into`, which must hold `packedBytesMax`. Returns the size of the block. */
export function packBlock(source: Uint8Array, into: Uint8Array): number {
  const view = new DataView(source.buffer, source.byteOffset, source.length);
  const matchStartEnd = source.length - lastMatchBytes;
  const matchEnd = source.length - literalBytesMin;
  table.fill(0);
  let out = 0;
  let literals = 0;
  let tries = triesPerStep;
  for (let at = 1; at < matchStartEnd;) {
    const word = view.getInt32(at, true);
    const hash = Math.imul(word, 0x9e3779b1) >>> (32 - tableBits);
    let match = table[hash] ?? 0;
    table[hash] = at;
    if (view.getInt32(match, true) !== word) {
      at += Math.floor(tries++ / triesPerStep);
      continue;
    }
    tries = triesPerStep;
    let start = at;
    while (start > literals && match > 0 && source[start - 1] === source[match - 1]) {
      start--;
      match--;
    }
    const distance = start - match;
    let end = at + matchBytesMin;
    while (end < matchEnd && source[end] === source[end - distance]) end++;
    out = putSequence(source, literals, start, into, out, end - start - matchBytesMin);
    into[out++] = distance;
    into[out++] = distance >>> 8;
    out = putRest(into, out, end - start - matchBytesMin);
    literals = end;
    at = end;
  }
  return putSequence(source, literals, source.length, into, out, 0);
}

/** Writes the token of a sequence and its literals, from `from` to `to`. Returns the position after them. */
function putSequence(
  source: Uint8Array,
  from: number,
  to: number,
  into: Uint8Array,
  at: number,
  extraMatchBytes: number,
): number {
  const count = to - from;
  into[at] = (Math.min(count, 15) << 4) | Math.min(extraMatchBytes, 15);
  let out = putRest(into, at + 1, count);
  for (let next = from; next < to; next++) into[out++] = source[next] ?? 0;
  return out;
}

/** Writes the part of a count that its 4 bits in the token don't hold. */
function putRest(into: Uint8Array, at: number, count: number): number {
  if (count < 15) return at;
  let out = at;
  let rest = count - 15;
  for (; rest >= 255; rest -= 255) into[out++] = 255;
  into[out++] = rest;
  return out;
}

/** Decompresses a block. Returns false if it is corrupt or doesn't fill `into` exactly. */
export function unpackBlock(block: Uint8Array, into: Uint8Array): boolean {
  let at = 0;
  let out = 0;
  while (at < block.length) {
    const token = block[at++] ?? 0;
    let literals = token >>> 4;
    if (literals === 15) {
      const end = countEnd(block, at);
      literals += countRest(block, at, end);
      at = end;
    }
    if (literals > block.length - at || literals > into.length - out) return false;
    for (const end = at + literals; at < end;) into[out++] = block[at++] ?? 0;
    if (at === block.length) break;
    const distance = (block[at] ?? 0) | ((block[at + 1] ?? 0) << 8);
    at += 2;
    let length = (token & 15) + matchBytesMin;
    if ((token & 15) === 15) {
      const end = countEnd(block, at);
      length += countRest(block, at, end);
      at = end;
    }
    if (distance === 0 || distance > out || length > into.length - out) return false;
    for (const end = out + length; out < end; out++) into[out] = into[out - distance] ?? 0;
  }
  return out === into.length;
}

/** Returns the end of the bytes that are added to a count: after the first that isn't 255. */
function countEnd(block: Uint8Array, from: number): number {
  let at = from;
  while (block[at] === 255) at++;
  return at + 1;
}

const countRest = (block: Uint8Array, from: number, end: number): number =>
  255 * (end - from - 1) + (block[end - 1] ?? 0);

/** Small functions on byte arrays. */

/** Bun creates the `ArrayBuffer` of an array up to this size only for a view or a transfer, which costs more than copying the array. */
export const copiedBytesMax = 1000;

/** Returns whether the bytes are equal. Stops at the first difference, so it is not for secrets: see `sameSecret`. */
export function equalBytes(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  let at = 0;
  // Compare pages by 32-bit words, which takes a quarter of the iterations.
  if (one.length >= 512 && ((one.byteOffset | other.byteOffset) & 3) === 0) {
    const words = new Int32Array(one.buffer, one.byteOffset, one.length >> 2);
    const otherWords = new Int32Array(other.buffer, other.byteOffset, words.length);
    for (let word = 0; word < words.length; word++) if (words[word] !== otherWords[word]) return false;
    at = words.byteLength;
  }
  for (; at < one.length; at++) if (one[at] !== other[at]) return false;
  return true;
}

/** Copies the parts, one after another, into a new buffer. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** Compares two strings in constant time, so that timing does not reveal where they differ. */
export function sameSecret(one: string, other: string): boolean {
  let difference = one.length ^ other.length;
  for (let at = 0; at < one.length; at++) difference |= one.charCodeAt(at) ^ (other.charCodeAt(at) || 0);
  return difference === 0;
}

/** Returns the value of a hexadecimal digit in ASCII, or -1. */
export function hexDigit(code: number | undefined): number {
  if (code === undefined) return -1;
  if (code >= 0x30 && code <= 0x39) return code - 0x30;
  const lower = code | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
}

/** UTF-8 in bytes. Each invalid byte counts as one character and becomes one U+FFFD. */

/**
 * Returns the length of the character at `at`, whose first byte is not ASCII: 2 to 4 bytes. Returns 0 for an invalid
 * character: an overlong form, a surrogate or a code point above U+10FFFF (Unicode Standard, table 3-7).
 */
export function sequenceLength(bytes: Uint8Array, at: number, end: number): 0 | 2 | 3 | 4 {
  const first = bytes[at] ?? 0;
  if (first < 0xc2 || first > 0xf4 || at + 1 >= end) return 0;
  const second = bytes[at + 1] ?? 0;
  if (first < 0xe0) return isContinuation(second) ? 2 : 0;
  if (at + 2 >= end || !isContinuation(bytes[at + 2] ?? 0)) return 0;
  if (first < 0xf0) {
    const low = first === 0xe0 ? 0xa0 : 0x80;
    const high = first === 0xed ? 0x9f : 0xbf;
    return second >= low && second <= high ? 3 : 0;
  }
  if (at + 3 >= end || !isContinuation(bytes[at + 3] ?? 0)) return 0;
  const low = first === 0xf0 ? 0x90 : 0x80;
  const high = first === 0xf4 ? 0x8f : 0xbf;
  return second >= low && second <= high ? 4 : 0;
}

/** Returns the position at which the character with the byte at `at` begins. */
export function characterStart(bytes: Uint8Array, at: number): number {
  for (let start = at - 1; start >= 0 && start >= at - 3; start--) {
    if (start + sequenceLength(bytes, start, bytes.length) > at) return start;
  }
  return at;
}

const isContinuation = (byte: number): boolean => (byte & 0xc0) === 0x80;

/** High bits of a character's first byte, by the number of bytes that follow it. */
const firstBits = [0, 0xc0, 0xe0, 0xf0];

/** Writes a code point (not a surrogate) at `at`. Returns the position after it. */
export function putCodePoint(into: Uint8Array, at: number, code: number): number {
  const continuations = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  into[at] = (firstBits[continuations] ?? 0) | (code >> (6 * continuations));
  for (let nth = 1; nth <= continuations; nth++) into[at + nth] = 0x80 | ((code >> (6 * (continuations - nth))) & 0x3f);
  return at + 1 + continuations;
}

/** Decodes JSON strings, and the numbers and BLOBs that clients put in them. */
import { copiedBytesMax, hexDigit } from "../../base/mod.ts";
import { putCodePoint } from "../results/mod.ts";

/** The raw bytes between a string's quotes. They may be a view of the body. */
export interface JsonString {
  readonly bytes: Uint8Array;
  readonly isEscaped: boolean;
}

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
/** Integers of up to this length are exact as doubles. */
const safeDigitsMax = 15;

/** For a longer run of bytes without an escape, `indexOf` and `copyWithin` are faster than a loop. */
const shortRunBytes = 128;

/** Returns a lookup table from each byte to its index in `characters`, or -1. */
const placesIn = (characters: string): Int8Array =>
  Int8Array.from({ length: 256 }, (_, byte) => characters.indexOf(String.fromCharCode(byte)));

/** The character for the letter of each short escape, or 0. */
const shortEscapes = Uint8Array.from(placesIn('"\\/bfnrt'), (place) => '"\\/\b\f\n\r\t'.charCodeAt(place));
const base64Digits = placesIn("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
const base64Blanks = placesIn(" \t\n\f\r");
const padding = 0x3d;

export const textOf = (utf8: Uint8Array): string => decoder.decode(utf8);

/** Returns a view, or a copy if `bytes` is so short that a copy is cheaper. */
export const partOf = (bytes: Uint8Array, start: number, end: number): Uint8Array =>
  bytes.length <= copiedBytesMax ? bytes.slice(start, end) : bytes.subarray(start, end);

/** Returns a string's content in UTF-8. Only copies it if it has escapes. */
export function utf8Of({ bytes, isEscaped }: JsonString): Uint8Array {
  if (!isEscaped) return bytes;
  const copy = new Uint8Array(bytes);
  return partOf(copy, 0, decodeEscapes(copy));
}

/** Returns the length of the escape at `at`, or 0 if it is invalid. */
export function escapeLength(bytes: Uint8Array, at: number): 0 | 2 | 6 {
  const letter = bytes[at + 1] ?? 0;
  if (letter === 0x75) return hexNumber(bytes, at + 2, 4) >= 0 ? 6 : 0;
  return shortEscapes[letter] === 0 ? 0 : 2;
}

/**
 * Skips the ASCII and the short escapes that follow an escape, until a long run of bytes has none. A JSON document within a string has an
 * escape every few bytes, and this loop takes a third of the time for them that one with calls does.
 */
export function skipShortEscapes(bytes: Uint8Array, from: number): number {
  let at = from;
  for (let runEnd = at + shortRunBytes; at < runEnd;) {
    const byte = bytes[at] ?? 0;
    if (byte === 0x5c) {
      if (shortEscapes[bytes[at + 1] ?? 0] === 0) break;
      at += 2;
      runEnd = at + shortRunBytes;
    } else if (byte === 0x22 || byte < 0x20 || byte > 0x7f) break;
    else at++;
  }
  return at;
}

/** Decodes valid escapes in place, which never makes the string longer. Returns the new length. Lone surrogates become U+FFFD. */
export function decodeEscapes(bytes: Uint8Array): number {
  let length = 0;
  for (let at = 0, end = bytes.length; at < end;) {
    const shortEnd = Math.min(end, at + shortRunBytes);
    while (at < shortEnd && bytes[at] !== 0x5c) bytes[length++] = bytes[at++] ?? 0;
    if (at === shortEnd) {
      const found = at < end ? bytes.indexOf(0x5c, at) : end;
      const runEnd = found < 0 ? end : found;
      if (runEnd > at) bytes.copyWithin(length, at, runEnd);
      length += runEnd - at;
      at = runEnd;
    } else if (bytes[++at] !== 0x75) bytes[length++] = shortEscapes[bytes[at++] ?? 0] ?? 0;
    else {
      let code = hexNumber(bytes, at + 1, 4);
      at += 5;
      if (code >= 0xd800 && code <= 0xdfff) {
        const low = bytes[at] === 0x5c && bytes[at + 1] === 0x75 ? hexNumber(bytes, at + 2, 4) : -1;
        const isPair = code < 0xdc00 && low >= 0xdc00 && low <= 0xdfff;
        code = isPair ? 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00) : 0xfffd;
        if (isPair) at += 6;
      }
      length = putCodePoint(bytes, length, code);
    }
  }
  return length;
}

/** Whether `Uint8Array.fromBase64` would accept these bytes: white space is allowed, and padding is optional. */
export function isBase64(bytes: Uint8Array): boolean {
  let digits = 0;
  while (fourDigits(bytes, digits) >= 0) digits += 4;
  let pads = 0;
  for (let at = digits; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0;
    if (base64Digits[byte] !== -1 && pads === 0) digits++;
    else if (byte === padding) pads++;
    else if (base64Blanks[byte] === -1) return false;
  }
  return digits % 4 !== 1 && (pads === 0 || pads === (-digits & 3));
}

/**
 * Decodes valid base64 in place. Returns the decoded length. `setFromBase64` takes only strings, and Bun frees even short ones late: in
 * pieces of 16 KiB, a body of 80 MB took 190 MB more memory, and decoding was no faster.
 */
export function decodeBase64(bytes: Uint8Array): number {
  let at = 0;
  let length = 0;
  for (let bits = fourDigits(bytes, at); bits >= 0; bits = fourDigits(bytes, at)) {
    bytes[length++] = bits >> 16;
    bytes[length++] = bits >> 8;
    bytes[length++] = bits;
    at += 4;
  }
  for (let bits = 0, bitCount = 0; at < bytes.length; at++) {
    const digit = digitAt(bytes, at);
    if (digit < 0) continue;
    bits = (bits << 6) | digit;
    bitCount += 6;
    if (bitCount >= 8) bytes[length++] = bits >> (bitCount & 7);
    bitCount &= 7;
  }
  return length;
}

const digitAt = (bytes: Uint8Array, at: number): number => base64Digits[bytes[at] ?? 0] ?? -1;

/** Returns the 24 bits of four base64 digits, or a negative number if one of them is not a digit. */
const fourDigits = (bytes: Uint8Array, at: number): number =>
  at + 4 > bytes.length
    ? -1
    : (digitAt(bytes, at) << 18) |
      (digitAt(bytes, at + 1) << 12) |
      (digitAt(bytes, at + 2) << 6) |
      digitAt(bytes, at + 3);

/** Parses up to seven hex digits. Returns a negative number if one is invalid. */
export function hexNumber(bytes: Uint8Array, from: number, count: number): number {
  let number = 0;
  for (let at = from; at < from + count; at++) number = (number << 4) | hexDigit(bytes[at]);
  return number;
}

/**
 * Parses a number of up to 15 digits without creating a string, or returns null for anything else. A single division of
 * two exact numbers rounds the same way as `Number`.
 */
export function shortNumber(bytes: Uint8Array, start: number, end: number, mayHavePoint: boolean): number | null {
  const first = bytes[start] === 0x2d ? start + 1 : start;
  if (end <= first || end - first > safeDigitsMax) return null;
  let value = 0;
  let scale = 0;
  for (let at = first; at < end; at++) {
    const byte = bytes[at] ?? 0;
    if (byte >= 0x30 && byte <= 0x39) {
      value = value * 10 + byte - 0x30;
      scale *= 10;
    } else if (byte === 0x2e && mayHavePoint) scale = 1;
    else return null;
  }
  if (scale > 0) value /= scale;
  return first === start ? value : -value;
}

/** Parses a 64-bit integer, or returns null. */
export function largeInteger(text: string): bigint | null {
  const integer = /^-?\d{1,19}$/.test(text) ? BigInt(text) : null;
  return integer !== null && BigInt.asIntN(64, integer) === integer ? integer : null;
}

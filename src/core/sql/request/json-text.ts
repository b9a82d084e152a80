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

/** The character for the letter of each short escape, or 0. */
const shortEscapes = Uint8Array.from({ length: 256 }, (_, letter) =>
  '"\\/\b\f\n\r\t'.charCodeAt('"\\/bfnrt'.indexOf(String.fromCharCode(letter))),
);

/** The platform decodes only strings, so base64 becomes strings of about this length, which bounds the memory. */
const pieceBytes = 16 * 1024;
const discarded = new Uint8Array(pieceBytes);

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

/** Decodes base64 in pieces, each into the array that `targetAt` returns for its offset. Returns the length, or throws a SyntaxError. */
function readBase64(bytes: Uint8Array, targetAt: (offset: number) => Uint8Array): number {
  let length = 0;
  let rest = "";
  for (; bytes.length > pieceBytes; bytes = bytes.subarray(pieceBytes)) {
    const text = rest + textOf(bytes.subarray(0, pieceBytes));
    // An incomplete or padded group of four digits waits for the next piece.
    const [digits = ""] = text.split("=", 1);
    const { read, written } = targetAt(length).setFromBase64(digits, { lastChunkHandling: "stop-before-partial" });
    length += written;
    rest = text.slice(read).replace(/[ \t\n\f\r]+/g, "");
    if (rest.length > 4) throw new SyntaxError("base64 continues after its padding");
  }
  return length + targetAt(length).setFromBase64(rest + textOf(bytes)).written;
}

/** White space is allowed, and padding is optional. */
export function isBase64(bytes: Uint8Array): boolean {
  try {
    readBase64(bytes, () => discarded);
    return true;
  } catch {
    return false;
  }
}

/** Decodes valid base64 in place. Returns the decoded length. */
export const decodeBase64 = (bytes: Uint8Array): number => readBase64(bytes, (offset) => bytes.subarray(offset));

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

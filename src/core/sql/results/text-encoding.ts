/** Validates UTF-8 and converts UTF-16. When decoding, each invalid byte counts as one character and becomes one U+FFFD. */
import { done, encodingOf, failed, type Outcome } from "../../base/mod.ts";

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

/** Texts of this length and more are read four bytes at a time. */
const wordsBytesMin = 64;
const noWords = new Uint32Array(0);

/** Returns the length of the UTF-8 byte order mark at the beginning: 3 or 0. */
export const markLength = (text: Uint8Array): 0 | 3 =>
  text[0] === 0xef && text[1] === 0xbb && text[2] === 0xbf ? 3 : 0;

/** Returns the text in UTF-8, which usually is `text` itself. Converts UTF-16 that has a byte order mark, as PowerShell writes it. */
export function toUtf8(text: Uint8Array): Outcome<Uint8Array> {
  const encoding = encodingOf(text);
  if (encoding === "utf-8") {
    const wrong = firstWrongByte(text);
    // ASCII characters in UTF-16 are valid UTF-8 with zeros in between.
    return wrong < 0 && !isUtf16(text) ? done(text) : failed(notUtf8(text, wrong));
  }
  try {
    return done(new TextEncoder().encode(new TextDecoder(encoding, { fatal: true }).decode(text)));
  } catch {
    return failed("the text is UTF-16, but damaged");
  }
}

/** Returns the error for a text with a wrong byte at `wrong`. */
export function notUtf8(text: Uint8Array, wrong: number): string {
  if (isUtf16(text)) return "the text is UTF-16, not UTF-8. Save it as UTF-8";
  let line = 1;
  for (let at = text.indexOf(0x0a); at >= 0 && at < wrong; at = text.indexOf(0x0a, at + 1)) line++;
  const byte = (text[wrong] ?? 0).toString(16);
  return `the text is not UTF-8: byte 0x${byte} in line ${line}, at offset ${wrong}. Convert it from its encoding, such as Windows-1252, to UTF-8`;
}

/** Returns whether a body begins as UTF-16 does: with its byte order mark, or with zeros in two ASCII characters. */
export const isUtf16 = (text: Uint8Array): boolean =>
  encodingOf(text) !== "utf-8" || (text[0] === 0 && text[2] === 0) !== (text[1] === 0 && text[3] === 0);

export const isUtf8 = (text: Uint8Array): boolean => firstWrongByte(text) < 0;

/**
 * Returns the position of the first byte that is not part of a valid character, or -1. Reads ASCII four bytes at a time,
 * which takes a third of the time for dumps.
 */
function firstWrongByte(text: Uint8Array): number {
  const end = text.length;
  const aligned = -text.byteOffset & 3;
  const words =
    end < wordsBytesMin ? noWords : new Uint32Array(text.buffer, text.byteOffset + aligned, (end - aligned) >> 2);
  for (let at = 0; at < end;) {
    if (((at - aligned) & 3) === 0 && at >= aligned) {
      let word = (at - aligned) >> 2;
      while (word < words.length && ((words[word] ?? 0) & 0x80808080) === 0) word++;
      at = Math.max(at, aligned + word * 4);
    }
    if ((text[at] ?? 0) < 0x80) at++;
    else {
      const length = sequenceLength(text, at, end);
      if (length === 0) return at;
      at += length;
    }
  }
  return -1;
}

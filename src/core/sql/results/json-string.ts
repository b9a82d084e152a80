import { ByteOutput } from "./byte-output.ts";
import { sequenceLength } from "./text-encoding.ts";

/** Maximum number of output bytes per input byte. */
const growthMax = 6;
/** Input is processed in pieces of this size, so that reserving for the worst case never takes much memory. */
const pieceBytes = 16 * 1024;
/** Minimum length of a run of plain bytes that is faster to copy as a block. Such copies halve the time for rows of long texts. */
const blockBytesMin = 64;

const plain = 0;
const hexEscape = 1;
const beyondAscii = 2;
/** Escape of each byte: one of the three constants above, or the letter of a two-character escape. */
const treatment = new Uint8Array(256);
treatment.fill(hexEscape, 0, 0x20);
treatment.fill(beyondAscii, 0x80);
for (const character of "<>&") treatment[character.charCodeAt(0)] = hexEscape;
for (const [character, letter] of ['""', "\\\\", "\nn", "\rr", "\tt", "\bb", "\ff"]) {
  if (character && letter) treatment[character.charCodeAt(0)] = letter.charCodeAt(0);
}

export const hexDigits: Uint8Array = new TextEncoder().encode("0123456789abcdef");
const replacement = new TextEncoder().encode("\\ufffd");

/**
 * Writes the UTF-8 from `start` to `end` as a JSON string with quotes. Invalid bytes become `\ufffd`. Returns false if the output
 * would be too big; it is then incomplete.
 */
export function writeJsonString(output: ByteOutput, text: Uint8Array, start = 0, end = text.length): boolean {
  output.byte(0x22);
  for (let from = start; from < end;) {
    const to = Math.min(end, from + pieceBytes);
    if (!output.tryReserve((to - from + 4) * growthMax)) return false;
    from = writePiece(output, text, from, to, end);
  }
  output.byte(0x22);
  return true;
}

/** Encodes short UTF-8 text as a JSON string. */
export function jsonString(text: Uint8Array): Uint8Array {
  const output = new ByteOutput((text.length + 6) * growthMax);
  writeJsonString(output, text);
  return output.take();
}

/**
 * Escapes the text from `from` to at least `to`, stopping at a character boundary or at its `end`, and returns that position.
 * The caller has reserved the space.
 */
function writePiece(output: ByteOutput, text: Uint8Array, from: number, to: number, end: number): number {
  const { bytes } = output;
  let at = output.length;
  let position = from;
  while (position < to) {
    const byte = text[position] ?? 0;
    const how = treatment[byte] ?? 0;
    if (how === plain) {
      bytes[at++] = byte;
      position++;
      if (to - position < blockBytesMin) continue;
      const run = plainEnd(text, position, to);
      if (run - position >= blockBytesMin) bytes.set(text.subarray(position, run), at);
      else for (let i = position, into = at; i < run; i++) bytes[into++] = text[i] ?? 0;
      at += run - position;
      position = run;
    } else if (how === beyondAscii) {
      const length = sequenceLength(text, position, end);
      if (length === 0) {
        bytes.set(replacement, at);
        at += replacement.length;
        position++;
      } else if (length === 3 && byte === 0xe2 && isLineSeparator(text, position)) {
        at = putHexEscape(bytes, at, 0x2000 | ((text[position + 2] ?? 0) & 0x3f));
        position += 3;
      } else {
        for (const next = position + length; position < next; position++) bytes[at++] = text[position] ?? 0;
      }
    } else if (how === hexEscape) {
      at = putHexEscape(bytes, at, byte);
      position++;
    } else {
      bytes[at++] = 0x5c;
      bytes[at++] = how;
      position++;
    }
  }
  output.length = at;
  return position;
}

function plainEnd(text: Uint8Array, from: number, to: number): number {
  let at = from;
  while (at < to && treatment[text[at] ?? 0] === plain) at++;
  return at;
}

/** Returns whether the character is U+2028 or U+2029 (E2 80 A8 or A9). */
function isLineSeparator(text: Uint8Array, at: number): boolean {
  return text[at + 1] === 0x80 && ((text[at + 2] ?? 0) & 0xfe) === 0xa8;
}

function putHexEscape(into: Uint8Array, at: number, code: number): number {
  into[at] = 0x5c;
  into[at + 1] = 0x75;
  for (let i = 0; i < 4; i++) into[at + 2 + i] = hexDigits[(code >> (12 - 4 * i)) & 0xf] ?? 0;
  return at + 6;
}

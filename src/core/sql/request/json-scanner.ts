import { markLength, sequenceLength } from "../results/mod.ts";
import { escapeLength, type JsonString, partOf, shortNumber, skipShortEscapes, textOf, utf8Of } from "./json-text.ts";

/** Kind of a JSON value, by its first byte. */
export type JsonKind = "string" | "number" | "true" | "false" | "null" | "array" | "object";

export const [openList, closeList, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d];
const [quote, backslash, comma, colon] = [0x22, 0x5c, 0x2c, 0x3a];
/** Maximum nesting depth, the same as in rqlite. */
const depthMax = 10_000;
/** 1 for the bytes that need no escape or UTF-8 handling in a string. */
const isPlain = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(byte >= 0x20 && byte < 0x80 && byte !== quote && byte !== backslash),
);
/** After this many plain bytes in a row, a string is scanned four bytes at a time. */
const shortRunBytes = 64;
/** In a shorter text, creating a `DataView` takes longer than reading words saves. */
const wordsTextBytesMin = 256;
/** Enough for a word of 64 letters that are all escaped. */
const escapedWordBytesMax = 64 * 6;

/** Thrown for input that is not valid JSON in UTF-8. */
export class NotJson extends Error {
  /** Position of the byte that is not UTF-8, or -1. */
  readonly wrongByte: number;

  constructor(wrongByte = -1) {
    super("not JSON");
    this.wrongByte = wrongByte;
  }
}

/** A zero-copy JSON scanner. Its methods skip white space before a token, and throw `NotJson`. */
export class JsonScanner {
  readonly bytes: Uint8Array;
  /** Position of the next byte. */
  at: number;
  /** True if the last number has neither a fraction nor an exponent. */
  isInteger = false;
  #words: DataView | null = null;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.at = markLength(bytes);
  }

  /** Returns the next byte that is not white space, without consuming it. Returns -1 at the end. */
  peek(): number {
    let byte = this.bytes[this.at] ?? -1;
    while (byte <= 0x20 && (byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09))
      byte = this.bytes[++this.at] ?? -1;
    return byte;
  }

  /** Returns the kind of the next value, without reading it. */
  kind(): JsonKind {
    const first = this.peek();
    if (first === quote) return "string";
    if (first === openList) return "array";
    if (first === openObject) return "object";
    if (first === 0x74) return "true";
    if (first === 0x66) return "false";
    return first === 0x6e ? "null" : "number";
  }

  /** Consumes the opening bracket that `peek` or `kind` found. Returns true if an item follows, or else consumes `close`. */
  enter(close: number): boolean {
    this.at++;
    return !this.#take(close);
  }

  /** After an item, consumes a comma and returns true, or consumes the bracket `close` and returns false. */
  next(close: number): boolean {
    if (this.#take(comma)) return true;
    if (this.#take(close)) return false;
    throw new NotJson();
  }

  readString(): JsonString {
    this.peek();
    const start = this.at + 1;
    const isEscaped = this.#skipString();
    return { bytes: partOf(this.bytes, start, this.at - 1), isEscaped };
  }

  /** Reads a string, and returns its index in `words`, which must be ASCII, or -1. */
  readWord(words: readonly string[]): number {
    const { bytes } = this;
    const start = this.peek() === quote ? this.at + 1 : bytes.length;
    for (let place = 0; place < words.length; place++) {
      const word = words[place] ?? "";
      if (bytes[start + word.length] !== quote || !this.#hasAt(start, word)) continue;
      this.at = start + word.length + 1;
      return place;
    }
    const other = this.readString();
    return other.isEscaped && other.bytes.length <= escapedWordBytesMax ? words.indexOf(textOf(utf8Of(other))) : -1;
  }

  /** Consumes the colon after a member's name. */
  readColon(): void {
    if (!this.#take(colon)) throw new NotJson();
  }

  readNumber(): number {
    this.peek();
    const start = this.at;
    this.#skipNumber();
    return shortNumber(this.bytes, start, this.at, true) ?? Number(this.textFrom(start));
  }

  /** Reads the literal that `kind` has found. */
  readLiteral(kind: "true" | "false" | "null"): boolean | null {
    if (!this.#hasAt(this.at, kind)) throw new NotJson();
    this.at += kind.length;
    return kind === "null" ? null : kind === "true";
  }

  /** Returns the JSON that has been read from `start` on. */
  textFrom(start: number): string {
    return textOf(this.bytes.subarray(start, this.at));
  }

  /** Skips a value of any kind. */
  skipValue(): void {
    this.skipPart([], this.bytes.length + 1);
  }

  /**
   * Skips a value, but stops between two tokens from `partEnd` on. `closing` then has the closing byte of each open bracket, and
   * another call with it continues. Not recursive, so that deep nesting can't overflow the stack.
   */
  skipPart(closing: number[], partEnd: number): void {
    do {
      if (closing.at(-1) === closeObject) {
        this.#skipString();
        this.readColon();
      }
      const kind = this.kind();
      if (kind === "string") this.#skipString();
      else if (kind === "number") this.#skipNumber();
      else if (kind === "array" || kind === "object") {
        const close = kind === "array" ? closeList : closeObject;
        if (closing.length === depthMax) throw new NotJson();
        if (this.enter(close)) {
          closing.push(close);
          continue;
        }
      } else this.readLiteral(kind);
      while (closing.length > 0 && !this.next(closing.at(-1) ?? 0)) closing.pop();
    } while (closing.length > 0 && this.at < partEnd);
  }

  #take(byte: number): boolean {
    if (this.peek() !== byte) return false;
    this.at++;
    return true;
  }

  #hasAt(start: number, word: string): boolean {
    let same = 0;
    while (same < word.length && this.bytes[start + same] === word.charCodeAt(same)) same++;
    return same === word.length;
  }

  /** Returns whether the string has escapes. */
  #skipString(): boolean {
    const { bytes } = this;
    if (!this.#take(quote)) throw new NotJson();
    let isEscaped = false;
    const runBytes = bytes.length < wordsTextBytesMin ? bytes.length : shortRunBytes;
    let wordsFrom = this.at + runBytes;
    for (let { at } = this; ;) {
      const byte = bytes[at] ?? 0;
      if (isPlain[byte] === 1) at = at < wordsFrom ? at + 1 : this.#skipPlainWords(at + 1);
      else if (byte === quote) {
        this.at = at + 1;
        return isEscaped;
      } else {
        const length = byte === backslash ? escapeLength(bytes, at) : sequenceLength(bytes, at, bytes.length);
        if (length === 0) throw new NotJson(byte < 0x80 ? -1 : at);
        isEscaped ||= byte === backslash;
        at = byte === backslash && length === 2 ? skipShortEscapes(bytes, at + length) : at + length;
        wordsFrom = at + runBytes;
      }
    }
  }

  /** Skips plain bytes four at a time, which is three times as fast for a long string. */
  #skipPlainWords(from: number): number {
    const { bytes } = this;
    this.#words ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const words = this.#words;
    let at = from;
    for (const last = bytes.length - 4; at <= last; at += 4) {
      const word = words.getInt32(at, true);
      // A byte gets its high bit if it is a control character, a quote or a backslash.
      const marked =
        word | (word - 0x20202020) | ((word ^ 0x22222222) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101);
      if ((marked & 0x80808080) !== 0) break;
    }
    return at;
  }

  #skipNumber(): void {
    const { bytes } = this;
    let at = bytes[this.at] === 0x2d ? this.at + 1 : this.at;
    at = bytes[at] === 0x30 ? at + 1 : digitsEnd(bytes, at);
    const integerEnd = at;
    if (bytes[at] === 0x2e) at = digitsEnd(bytes, at + 1);
    if (bytes[at] === 0x65 || bytes[at] === 0x45)
      at = digitsEnd(bytes, bytes[at + 1] === 0x2b || bytes[at + 1] === 0x2d ? at + 2 : at + 1);
    this.at = at;
    this.isInteger = at === integerEnd;
  }
}

/** Returns the position after a run of at least one digit. */
function digitsEnd(bytes: Uint8Array, from: number): number {
  let at = from;
  while ((bytes[at] ?? 0) >= 0x30 && (bytes[at] ?? 0) <= 0x39) at++;
  if (at === from) throw new NotJson();
  return at;
}

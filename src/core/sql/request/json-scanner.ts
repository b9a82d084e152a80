import { markLength, putCodePoint, sequenceLength } from "../results/mod.ts";

/** Kind of a JSON value, by its first byte. */
export type JsonKind = "string" | "number" | "true" | "false" | "null" | "array" | "object";

/** Limit of nesting, the same as in rqlite. */
const depthMax = 10_000;

/**
 * JSON reader. Methods return false or null if the text is not JSON; the scanner must not be used afterwards. Numbers
 * stay text until the caller converts them.
 */
export class JsonScanner {
  readonly bytes: Uint8Array;
  #at: number;
  /** Position of the byte that is not UTF-8 and ended a string, or -1. */
  wrongByte = -1;
  /** Start of the last number, which ends at `#at`. */
  #numberStart = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.#at = markLength(bytes);
  }

  /** Returns the next byte that is not white space, without reading it. Returns -1 at the end. */
  peek(): number {
    const { bytes } = this;
    while (this.#at < bytes.length) {
      const byte = bytes[this.#at] ?? 0;
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return byte;
      this.#at++;
    }
    return -1;
  }

  /** Part of the input that has been read, from 0 to 1. */
  get progress(): number {
    return this.#at / this.bytes.length;
  }

  /** Reads the byte that `peek` returned. */
  skip(): void {
    this.#at++;
  }

  /** Reads the next byte that is not white space, if it is `byte`. */
  take(byte: number): boolean {
    if (this.peek() !== byte) return false;
    this.#at++;
    return true;
  }

  /** Returns the kind of a value by its first byte, or null if no value begins with it. */
  kindOf(first: number): JsonKind | null {
    switch (first) {
      case 0x22:
        return "string";
      case 0x5b:
        return "array";
      case 0x7b:
        return "object";
      case 0x74:
        return "true";
      case 0x66:
        return "false";
      case 0x6e:
        return "null";
      default:
        return first === 0x2d || isDigit(first) ? "number" : null;
    }
  }

  /**
   * Reads a string and returns its text in UTF-8. The result is a view of the input unless the string has escapes. Lone
   * surrogates become U+FFFD.
   */
  readString(): Uint8Array | null {
    const start = this.#at + 1;
    const form = this.#skipString();
    if (form === null) return null;
    const end = this.#at - 1;
    return form === "escaped" ? decodeString(this.bytes, start, end) : this.bytes.subarray(start, end);
  }

  #skipString(): "plain" | "escaped" | null {
    const { bytes } = this;
    let at = this.#at + 1;
    let escaped = false;
    while (at < bytes.length) {
      const byte = bytes[at] ?? 0;
      if (byte === 0x22) {
        this.#at = at + 1;
        return escaped ? "escaped" : "plain";
      }
      if (byte < 0x20) return null;
      if (byte === 0x5c) {
        const length = escapeLength(bytes, at);
        if (length === 0) return null;
        escaped = true;
        at += length;
      } else if (byte < 0x80) {
        at++;
      } else {
        const length = sequenceLength(bytes, at, bytes.length);
        if (length === 0) {
          this.wrongByte = at;
          return null;
        }
        at += length;
      }
    }
    return null;
  }

  /** Reads a number. Returns "exact" for an integer. `numberText` and `numberLength` then describe the number. */
  readNumber(): "exact" | "other" | null {
    const { bytes } = this;
    this.#numberStart = this.#at;
    let at = this.#at;
    if (bytes[at] === 0x2d) at++;
    if (bytes[at] === 0x30) at++;
    else {
      const digits = digitsEnd(bytes, at);
      if (digits === at) return null;
      at = digits;
    }
    const integerEnd = at;
    if (bytes[at] === 0x2e) {
      const digits = digitsEnd(bytes, at + 1);
      if (digits === at + 1) return null;
      at = digits;
    }
    if (bytes[at] === 0x65 || bytes[at] === 0x45) {
      at++;
      if (bytes[at] === 0x2b || bytes[at] === 0x2d) at++;
      const digits = digitsEnd(bytes, at);
      if (digits === at) return null;
      at = digits;
    }
    this.#at = at;
    return at === integerEnd ? "exact" : "other";
  }

  get numberLength(): number {
    return this.#at - this.#numberStart;
  }

  numberText(): string {
    return ascii.decode(this.bytes.subarray(this.#numberStart, this.#at));
  }

  /** Returns the last number, which must be an integer of at most 15 digits. */
  smallInteger(): number {
    const { bytes } = this;
    const negative = bytes[this.#numberStart] === 0x2d;
    let value = 0;
    for (let at = this.#numberStart + (negative ? 1 : 0); at < this.#at; at++) {
      value = value * 10 + (bytes[at] ?? 0) - 0x30;
    }
    return negative && value !== 0 ? -value : value;
  }

  readWord(word: "true" | "false" | "null"): boolean {
    for (let i = 0; i < word.length; i++) {
      if (this.bytes[this.#at + i] !== word.charCodeAt(i)) return false;
    }
    this.#at += word.length;
    return true;
  }

  /** Reads a whole value of any kind, and returns its JSON as a view of the input. */
  readValue(): Uint8Array | null {
    this.peek();
    const start = this.#at;
    return this.skipValue() ? this.bytes.subarray(start, this.#at) : null;
  }

  /** Reads a whole value of any kind. Works without recursion, so deep nesting can't overflow the stack. */
  skipValue(): boolean {
    /** Closing byte of each open bracket. */
    const closing: number[] = [];
    for (;;) {
      const first = this.peek();
      const kind = this.kindOf(first);
      if (kind === "array" || kind === "object") {
        if (closing.length === depthMax) return false;
        this.#at++;
        const close = kind === "array" ? 0x5d : 0x7d;
        closing.push(close);
        if (this.peek() !== close) {
          if (kind === "object" && !this.#skipName()) return false;
          continue;
        }
      } else if (kind === null || !this.#skipScalar(kind)) {
        return false;
      }
      // A value or an empty bracket ends here. Read what may follow.
      for (let close = closing.at(-1); close !== undefined; close = closing.at(-1)) {
        if (this.take(close)) closing.pop();
        else if (this.take(0x2c)) {
          if (close === 0x7d && !this.#skipName()) return false;
          break;
        } else return false;
      }
      if (closing.length === 0) return true;
    }
  }

  #skipName(): boolean {
    return this.peek() === 0x22 && this.#skipString() !== null && this.take(0x3a);
  }

  #skipScalar(kind: Exclude<JsonKind, "array" | "object">): boolean {
    if (kind === "string") return this.#skipString() !== null;
    if (kind === "number") return this.readNumber() !== null;
    return this.readWord(kind);
  }
}

const ascii = new TextDecoder();

const isDigit = (byte: number): boolean => byte >= 0x30 && byte <= 0x39;

function digitsEnd(bytes: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length && isDigit(bytes[at] ?? 0)) at++;
  return at;
}

/** Returns the length of the escape sequence at `at`, or 0 if it is invalid. */
function escapeLength(bytes: Uint8Array, at: number): 0 | 2 | 6 {
  const letter = bytes[at + 1] ?? 0;
  if (letter === 0x75) return hexUnit(bytes, at + 2) >= 0 ? 6 : 0;
  return shortEscape(letter) > 0 ? 2 : 0;
}

/** Returns the character of a two-character escape by its letter, or 0 if there is none. */
function shortEscape(letter: number): number {
  switch (letter) {
    case 0x22:
    case 0x5c:
    case 0x2f:
      return letter;
    case 0x62:
      return 0x08;
    case 0x66:
      return 0x0c;
    case 0x6e:
      return 0x0a;
    case 0x72:
      return 0x0d;
    case 0x74:
      return 0x09;
    default:
      return 0;
  }
}

/** Returns the value of a hex digit, or -1. */
export function hexDigit(byte: number): number {
  if (isDigit(byte)) return byte - 0x30;
  const lower = byte | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
}

/** Returns the UTF-16 unit of four hex digits, or -1. */
function hexUnit(bytes: Uint8Array, at: number): number {
  if (at + 4 > bytes.length) return -1;
  let unit = 0;
  for (let i = 0; i < 4; i++) {
    const digit = hexDigit(bytes[at + i] ?? 0);
    if (digit < 0) return -1;
    unit = unit * 16 + digit;
  }
  return unit;
}

/** Decodes a string whose characters and escapes are valid. No escape is shorter than its character in UTF-8. */
function decodeString(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const text = new Uint8Array(end - start);
  let length = 0;
  for (let at = start; at < end; ) {
    const byte = bytes[at] ?? 0;
    if (byte === 0x5c) {
      const letter = bytes[at + 1] ?? 0;
      if (letter !== 0x75) {
        text[length++] = shortEscape(letter);
        at += 2;
        continue;
      }
      const unit = hexUnit(bytes, at + 2);
      at += 6;
      let code = unit;
      if (unit >= 0xd800 && unit <= 0xdfff) {
        const low = bytes[at] === 0x5c && bytes[at + 1] === 0x75 ? hexUnit(bytes, at + 2) : -1;
        const paired = unit < 0xdc00 && low >= 0xdc00 && low <= 0xdfff;
        code = paired ? 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00) : 0xfffd;
        if (paired) at += 6;
      }
      length = putCodePoint(text, length, code);
    } else {
      text[length++] = byte;
      at++;
    }
  }
  return text.subarray(0, length);
}

import { foldCase } from "../../base/names/mod.ts";

// White space, byte order marks and comments, as SQLite's tokenizer defines them.

/** Returns the position of the first byte at or after `from` that is not in white space or a comment. */
function skipBlanks(sql: Uint8Array, from: number): number {
  let at = from;
  for (;;) {
    const byte = sql[at] ?? -1;
    if (isSpace(byte)) at++;
    else if (byte === 0x2d && sql[at + 1] === 0x2d) at = after(sql, sql.indexOf(0x0a, at + 2), 1);
    else if (byte === 0x2f && sql[at + 1] === 0x2a) at = after(sql, commentEnd(sql, at + 2), 2);
    else if (byte === 0xef && sql[at + 1] === 0xbb && sql[at + 2] === 0xbf) at += 3;
    else return at;
  }
}

/** Returns whether only white space follows from `from` on. */
export function isBlankFrom(sql: Uint8Array, from: number): boolean {
  let at = from;
  while (at < sql.length && isSpace(sql[at] ?? 0)) at++;
  return at === sql.length;
}

/** Returns whether the byte is a space, tab, line feed, vertical tab, form feed or carriage return. */
export const isSpace = (byte: number): boolean => byte === 0x20 || (byte >= 0x09 && byte <= 0x0d);

function commentEnd(sql: Uint8Array, from: number): number {
  let at = sql.indexOf(0x2a, from);
  while (at >= 0 && sql[at + 1] !== 0x2f) at = sql.indexOf(0x2a, at + 1);
  return at;
}

/** An unclosed comment extends to the end of the text. */
const after = (sql: Uint8Array, found: number, length: number): number => (found < 0 ? sql.length : found + length);

const semicolon = 0x3b;
const decoder = new TextDecoder();

export const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;

/** Returns whether the character is `#`, `$`, `:`, `?` or `@`, which begin a parameter. */
export const isParameterSign = (code: number): boolean =>
  code === 0x23 || code === 0x24 || code === 0x3a || code === 0x3f || code === 0x40;

export const isWordByte = (byte: number): boolean =>
  ((byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a) ||
  (byte >= 0x30 && byte <= 0x39) ||
  byte === 0x5f ||
  byte === 0x24 ||
  byte >= 0x80;

export const isQuote = (byte: number): boolean => byte === 0x27 || byte === 0x22 || byte === 0x60 || byte === 0x5b;

/** Reader of one statement's tokens, in UTF-8. It creates no strings for keywords. */
export class WordReader {
  readonly #sql: Uint8Array;
  /** Position of the next token, or the text's length. */
  at: number;

  /** Begins with the first statement at or after `from` that is not empty. */
  constructor(sql: Uint8Array, from = 0) {
    this.#sql = sql;
    this.at = skipBlanks(sql, from);
    while (this.takeSign(";"));
  }

  /** True at a semicolon and at the end of the text. */
  get isAtEnd(): boolean {
    return this.at >= this.#sql.length || this.#sql[this.at] === semicolon;
  }

  /** Continues with the first token at or after `position`. */
  moveTo(position: number): void {
    this.at = skipBlanks(this.#sql, position);
  }

  /** Reads the next token if it is this word, which must be in lower case. */
  take(word: string): boolean {
    const sql = this.#sql;
    const end = this.at + word.length;
    if (end > sql.length) return false;
    for (let at = this.at; at < end; at++) {
      const byte = sql[at] ?? 0;
      if ((byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte) !== word.charCodeAt(at - this.at)) return false;
    }
    if (end < sql.length && isWordByte(sql[end] ?? 0)) return false;
    this.at = skipBlanks(sql, end);
    return true;
  }

  /** Reads the next token if it is one of the words, and returns that word. Otherwise returns null. */
  takeOneOf<Word extends string>(words: readonly Word[]): Word | null {
    for (const word of words) if (this.take(word)) return word;
    return null;
  }

  /** Reads the next token if it is this character. */
  takeSign(sign: string): boolean {
    if (this.#sql[this.at] !== sign.charCodeAt(0)) return false;
    this.at = skipBlanks(this.#sql, this.at + 1);
    return true;
  }

  /** Reads a word or a quoted name. Returns it without quotes and with ASCII in lower case. Returns null for other tokens. */
  name(): string | null {
    const { at } = this;
    const first = this.#sql[at] ?? 0;
    if (!isQuote(first) && !isWordByte(first)) return null;
    const text = decoder.decode(this.#sql.subarray(at, this.skip()));
    const quote = text.charAt(0);
    const name = isQuote(first) ? text.slice(1, -1) : text;
    const plain = isQuote(first) && quote !== "[" ? name.replaceAll(quote + quote, quote) : name;
    return foldCase(plain);
  }

  /** Reads a word, a string, a quoted name, a parameter or one other byte. Returns the position behind it. */
  skip(): number {
    const sql = this.#sql;
    const first = sql[this.at] ?? 0;
    let end = this.at + 1;
    if (isWordByte(first) && first !== 0x24) while (end < sql.length && isWordByte(sql[end] ?? 0)) end++;
    else if (isQuote(first)) end = quotedEnd(sql, this.at, first === 0x5b ? 0x5d : first);
    else if (isParameterSign(first)) end = parameterEnd(sql, end);
    this.at = skipBlanks(sql, Math.min(end, sql.length));
    return end;
  }
}

/** Whether `sql` has no further statement after the offset `end`. */
export const endsAt = (sql: Uint8Array, end: number): boolean => end === sql.length || new WordReader(sql, end).isAtEnd;

/** As in Tcl, a parameter's name may go on with `::` or with brackets, in which a quote begins no string. */
function parameterEnd(sql: Uint8Array, from: number): number {
  let at = from;
  if (sql[from - 1] === 0x3f) {
    while (isDigit(sql[at] ?? 0)) at++;
    return at;
  }
  while (isWordByte(sql[at] ?? 0) || (sql[at] === 0x3a && sql[at + 1] === 0x3a)) at += sql[at] === 0x3a ? 2 : 1;
  if (sql[at] !== 0x28) return at;
  while (sql[at] !== 0x29 && !isSpace(sql[at] ?? 0x20)) at++;
  return sql[at] === 0x29 ? at + 1 : at;
}

/** A doubled quote belongs to the string. An unclosed string extends to the end of the text. */
function quotedEnd(sql: Uint8Array, start: number, closing: number): number {
  let at = sql.indexOf(closing, start + 1);
  while (at >= 0 && closing !== 0x5d && sql[at + 1] === closing) at = sql.indexOf(closing, at + 2);
  return at < 0 ? sql.length : at + 1;
}

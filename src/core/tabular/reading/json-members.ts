/**
 * Splits a JSON object into names and compact JSON texts. `JSON.parse` would round numbers and hide duplicate names, and it can't pause
 * within a long line.
 */

/** Characters that are read between two pauses. */
const pieceLength = 64 * 1024;

const scalar = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;
// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids them in a string
const plainString = /"[^"\\\0-\x1f]*"/y;

const quote = 0x22;
const backslash = 0x5c;
const comma = 0x2c;
const colon = 0x3a;
const openList = 0x5b;
const closeList = 0x5d;
const openObject = 0x7b;
const closeObject = 0x7d;

const isBlank = (code: number): boolean => code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09;

type Member = readonly [name: string, json: string];

export class MemberScanner {
  readonly #text: string;
  #at = 0;
  #pauseAt = pieceLength;
  /** What may come next. A closing bracket may also follow its opening one. */
  #expected: "value" | "name" | "colon" | "comma" = "value";
  #isAfterOpening = false;
  /** The closing bracket for each open one. */
  readonly #closing: number[] = [];
  #name = "";
  /** The current name or value of the outer object is `#json` followed by the text from `#from` on. */
  #json = "";
  #from = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** Returns the next member, "pause" now and then, or null after the last. Throws a `SyntaxError` unless the text is one object. */
  next(): Member | "pause" | null {
    const closing = this.#closing;
    while (this.#at < this.#pauseAt) {
      const code = this.#skipBlanks();
      if (closing.length === 0 && this.#expected === "comma" && this.#at === this.#text.length) return null;
      const isEnd = closing.length === 1 && this.#expected === "comma";
      const member: Member | null = isEnd ? [this.#name, this.#taken()] : null;
      this.#readToken(code);
      if (member !== null) return member;
    }
    this.#pauseAt = this.#at + pieceLength;
    return "pause";
  }

  /** The word at which `next` has failed, if it is one that Python and others write for a number that isn't finite. */
  get nonFinite(): string | undefined {
    return /^[+-]?(?:nan|inf(?:inity)?)\b/i.exec(this.#text.slice(this.#at))?.[0];
  }

  #readToken(code: number): void {
    const closing = this.#closing;
    const expected = this.#expected;
    const mayClose = expected === "comma" || this.#isAfterOpening;
    const close = closing[closing.length - 1];
    this.#isAfterOpening = false;
    if (mayClose && code === close) {
      closing.pop();
      this.#passSign("comma");
    } else if (expected === "comma" && code === comma && close !== undefined)
      this.#passSign(close === closeObject ? "name" : "value");
    else if (expected === "colon" && code === colon) {
      if (closing.length === 1) this.#name = JSON.parse(this.#taken());
      this.#passSign("value");
    } else if (expected === "name" && code === quote) {
      this.#readString();
      this.#expected = "colon";
    } else if (expected === "value" && (close !== undefined || code === openObject)) this.#readValue(code);
    else throw new SyntaxError("not a JSON object");
  }

  #readValue(code: number): void {
    this.#expected = "comma";
    if (code === quote) this.#readString();
    else if (code === openObject || code === openList) {
      this.#at++;
      if (this.#closing.push(code === openObject ? closeObject : closeList) === 1) this.#restart();
      this.#expected = code === openObject ? "name" : "value";
      this.#isAfterOpening = true;
    } else if (!this.#passes(scalar)) throw new SyntaxError("not a JSON value");
  }

  /** Equal strings get equal escapes. */
  #readString(): void {
    if (this.#passes(plainString)) return;
    const text = this.#text;
    let end = this.#at + 1;
    while (end < text.length && text.charCodeAt(end) !== quote) end += text.charCodeAt(end) === backslash ? 2 : 1;
    this.#replaceUpTo(end + 1, JSON.stringify(JSON.parse(text.slice(this.#at, end + 1))));
  }

  /** Returns the code of the next character that is no white space, or -1. */
  #skipBlanks(): number {
    const text = this.#text;
    let end = this.#at;
    while (end < text.length && isBlank(text.charCodeAt(end))) end++;
    if (end > this.#at) this.#replaceUpTo(end, "");
    return end < text.length ? text.charCodeAt(end) : -1;
  }

  #passes(token: RegExp): boolean {
    token.lastIndex = this.#at;
    const isFound = token.test(this.#text);
    if (isFound) this.#at = token.lastIndex;
    return isFound;
  }

  /** The outer object's commas and colons belong to no name or value. */
  #passSign(expected: "value" | "name" | "comma"): void {
    this.#at++;
    this.#expected = expected;
    if (this.#closing.length === 1 && expected !== "comma") this.#restart();
  }

  #replaceUpTo(end: number, replacement: string): void {
    this.#json = this.#taken() + replacement;
    this.#at = end;
    this.#from = end;
  }

  #taken(): string {
    return this.#json + this.#text.slice(this.#from, this.#at);
  }

  #restart(): void {
    this.#json = "";
    this.#from = this.#at;
  }
}

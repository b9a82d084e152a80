/** Splits SQL in a string into tokens, as SQLite's tokenize.c does. The engine reads UTF-8 with `WordReader`, which allocates nothing. */
import { foldCase } from "../../base/names/mod.ts";
import { isDigit, isParameterSign, isQuote, isSpace, isWordByte } from "./word-reader.ts";

export interface Token {
  /** A `word` is a keyword or a bare name, and a `name` is quoted. A blob is a `string`. A `sign` is any other single character. */
  readonly type: "word" | "name" | "string" | "number" | "parameter" | "sign" | "comment";
  readonly text: string;
  readonly start: number;
  readonly end: number;
}

const number = /(?:\d[\d_]*\.?|\.\d)[\d_]*(?:e[+-]\d)?[\w$\x80-\uffff]*/iy;
/** See `parameterEnd`. An unbounded group would overflow the stack of the regular expression engine. */
const parameter = /\?\d*|.[\w$\x80-\uffff]*(?:::[\w$\x80-\uffff]*){0,999}(?:\([^\t-\r )]*\)?)?/y;

/** Reading past the end would make the engines discard their optimized code. */
const codeAt = (sql: string, at: number): number => (at < sql.length ? sql.charCodeAt(at) : 0);

function typeAt(sql: string, at: number): Token["type"] {
  const code = codeAt(sql, at);
  const next = codeAt(sql, at + 1);
  if (isDigit(code) || (code === 0x2e && isDigit(next))) return "number";
  if (isParameterSign(code)) return "parameter";
  if (code === 0x27 || (next === 0x27 && (code | 0x20) === 0x78)) return "string";
  if (isWordByte(code)) return "word";
  if (isQuote(code)) return "name";
  return (code === 0x2d && next === 0x2d) || (code === 0x2f && next === 0x2a) ? "comment" : "sign";
}

/** An unclosed comment, string or name extends to the end of the text. */
function endOf(sql: string, start: number, type: Token["type"]): number {
  let end = start + 1;
  if (type === "word") while (isWordByte(codeAt(sql, end))) end++;
  if (type === "word" || type === "sign") return end;
  if (type === "number" || type === "parameter") {
    const pattern = type === "number" ? number : parameter;
    pattern.lastIndex = start;
    return pattern.test(sql) ? pattern.lastIndex : end;
  }
  const first = sql.charAt(start);
  if (type === "comment") {
    const found = sql.indexOf(first === "-" ? "\n" : "*/", start + 2);
    return found < 0 ? sql.length : found + (first === "-" ? 0 : 2);
  }
  const closing = type === "string" ? "'" : first === "[" ? "]" : first;
  end = sql.indexOf(closing, type === "string" && first !== "'" ? start + 2 : end) + 1;
  while (end > 0 && closing === first && sql.startsWith(closing, end)) end = sql.indexOf(closing, end + 1) + 1;
  return end || sql.length;
}

/** Returns the offset of the first token at or after `from`, or the text's length. A byte order mark in front of a token is white space. */
function startOf(sql: string, from: number, withComments = false): number {
  for (let at = from; ;) {
    const code = codeAt(sql, at);
    if (isSpace(code) || code === 0xfeff) at++;
    else if (withComments || (code !== 0x2d && code !== 0x2f) || typeAt(sql, at) !== "comment") return at;
    else at = endOf(sql, at, "comment");
  }
}

/** Returns the first token at or after `from`, or null. */
export function tokenAt(sql: string, from: number, withComments = false): Token | null {
  const start = startOf(sql, from, withComments);
  if (start >= sql.length) return null;
  const type = typeAt(sql, start);
  const end = endOf(sql, start, type);
  return { type, text: sql.slice(start, end), start, end };
}

/** Returns the offset of the first semicolon at or after `from` that is a token, or the text's length. */
export function semicolonAt(sql: string, from: number): number {
  let at = startOf(sql, from);
  while (at < sql.length && sql.charCodeAt(at) !== 0x3b) at = startOf(sql, endOf(sql, at, typeAt(sql, at)));
  return at;
}

/** Yields the tokens one by one. A node reads a client's SQL this way, because a list takes many times the memory of the text. */
export function* eachToken(sql: string, withComments = false): Generator<Token, undefined> {
  for (let token = tokenAt(sql, 0, withComments); token !== null; token = tokenAt(sql, token.end, withComments))
    yield token;
}

/** Returns all tokens of the SQL. */
export const tokensOf = (sql: string, withComments = false): readonly Token[] => [...eachToken(sql, withComments)];

/** Returns the SQL with what `replace` returns in place of each token, comments included. */
export function replaceTokens(sql: string, replace: (token: Token) => string): string {
  let [text, copied] = ["", 0];
  for (const token of eachToken(sql, true)) {
    const replacement = replace(token);
    if (replacement === token.text) continue;
    text += sql.slice(copied, token.start) + replacement;
    copied = token.end;
  }
  return text + sql.slice(copied);
}

/** Returns a token's text without its quotes. */
export function unquoted({ type, text }: Token): string {
  if (type !== "string" && type !== "name") return text;
  const quote = text.charAt(0);
  return quote === "[" ? text.slice(1, -1) : text.slice(1, -1).replaceAll(quote + quote, quote);
}

/** Returns a token as SQLite compares it where it expects a name: without quotes, and with ASCII in lower case. */
export const nameOf = (token: Token | undefined): string => (token === undefined ? "" : foldCase(unquoted(token)));

/** Returns a sign, a number or a possible keyword in lower case, and `x` for any other token. */
export function wordOf({ type, text }: Token): string {
  if (type === "sign") return text;
  return type === "number" || (type === "word" && !/\W/.test(text)) ? text.toLowerCase() : "x";
}

/** Returns `wordOf` the first token, or "" if there is none. */
export function firstWord(sql: string): string {
  const token = tokenAt(sql, 0);
  return token === null ? "" : wordOf(token);
}

/** Returns a test for whether SQL begins with one of these keywords. Unlike `firstWord`, it allocates nothing. */
export function beginsWith(...words: readonly string[]): (sql: string, from?: number) => boolean {
  const pattern = new RegExp(`(?:${words.join("|")})(?![\\w$\\x80-\\uffff])`, "iy");
  return (sql, from = 0) => {
    pattern.lastIndex = startOf(sql, from);
    return pattern.test(sql);
  };
}

/** Returns `wordOf` each token, with one space between them. A pattern for keywords may search this, and nothing else. */
export const codeOf = (sql: string): string => tokensOf(sql).map(wordOf).join(" ");

/** Returns a test for whether SQL has one of these words, given in lower case. A `name` may be quoted, and a `call` is a name before a bracket. */
export function wordFinder(
  words: readonly string[],
  as: "keyword" | "name" | "call" = "keyword",
): (sql: string) => boolean {
  // Fast path: most SQL has none of them, not even within a string.
  const anywhere = new RegExp(words.join("|"), "i");
  return (sql) => {
    if (!anywhere.test(sql)) return false;
    for (let token = tokenAt(sql, 0); token !== null; token = tokenAt(sql, token.end)) {
      if (token.type !== "word" && (token.type !== "name" || as === "keyword")) continue;
      if (words.includes(unquoted(token).toLowerCase()) && (as !== "call" || tokenAt(sql, token.end)?.text === "("))
        return true;
    }
    return false;
  };
}

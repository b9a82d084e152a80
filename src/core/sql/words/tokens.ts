/** Splits SQL in a string into tokens, as SQLite's tokenize.c does. The engine reads UTF-8 with `WordReader`, which allocates nothing. */
import { foldCase } from "./word-reader.ts";

export interface Token {
  /** A `word` is a keyword or a bare name, and a `name` is quoted. A blob is a `string`. A `sign` is any other single character. */
  readonly type: "word" | "name" | "string" | "number" | "parameter" | "sign" | "comment";
  readonly text: string;
  readonly start: number;
  readonly end: number;
}

const patterns = {
  word: /[\w$\x80-\uffff]+/y,
  number: /(?:\d[\d_]*\.?|\.\d)[\d_]*(?:e[+-]\d)?[\w$\x80-\uffff]*/iy,
  // As in Tcl, a name may go on with `::` or with brackets, in which a quote begins no string. The bound protects the engine's stack.
  parameter: /\?\d*|.[\w$\x80-\uffff]*(?:::[\w$\x80-\uffff]*){0,999}(?:\([^\t-\r )]*\)?)?/y,
} as const;

const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;

function typeAt(sql: string, at: number): Token["type"] {
  const [first, code, next] = [sql.charAt(at), sql.charCodeAt(at), sql.charAt(at + 1)];
  if (((code | 0x20) >= 0x61 && (code | 0x20) <= 0x7a) || first === "_" || code >= 0x80)
    return next === "'" && (first === "x" || first === "X") ? "string" : "word";
  if (isDigit(code) || (first === "." && isDigit(next.charCodeAt(0)))) return "number";
  if (first === "'") return "string";
  if (first === '"' || first === "`" || first === "[") return "name";
  if ((first === "-" && next === "-") || (first === "/" && next === "*")) return "comment";
  return first === "?" || first === ":" || first === "@" || first === "$" || first === "#" ? "parameter" : "sign";
}

/** An unclosed comment, string or name extends to the end of the text. */
function endOf(sql: string, start: number, type: Token["type"]): number {
  if (type === "sign") return start + 1;
  if (type === "word" || type === "number" || type === "parameter") {
    const pattern = patterns[type];
    pattern.lastIndex = start;
    pattern.test(sql);
    return pattern.lastIndex;
  }
  const first = sql.charAt(start);
  if (first === "-") return (sql.indexOf("\n", start) + 1 || sql.length + 1) - 1;
  if (first === "/") return (sql.indexOf("*/", start + 2) + 1 || sql.length - 1) + 1;
  const closing = type === "string" ? "'" : first === "[" ? "]" : first;
  let end = sql.indexOf(closing, type === "string" && first !== "'" ? start + 2 : start + 1) + 1;
  while (end > 0 && closing === first && sql[end] === closing) end = sql.indexOf(closing, end + 1) + 1;
  return end || sql.length;
}

/** Returns the first token at or after `from`, or null. A byte order mark in front of a token is white space. */
export function tokenAt(sql: string, from: number, withComments = false): Token | null {
  for (let start = from; start < sql.length; start++) {
    const code = sql.charCodeAt(start);
    if (code === 0x20 || (code >= 0x09 && code <= 0x0d) || code === 0xfeff) continue;
    const type = typeAt(sql, start);
    const end = endOf(sql, start, type);
    if (type !== "comment" || withComments) return { type, text: sql.slice(start, end), start, end };
    start = end - 1;
  }
  return null;
}

/** Returns all tokens of the SQL. */
export function tokensOf(sql: string, withComments = false): readonly Token[] {
  const tokens: Token[] = [];
  for (let token = tokenAt(sql, 0, withComments); token !== null; token = tokenAt(sql, token.end, withComments))
    tokens.push(token);
  return tokens;
}

/** Returns the SQL with what `replace` returns in place of each token, comments included. */
export function replaceTokens(sql: string, replace: (token: Token) => string): string {
  let [text, copied] = ["", 0];
  for (let token = tokenAt(sql, 0, true); token !== null; token = tokenAt(sql, token.end, true)) {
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
  const isPlain = type === "word" ? !/\W/.test(text) : type === "sign" || type === "number";
  return isPlain ? text.toLowerCase() : "x";
}

/** Returns `wordOf` the first token, or "" if there is none. */
export function firstWord(sql: string): string {
  const token = tokenAt(sql, 0);
  return token === null ? "" : wordOf(token);
}

/** Returns `wordOf` each token, with one space between them. A pattern for keywords may search this, and nothing else. */
export const codeOf = (sql: string): string => tokensOf(sql).map(wordOf).join(" ");

/** Returns a test for whether SQL has one of these words, which must be in lower case. With `areNames` they may also be quoted. */
export function wordFinder(words: readonly string[], areNames = false): (sql: string) => boolean {
  // Fast path: most SQL has none of them, not even within a string.
  const anywhere = new RegExp(words.join("|"), "i");
  const isOne = (token: Token): boolean =>
    (token.type === "word" || (areNames && token.type === "name")) && words.includes(nameOf(token));
  return (sql) => {
    if (!anywhere.test(sql)) return false;
    let token = tokenAt(sql, 0);
    while (token !== null && !isOne(token)) token = tokenAt(sql, token.end);
    return token !== null;
  };
}

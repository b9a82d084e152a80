/** How much of the SQL is read, and the maximum length of the summary. */
const readBytesMax = 4096;
const shownMax = 240;

const blank = /\s+|--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)/;
/**
 * Tokens for literal values. Double quotes hold a value if no column has that name. The last pattern is a parameter
 * such as `$a(b)`, in which a quote does not start a string.
 */
const value = [
  /x?'(?:[^']|'')*(?:'|$)|"(?:[^"]|"")*(?:"|$)/,
  /0x[\da-f_]+|(?:\d[\d_]*(?:\.[\d_]*)?|\.\d[\d_]*)(?:e[+-]?\d[\d_]*)?/,
  /[$@:#](?:[\w$\x80-\uffff]|::)+\([^\s)]*\)/,
];
const name = /[?$@:#]?[\w$\x80-\uffff]+|`(?:[^`]|``)*`|\[[^\]]*\]/;
const endlessName = /[`[][\s\S]*/;

/**
 * Pattern for SQLite's tokens (tokenize.c) except operators. A single pattern is necessary: whether a quote begins a
 * value, or is inside of a comment or name, depends on all tokens before it.
 */
const tokens = new RegExp(
  [`(${blank.source})`, ...value.map(({ source }) => source), `(${name.source})`, endlessName.source].join("|"),
  "gi",
);

/** Summarizes SQL (UTF-8) for people: its beginning on one line, without comments, and with `?` in place of values. */
export function sqlSummary(sql: Uint8Array): string {
  const text = new TextDecoder().decode(sql.subarray(0, readBytesMax));
  const summary = text
    .replace(tokens, (_token, skipped?: string, kept?: string) => (skipped === undefined ? (kept ?? "?") : " "))
    .replace(/\s+/g, " ")
    .trim();
  return summary.length > shownMax || sql.length > readBytesMax ? `${summary.slice(0, shownMax)}…` : summary;
}

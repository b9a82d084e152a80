import { replaceTokens, type Token } from "../words/mod.ts";

/** How much of the SQL is read, and the maximum length of the summary. */
const readBytesMax = 4096;
const shownMax = 240;

/** Double quotes hold a value if no column has that name, and so may an unclosed name or the brackets of a parameter such as `$a(b)`. */
function shown({ type, text }: Token): string {
  if (type === "comment") return " ";
  const isName =
    type === "name" &&
    (text.startsWith("[") ? text.endsWith("]") : text.startsWith("`") && text.split("`").length % 2 === 1);
  return isName || type === "word" || type === "sign" || (type === "parameter" && !text.includes("(")) ? text : "?";
}

/** Summarizes SQL (UTF-8) for people: its beginning on one line, without comments, and with `?` in place of values. */
export function sqlSummary(sql: Uint8Array): string {
  const text = new TextDecoder().decode(sql.subarray(0, readBytesMax));
  const summary = replaceTokens(text, shown).replace(/\s+/g, " ").trim();
  return summary.length > shownMax || sql.length > readBytesMax ? `${summary.slice(0, shownMax)}…` : summary;
}

/** Tokens and statements of SQL in a string. The engine reads UTF-8 with `WordReader` instead, which allocates nothing. */
import { tokensOf, wordFinder } from "./tokens.ts";

/**
 * Matches comments, string literals and quoted names. An unclosed one extends to the end of the input, as in SQLite. One with a thousand
 * doubled quotes is matched in pieces, because an unbounded group overflows V8's stack and silently fails to match in JavaScriptCore.
 */
export const quotations =
  /--[^\n]*|\/\*.*?(?:\*\/|$)|'[^']*(?:''[^']*){0,999}'?|"[^"]*(?:""[^"]*){0,999}"?|`[^`]*(?:``[^`]*){0,999}`?|\[[^\]]*\]?/gs;

const quotationsOr = (other: RegExp): RegExp => new RegExp(`${quotations.source}|${other.source}`, "gs");

/** Matches every token and comment. SQLite treats a byte order mark before a word as white space. */
export const tokens = quotationsOr(/\?\d*|(?!\ufeff)[:@#]?[\w$\x80-\uffff]+|\S/);

export const isComment = (token: string): boolean => token.startsWith("--") || token.startsWith("/*");

/** Returns the SQL without comments and with `x` for each string literal, so that patterns match only its code. */
export const codeOf = (sql: string): string =>
  sql.replace(quotations, (part) => (isComment(part) ? " " : part.startsWith("'") ? " x " : part));

/** Returns whether code ends inside the body of a trigger, which has semicolons of its own and may contain `CASE … END`. */
export const isOpenTrigger = (code: string): boolean =>
  /^\s*(?:explain\s+)?create\s+(?:temp(?:orary)?\s+)?trigger\b/i.test(code) && !/;\s*end\s*$/i.test(code);

/** Returns the offsets of each statement, up to its semicolon or the end of the input. Empty statements are skipped. */
export function statementRanges(sql: string): readonly (readonly [start: number, end: number])[] {
  const ranges: [number, number][] = [];
  let start = 0;
  for (const { 0: part, index } of sql.matchAll(quotationsOr(/;|$/))) {
    if (part !== ";" && part !== "") continue;
    const code = codeOf(sql.slice(start, index));
    if (part === ";" && isOpenTrigger(code)) continue;
    if (code.trim() !== "") ranges.push([start, index]);
    start = index + 1;
  }
  return ranges;
}

/** Returns a statement with a semicolon that a comment at its end doesn't swallow. */
export function terminated(statement: string): string {
  const endings = [";", "\n;", "*/;"];
  return statement + (endings.find((ending) => tokensOf(statement + ending).at(-1)?.text === ";") ?? ";");
}

/** Returns whether the definition of a table or a column has the keyword AUTOINCREMENT. */
export const hasAutoincrement: (sql: string) => boolean = wordFinder(["autoincrement"]);

/** Returns a name as a quoted SQL identifier. */
export const quotedName = (name: string): string => `"${name.replaceAll('"', '""')}"`;

/** Quotes a string as a SQL literal. */
export const quotedText = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** The schema table with quolite's own tables, for internal queries that run like a client's (see `SchemaFilter`). */
export const wholeSchema = "sqlite_schema AS quolite_whole_schema";

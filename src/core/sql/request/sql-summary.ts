/**
 * SQL as logs and statistics show it: on one line, without comments, and with `?` in place of values. Statements that differ only in
 * their values, or in the length of a list of them, have the same summary. It remains valid SQL where possible, so that it can be explained.
 */
import { eachToken, nameOf, type Token, wordOf } from "../words/mod.ts";
import { collapseLists, type Piece, shortenSelectLists, textOf } from "./summary-lists.ts";

/** How much of the SQL is read. */
export const summaryReadBytesMax = 64 * 1024;
const tokensMax = 4096;
/** Number of tables in which a name is looked up. */
const tablesMax = 16;
/** The number of tokens in `CREATE TABLE IF NOT EXISTS main.` */
const tableNameAtMax = 7;

/** What the connection that has prepared a statement knows about it. */
export interface KnownSchema {
  /** The tables of the result's columns, which the SQL does not name if it reads a view. */
  resultTables(): readonly string[];
  hasColumn(table: string, column: string): boolean;
}

const wordSet = (words: string): ReadonlySet<string> => new Set(words.split(" "));
const beforeTable = wordSet("from join into update table");
const beforeName = wordSet(
  ". as set with recursive index view trigger column exists collate over window drop rename to",
);
const beforeOperand = wordSet("( , = < > + - * / select where and or between when then else is limit offset");
const afterOrdinal = wordSet(", ) ; asc desc nulls collate having order limit union except intersect");
const afterSortKeys = wordSet("having limit select values window returning rows range groups ;");
/** In these statements, double quotes hold a value even where others have a name. */
const withoutNames = wordSet("attach vacuum pragma");

const decoder = new TextDecoder();

const isClosed = ({ text }: Token): boolean =>
  text.startsWith("[") ? text.endsWith("]") : text.split(text.charAt(0)).length % 2 === 1;

/** Returns a test for whether a word in double quotes is known to be a name. SQLite takes it for a string if no column is called so. */
function nameTest(tokens: readonly Token[], words: readonly string[], schema?: KnownSchema): (name: string) => boolean {
  if (words.some((word) => withoutNames.has(word))) return () => false;
  const names = new Set<string>();
  const tables = new Set<string>();
  for (const [at, token] of tokens.entries()) {
    if (token.type !== "name" && token.type !== "word") continue;
    const before = words[at - 1] ?? "";
    const after = words[at + 1];
    const isTable = beforeTable.has(before) && words[at - 2] !== "distinct";
    if (isTable) tables.add(nameOf(after === "." ? tokens[at + 2] : token));
    // An alias without AS follows the end of an operand.
    const isAlias = before === ")" || ["name", "number", "string", "parameter"].includes(tokens[at - 1]?.type ?? "");
    if (isTable || isAlias || beforeName.has(before) || after === "." || after === "(") names.add(nameOf(token));
  }
  const searched = [...new Set([...tables, ...(schema?.resultTables() ?? [])])].slice(0, tablesMax);
  return (name) => names.has(name) || searched.some((table) => table === name || schema?.hasColumn(table, name));
}

/** Returns the positions of column numbers, as in `ORDER BY 2`. They are not values, and the plan depends on them. */
function ordinalsIn(words: readonly string[]): ReadonlySet<number> {
  const ordinals = new Set<number>();
  /** For each open bracket, whether the keys of a GROUP BY or ORDER BY are being listed. */
  const isInKeys = [false];
  for (const [at, word] of words.entries()) {
    if (word === "(") isInKeys.push(false);
    else if (word === ")") isInKeys.pop();
    else if (word === "by" || afterSortKeys.has(word))
      isInKeys.splice(-1, 1, word === "by" && (words[at - 1] === "order" || words[at - 1] === "group"));
    const beginsKey = isInKeys.at(-1) === true && (word === "by" || word === ",");
    if (beginsKey && /^\d\d?$/.test(words[at + 1] ?? "") && afterOrdinal.has(words[at + 2] ?? ";"))
      ordinals.add(at + 1);
  }
  return ordinals;
}

/** Returns whether the word at `at` names the table of a CREATE, ALTER or DROP TABLE, for which SQLite also accepts a string. */
function namesDefinedTable(words: readonly string[], at: number): boolean {
  if (words[1] !== "table" || at > tableNameAtMax) return false;
  return /^(?:create|alter|drop) table(?: if(?: not)? exists)?(?: \S* \.)?$/.test(words.slice(0, at).join(" "));
}

function redact(tokens: readonly Token[], schema?: KnownSchema): Piece[] {
  const words = tokens.map(wordOf);
  const ordinals = ordinalsIn(words);
  let isName: ((name: string) => boolean) | undefined;
  const isShown = (token: Token, at: number): boolean => {
    switch (token.type) {
      case "sign":
        return true;
      case "word":
        return (words[at] !== "true" && words[at] !== "false") || words[at - 1] === "is" || words[at - 2] === "is";
      case "number":
        return ordinals.has(at);
      case "parameter":
        // The brackets of a parameter such as `$a(b)` may hold anything.
        return !token.text.includes("(");
      case "name":
        if (!token.text.startsWith('"')) return isClosed(token);
        isName ??= nameTest(tokens, words, schema);
        return isClosed(token) && isName(nameOf(token));
      case "string":
        return namesDefinedTable(words, at) && isClosed(token);
      case "comment":
        return false;
    }
  };
  const pieces: Piece[] = [];
  for (const [at, token] of tokens.entries()) {
    const isNegative = token.type === "number" && words[at - 1] === "-" && beforeOperand.has(words[at - 2] ?? "");
    const isSpaced = isNegative ? pieces.pop()?.isSpaced === true : token.start !== tokens[at - 1]?.end;
    if (!isShown(token, at)) pieces.push({ text: "?", word: "?", isSpaced });
    else pieces.push({ text: token.text, word: token.type === "parameter" ? "?" : (words[at] ?? ""), isSpaced });
  }
  return pieces;
}

/** Summarizes SQL (UTF-8). A summary that had to be cut off ends with `…`. Without `schema`, more double-quoted names are redacted. */
export function sqlSummary(sql: Uint8Array, lengthMax = 1000, schema?: KnownSchema): string {
  const tokens: Token[] = [];
  for (const token of eachToken(decoder.decode(sql.subarray(0, summaryReadBytesMax))))
    if (tokens.push(token) === tokensMax) break;
  const isCut = sql.length > summaryReadBytesMax || tokens.length === tokensMax;
  while (tokens.at(-1)?.text === ";") tokens.pop();
  const pieces = collapseLists(redact(tokens, schema));
  const whole = textOf(pieces);
  const summary = whole.length > lengthMax ? textOf(shortenSelectLists(pieces)) : whole;
  // Unlike a slice, a joined string does not keep the long text alive.
  return isCut || summary.length > lengthMax ? [...summary.slice(0, lengthMax), "…"].join("") : summary;
}

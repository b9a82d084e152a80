import { foldCase } from "../../base/names/mod.ts";
import { isBlankFrom, isParameterSign, WordReader } from "./word-reader.ts";

/** An integer, a text in UTF-8, or a real. */
export type Literal = number | Uint8Array | { readonly real: number };

/** A statement with parameters in place of its literals. */
export interface ParameterizedSql<Value extends Literal = Literal> {
  /** Valid until the next statement is parameterized. */
  readonly text: Uint8Array;
  /** The value of each parameter. */
  readonly literals: readonly Value[];
}

/** This is also the lowest `-sql-length-max`, so shortening a statement never lets it pass that limit. */
export const parameterizedBytesMax = 1024;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const scratch = new Uint8Array(parameterizedBytesMax);
const [quote, open, close, comma, questionMark] = [0x27, 0x28, 0x29, 0x2c, 0x3f];
const clauseEnds = ["order", "limit", "group", "having", "window", "union", "except", "intersect"];
/** SQLite fails on some `OR` terms with parameters ("internal query planner error"), and a `CASE` may match an expression index. */
const keywords = ["and", "between", "in", "select", "or", "case", ...clauseEnds];

const isAmong = (signs: string, byte = 0): boolean => signs.includes(String.fromCharCode(byte));

/**
 * Replaces the literals in the conditions of a `SELECT`'s `WHERE` by parameters, so that statements which differ only in those share one
 * prepared statement. Returns null if there are none that can be replaced safely. A literal is replaced only if it is a whole
 * operand at the end of a condition, or an item of an `IN` list. Others may name or number a column, or be part of an indexed expression.
 * The plan stays the same unless a literal occurs in an index (`IndexedLiterals`).
 *
 * Only integers above 1 and strings without inner quotes are replaced, and only in the outermost `WHERE`. A statement stays as it is if
 * it has parameters, `OR`, `CASE`, `WITH` or over 1 KiB.
 */
export function parameterizeSelect(sql: Uint8Array): ParameterizedSql<number | Uint8Array> | null {
  if (sql.length > parameterizedBytesMax) return null;
  const words = new WordReader(sql);
  if (!words.take("select")) return null;
  const literals: (number | Uint8Array)[] = [];
  let [isInWhere, isList, copied, length] = [false, false, 0, 0];
  /** The depth of brackets whose content stays as it is: arguments, subqueries, and all brackets outside of the `WHERE`. */
  let keptDepth = 0;
  /** The last keyword, or "comparison" or "item" if an operand or a list's item follows. */
  let previous: string | null = null;
  while (!words.isAtEnd) {
    const { at } = words;
    const first = sql[at] ?? 0;
    if (isParameterSign(first)) return null;
    const keyword: string | null = first > 0x40 ? words.takeOneOf(isInWhere ? keywords : ["where"]) : null;
    if (keyword === "or" || keyword === "case") return null;
    if (keyword !== null) {
      if (keptDepth === 0 && keyword === "select") keptDepth = 1;
      else if (keptDepth === 0) isInWhere = !clauseEnds.includes(keyword);
      previous = keyword;
      continue;
    }
    const end = words.skip();
    const before: string | null = isInWhere && keptDepth === 0 ? previous : null;
    previous = null;
    if (first === open) {
      if (before === "in") [isList, previous] = [true, "item"];
      else if (before === "where" || before === "and") previous = "and";
      else keptDepth++;
    } else if (first === close) {
      if (keptDepth === 0 && !endsCondition(sql, words)) return null;
      isList &&= keptDepth > 0;
      keptDepth = Math.max(0, keptDepth - 1);
    } else if (first === comma) previous = isList ? "item" : null;
    else if (isComparison(sql, at)) previous = "comparison";
    else if (before !== null && before !== "where" && before !== "in") {
      const value = literalAt(sql, at, end);
      if (value === null || !(endsCondition(sql, words) || (before === "item" && sql[words.at] === comma))) continue;
      literals.push(value);
      while (copied < at) scratch[length++] = sql[copied++] ?? 0;
      scratch[length++] = questionMark;
      copied = end;
    }
  }
  // SQLite stops reading at a NUL, even within a string.
  if (literals.length === 0 || sql.includes(0) || !isBlankFrom(sql, Math.min(words.at + 1, sql.length))) return null;
  while (copied < sql.length) scratch[length++] = sql[copied++] ?? 0;
  return { text: scratch.subarray(0, length), literals };
}

/** Searching this much SQL takes a few milliseconds. If the indexes have more, every literal counts as one of theirs. */
export const indexBytesMax = 131_072;
const numberPattern = /[\w.]+(?:(?<=e)[+-]\w+)?/iy;

/** The literals in a schema's indexes, such as `t(a = 5)` or `t(b) WHERE a IN (5, 7)`. SQLite can't use these fully for a parameter. */
export class IndexedLiterals {
  /** Strings and numbers are not told apart, nor are cases, because a false positive only costs time. */
  readonly #texts = new Set<string>();
  #leftBytes = indexBytesMax;

  /** `createIndex` may be left empty if its `lengthBytes` exceed `indexBytesMax`. */
  add(lengthBytes: number, createIndex: Uint8Array): void {
    this.#leftBytes -= lengthBytes;
    if (this.#leftBytes < 0) return;
    const sql = new TextDecoder("latin1").decode(createIndex);
    const keep = (text = ""): unknown => this.#texts.add(text).add(String(Number(text)));
    for (const words = new WordReader(createIndex); !words.isAtEnd;) {
      numberPattern.lastIndex = words.at;
      if (isAmong(".0123456789", createIndex[words.at])) keep(numberPattern.exec(sql)?.[0].replaceAll("_", ""));
      if (isAmong(`'"`, createIndex[words.at])) keep(words.name() ?? "");
      else words.skip();
    }
  }

  readonly has = (literal: number | Uint8Array): boolean =>
    this.#leftBytes < 0 ||
    (this.#texts.size > 0 &&
      this.#texts.has(typeof literal === "number" ? String(literal) : foldCase(decoder.decode(literal))));
}

/** Whether the next token ends a condition. */
function endsCondition(sql: Uint8Array, words: WordReader): boolean {
  const { at } = words;
  const isEnd = words.isAtEnd || sql[at] === close || words.take("and") || words.takeOneOf(clauseEnds) !== null;
  words.at = at;
  return isEnd;
}

/** False for the last character of `->`, `->>`, `<<` and `>>`. */
const isComparison = (sql: Uint8Array, at: number): boolean =>
  sql[at] === 0x3d || ((sql[at] === 0x3c || sql[at] === 0x3e) && sql[at - 1] !== sql[at] && sql[at - 1] !== 0x2d);

/** Returns the value of the string between `at` and `end`, or null if it has inner quotes or is not closed. */
export const stringAt = (sql: Uint8Array, at: number, end: number): Uint8Array | null =>
  sql.indexOf(quote, at + 1) === end - 1 ? sql.subarray(at + 1, end - 1) : null;

/** Returns the value of a string without inner quotes, or of a safe integer. Not 0 or 1, which the planner expects to match more rows. */
function literalAt(sql: Uint8Array, at: number, end: number): number | Uint8Array | null {
  if (sql[at] === quote) return stringAt(sql, at, end);
  let value = 0;
  for (let place = at; place < end; place++) {
    const digit = (sql[place] ?? 0) - 0x30;
    if (digit < 0 || digit > 9) return null;
    value = 10 * value + digit;
  }
  return value > 1 && Number.isSafeInteger(value) ? value : null;
}

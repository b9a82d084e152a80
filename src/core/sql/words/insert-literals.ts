/**
 * Lets INSERTs that differ only in their values share one prepared statement, as `where-literals.ts` does for SELECTs. A value that is a
 * whole item of `VALUES` can't affect the plan, so every such literal can become a parameter.
 */
import { type Literal, type ParameterizedSql, parameterizedBytesMax, stringAt } from "./where-literals.ts";
import { isBlankFrom, isDigit, isParameterSign, isWordByte, WordReader } from "./word-reader.ts";

const scratch = new Uint8Array(parameterizedBytesMax);
const quote = 0x27;
const minus = 0x2d;
const point = 0x2e;
const questionMark = 0x3f;
/** These digits are exact as a double, so that one division by a power of ten rounds as SQLite does. */
const digitsMax = 15;

/**
 * Replaces the literals of an `INSERT … VALUES` by parameters. Words such as NULL stay. Returns null if the statement has over 1 KiB,
 * continues after its rows, or has any other value: a parameter, an expression, a BLOB, a long number or a string with inner quotes.
 */
export function parameterizeInsert(sql: Uint8Array): ParameterizedSql | null {
  if (sql.length > parameterizedBytesMax) return null;
  const words = new WordReader(sql);
  if (!takeHead(sql, words)) return null;
  const literals: Literal[] = [];
  let copied = 0;
  let length = 0;
  do {
    if (!words.takeSign("(")) return null;
    do {
      const { at } = words;
      const end = takeValue(sql, words, literals);
      if (end < 0) return null;
      if (end === at) continue;
      while (copied < at) scratch[length++] = sql[copied++] ?? 0;
      scratch[length++] = questionMark;
      copied = end;
    } while (words.takeSign(","));
    if (!words.takeSign(")")) return null;
  } while (words.takeSign(","));
  words.takeSign(";");
  // SQLite stops reading at a NUL, even within a string.
  if (literals.length === 0 || !isBlankFrom(sql, words.at) || sql.includes(0)) return null;
  while (copied < sql.length) scratch[length++] = sql[copied++] ?? 0;
  return { text: scratch.subarray(0, length), literals };
}

/** Reads up to the first row. Returns false unless the statement inserts the rows of its own `VALUES`. */
function takeHead(sql: Uint8Array, words: WordReader): boolean {
  if (!words.take("insert") && !words.take("replace")) return false;
  while (!words.take("values")) {
    if (words.isAtEnd || isParameterSign(sql[words.at] ?? 0) || words.take("select")) return false;
    words.skip();
  }
  return true;
}

/** Reads a literal into `literals` and returns its end. Returns the start of a word that stays, and -1 for any other value. */
function takeValue(sql: Uint8Array, words: WordReader, literals: Literal[]): number {
  const { at } = words;
  const first = sql[at] ?? 0;
  if (first === minus || isDigit(first)) return takeNumber(sql, words, literals);
  if (isParameterSign(first)) return -1;
  const end = words.skip();
  if (first !== quote) return isWordByte(first) ? at : -1;
  const text = stringAt(sql, at, end);
  if (text === null) return -1;
  literals.push(text);
  return end;
}

/** Like `takeValue`, for digits with an optional sign and an optional point. */
function takeNumber(sql: Uint8Array, words: WordReader, literals: Literal[]): number {
  const sign = sql[words.at] === minus ? -1 : 1;
  let end = sign < 0 ? words.at + 1 : words.at;
  let digitCount = 0;
  let value = 0;
  // 0 until the point.
  let scale = 0;
  for (let byte = sql[end] ?? 0; isDigit(byte) || (byte === point && scale === 0); byte = sql[++end] ?? 0) {
    if (byte === point) scale = 1;
    else {
      value = 10 * value + byte - 0x30;
      scale *= 10;
      digitCount++;
    }
  }
  if (digitCount === 0 || digitCount > digitsMax || isWordByte(sql[end] ?? 0)) return -1;
  literals.push(scale === 0 ? sign * value : { real: (sign * value) / scale });
  words.moveTo(end);
  return end;
}

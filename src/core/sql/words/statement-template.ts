import { isDigit, WordReader } from "./word-reader.ts";

const templateBytesMax = 8 * 1024;
const scratch = new Uint8Array(templateBytesMax);
const decoder = new TextDecoder();
const space = 0x20;
const quote = 0x27;
const comma = 0x2c;
const zero = 0x30;
const lowerCaseE = 0x65;
/** These statements may go on after a semicolon. */
const triggerStarts = ["create", "explain"];

/**
 * Returns a key that the first statement shares with those that differ only in strings, numbers and comments. It is the statement's text with
 * `'` for each string and `0` for each number, except for possible column numbers as in `ORDER BY 2`. Returns null if the key would be long,
 * if the statement reaches `readBytesMax`, or if it may be a trigger's definition.
 */
export function templateOf(sql: Uint8Array, readBytesMax: number): string | null {
  const words = new WordReader(sql);
  if (words.takeOneOf(triggerStarts) !== null) return null;
  let length = 0;
  let hasKeys = false;
  let mayBeKey = false;
  while (!words.isAtEnd) {
    const start = words.at;
    const isBy = words.take("by");
    const end = isBy ? start + 2 : words.skip();
    const isMasked = isLiteral(sql, start, end, mayBeKey);
    if (words.at >= readBytesMax || length + (isMasked ? 1 : end - start) >= templateBytesMax) return null;
    if (isMasked) scratch[length++] = sql[start] === quote ? quote : zero;
    else for (let at = start; at < end; at++) scratch[length++] = sql[at] ?? 0;
    if (words.at > end) scratch[length++] = space;
    hasKeys ||= isBy;
    mayBeKey = isBy || (hasKeys && sql[start] === comma);
  }
  return decoder.decode(scratch.subarray(0, length));
}

function isLiteral(sql: Uint8Array, start: number, end: number, mayBeKey: boolean): boolean {
  if (sql[start] === quote) return true;
  // The reader splits `1e+5` into three tokens, which must not look like a sum.
  return !mayBeKey && isDigit(sql[start] ?? 0) && ((sql[end - 1] ?? 0) | 0x20) !== lowerCaseE;
}

import { isParameterSign, WordReader } from "./word-reader.ts";

/** SQLITE_MAX_VARIABLE_NUMBER. SQLite reports a higher number itself. */
const parametersMax = 32_766;
const decoder = new TextDecoder();

/** Returns the sum of `sqlite3_bind_parameter_count` over all statements of `sql`. A trigger's body can't have placeholders. */
export function placeholderCount(sql: Uint8Array): number {
  let total = 0;
  for (let words = new WordReader(sql); !words.isAtEnd; words = new WordReader(sql, words.at))
    total += countInStatement(sql, words);
  return total;
}

function countInStatement(sql: Uint8Array, words: WordReader): number {
  const names = new Set<string>();
  let count = 0;
  while (!words.isAtEnd) {
    const start = words.at;
    const end = words.skip();
    if (!isParameterSign(sql[start] ?? 0) || count >= parametersMax) continue;
    const text = end === start + 1 ? "?" : decoder.decode(sql.subarray(start, end));
    if (text === "?") count++;
    else if (text.startsWith("?")) count = Math.max(count, Number(text.slice(1)));
    else if (!names.has(text)) {
      names.add(text);
      count++;
    }
  }
  return Math.min(count, parametersMax);
}

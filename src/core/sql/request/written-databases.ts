import type { DatabaseChoice } from "../results/mod.ts";
import { tokenAt, unquoted, wordOf } from "../words/mod.ts";

/** The main thread scans at most this much of a body. */
const readBytesMax = 64 * 1024;
/** How many bytes are examined after the start of an ATTACH. */
const attachBytesMax = 128;
const namesMax = 16;
const keyword = [..."attach"].map((letter) => letter.charCodeAt(0));
const decoder = new TextDecoder();

/** Returns the name that follows the word ATTACH. White space and quotes may be JSON-escaped. */
function attachedName(escaped: string): string | undefined {
  const sql = escaped.replace(/\\[nrt]/g, "\n").replaceAll("\\", "");
  const first = /^\w/.test(sql) ? null : tokenAt(sql, 0);
  const name = first !== null && wordOf(first) === "database" ? tokenAt(sql, first.end) : first;
  return name === null ? undefined : /^[\w-]{1,64}/.exec(unquoted(name))?.[0];
}

/**
 * Guesses which named databases a request may write to: its own, and those that its SQL attaches. Missing one only
 * risks failing the COMMIT of an open transaction in that database.
 */
export function writtenDatabases({ database, isConfined }: DatabaseChoice, body: Uint8Array): readonly string[] {
  if (database === undefined) return [];
  const names = [database];
  const end = isConfined === true ? 0 : Math.min(body.length, readBytesMax);
  for (let at = 0; at < end && names.length < namesMax; at++) {
    let same = 0;
    while (((body[at + same] ?? 0) | 0x20) === keyword[same]) same++;
    if (same < keyword.length) continue;
    const name = attachedName(decoder.decode(body.subarray(at + same, at + attachBytesMax)));
    if (name !== undefined && !names.includes(name)) names.push(name);
  }
  return names;
}

import type { DatabaseChoice } from "../results/mod.ts";

/** The main thread scans at most this much of a body. */
const readBytesMax = 64 * 1024;
/** How many bytes are examined after the start of an ATTACH. */
const attachBytesMax = 128;
const namesMax = 16;
const keyword = [..."attach"].map((letter) => letter.charCodeAt(0));
/** White space and quotes may be JSON-escaped. */
const attachPattern = /^attach(?:\s|\\[nrt])+(?:database(?:\s|\\[nrt])+)?(?:'|\\?")?([\w-]{1,64})/i;
const decoder = new TextDecoder();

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
    const name = attachPattern.exec(decoder.decode(body.subarray(at, at + attachBytesMax)))?.[1];
    if (name !== undefined && !names.includes(name)) names.push(name);
  }
  return names;
}

import type { DatabaseChoice } from "../results/mod.ts";

/** The main thread reads no more of a body. */
const readBytesMax = 64 * 1024;
/** Length of the text that is read from an ATTACH on. */
const attachBytesMax = 128;
const namesMax = 16;
const keyword = [..."attach"].map((letter) => letter.charCodeAt(0));
/** JSON may have escaped the blanks and quotes. */
const attachPattern = /^attach(?:\s|\\[nrt])+(?:database(?:\s|\\[nrt])+)?(?:'|\\?")?([\w-]{1,64})/i;
const decoder = new TextDecoder();

/**
 * Guesses the named databases to which a request may write: its own, and those that its text attaches. A database that is
 * missed costs only the COMMIT of a transaction there.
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

/** Short texts for two values that show how they differ. */
import { isBlob, textOf, type Value } from "../../core/tabular/writing/mod.ts";
import { lineOf } from "../parts/wording.ts";

type Pair = readonly [was: string, now: string];

/** Characters that are kept before the first difference. */
const contextLength = 16;

function aroundDifference(was: string, now: string, lengthMax: number): Pair {
  let same = 0;
  while (same < was.length && was[same] === now[same]) same++;
  const isLate = same > lengthMax - contextLength && Math.max(was.length, now.length) > lengthMax;
  const start = isLate ? same - contextLength : 0;
  const excerpt = (text: string): string =>
    `${isLate ? "…" : ""}${lineOf(text.slice(start).toWellFormed(), lengthMax)}`;
  return [excerpt(was), excerpt(now)];
}

/** Spells out what a line hides: the type, the kind of white space, and the bytes of a BLOB. */
const spelled = (value: Value): string => (typeof value === "string" ? JSON.stringify(value) : textOf(value) || "NULL");

/** Returns lines of about `lengthMax` characters for an old and a new value, which include their first difference. */
export function excerptsOf(was: Value, now: Value, lengthMax: number): Pair {
  const areTexts = [was, now].every((value) => value !== null && !isBlob(value));
  const lines: Pair = areTexts
    ? aroundDifference(textOf(was), textOf(now), lengthMax)
    : [lineOf(was, lengthMax), lineOf(now, lengthMax)];
  const [first, second] = lines.map((line) => line.trim().replace(/ +/g, " "));
  return first === second ? aroundDifference(spelled(was), spelled(now), lengthMax) : lines;
}

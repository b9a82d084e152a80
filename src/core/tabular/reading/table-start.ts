/**
 * Finds the line at which a table begins, and tells a header from a row. Lines are left out only if they can't be rows: they are comments
 * or labels, an empty line sets them apart, or a header follows them. A header is proven by a name above a column of numbers or dates.
 */
import { dateIn } from "./dates.ts";
import { InvalidFileError, type Line, type Work } from "./lines.ts";
import { isMissing, plainScale, writtenNumber } from "./numbers.ts";

/** The texts of a line that is not empty. */
export type Texts = readonly string[];

/** Returns the most frequent number, and how often it occurs. Of equally frequent ones the largest wins. */
export function commonest(numbers: readonly number[]): readonly [number: number, times: number] {
  const times = new Map<number, number>();
  for (const number of numbers) times.set(number, (times.get(number) ?? 0) + 1);
  return [...times].sort(([a, aTimes], [b, bTimes]) => bTimes - aTimes || b - a)[0] ?? [0, 0];
}

/** Returns the kind of a value, or null for ordinary text. */
export function kindOf(text = ""): "number" | "date" | "address" | null {
  if (/\w@\w[\w-]*\.\w|^https?:/.test(text.slice(0, 200))) return "address";
  if (!/\d/.test(text)) return null;
  const bare = text.trim().replace(/%$/, "");
  if (plainScale(bare) >= 0 || (writtenNumber(bare, ".") ?? writtenNumber(bare, ",")) !== null) return "number";
  if (/^(?:(?:\d+\.){3}\d+|\d\d?:\d\d(?::\d\d)?|\+\d[\d ]{6,})$/.test(bare)) return "number";
  return /^\d{4}-\d\d-\d\d/.test(text) || (dateIn(text, "dmy") ?? dateIn(text, "mdy")) !== null ? "date" : null;
}

export const isValue = (text: string | undefined): boolean => kindOf(text) !== null;
export const isWord = (text = ""): boolean => !isMissing(text) && !isValue(text);
const isFilled = (text = ""): boolean => text.trim() !== "";
const isYear = (text = ""): boolean => /^\s*(?:19|20)\d\d\s*$/.test(text);
export const filledIn = (texts: Texts): number => texts.filter(isFilled).length;
export const extentOf = (texts: Texts): number => texts.findLastIndex(isFilled) + 1;
const isLabeled = ([first = "", second = ""]: Texts): boolean => /:\s*$/.test(first) && !second.endsWith(":");
/** The fences of a block of Markdown count as comments. */
export const isComment = ([first = ""]: Texts): boolean => /^(?:# |##[^#]|\/\/ |```\w*$)/.test(first);

/** The number of lines below a possible header with which it is compared. */
export const nearMax = 20;
/** The number of lines below the titles among which a header is searched. */
const preambleLinesMax = 1000;

/** Returns the places of the columns in which most of some rows have values. */
function valuePlaces(rows: readonly Texts[]): readonly number[] {
  const places = Array.from({ length: Math.min(50, Math.max(0, ...rows.map(({ length }) => length))) }, (_, at) => at);
  const share = (place: number): number =>
    rows.reduce((sum, row) => sum + (isValue(row[place]) ? 1 : isWord(row[place]) ? -1 : 0), 0);
  return places.filter((place) => share(place) > 0);
}

/** Returns whether a line has the same kinds of values as some rows, in most of the columns at `places`. */
function isLike(line: Texts, rows: readonly Texts[], places: readonly number[]): boolean {
  const fits = (at: number): boolean => isValue(line[at]) && rows.some((row) => kindOf(row[at]) === kindOf(line[at]));
  return places.filter(fits).length * 2 > places.length;
}

/** Returns whether a line names the columns of the rows below it, is one of them, or may be either. */
export function roleOf(line: Texts, rows: readonly Texts[]): "header" | "row" | "either" {
  const places = valuePlaces(rows);
  const named = places.filter((place) => isWord(line[place]));
  const own = [...line.keys()].filter((place) => isValue(line[place]));
  if (own.length < named.length) return "header";
  if (own.length === 0) {
    // A first column without a name is an index.
    if (places.some((place) => place > 0)) return "row";
    const recurs = (text: string, place: number): boolean =>
      /\p{L}{2}/u.test(text) && rows.some((row) => row[place] === text && row[0] !== line[0]);
    return line.some(recurs) ? "either" : "header";
  }
  // Dates above numbers, and years above other values, name periods.
  const isAbove = (place: number, test: (text?: string) => boolean): boolean => rows.some((row) => test(row[place]));
  const isDate = (text?: string): boolean => kindOf(text) === "date";
  if (own.every((place) => isDate(line[place]) && places.includes(place) && !isAbove(place, isDate))) return "header";
  const isOther = (text = ""): boolean => !isMissing(text) && !isYear(text);
  if (!own.every((place) => isYear(line[place]) && isAbove(place, isOther))) return "row";
  const steps = own.slice(1).map((place, at) => Math.abs(Number(line[place]) - Number(line[own[at] ?? 0])));
  return named.length > 0 || (steps.length > 0 && steps.every((step) => step === 1)) ? "header" : "either";
}

/** Returns whether there is an empty line between two lines. */
export function hasGap(above: Line<string> | undefined, line: Line<string> | undefined): boolean {
  if (above === undefined || line === undefined) return false;
  let below = above.number + 1;
  for (const text of above.fields) for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) below++;
  return line.number > below;
}

const textsOf = (sample: readonly Line<string>[], from: number, count: number): readonly Texts[] =>
  sample.slice(from, from + count).map(({ fields }) => fields);

/** Returns the place of the first line that is not a comment, a label, or a title that is alone in its line. */
function afterTitles(lines: readonly Texts[]): number {
  const plain = lines.filter((line) => !isComment(line) && !isLabeled(line));
  // A preamble may be longer than its table, so the width of the last lines counts too.
  const [last, times] = commonest(plain.slice(-5).map(filledIn));
  const usual = Math.max(commonest(plain.map(filledIn))[0], times > 2 ? last : 0);
  const isAlone = (line: Texts): boolean => filledIn(line) === 1 && usual > 1 && (usual > 2 || isFilled(line[0]));
  const start = lines.findIndex(
    (line) => !isComment(line) && !isAlone(line) && !(isLabeled(line) && extentOf(line) < usual),
  );
  return Math.max(0, start);
}

/**
 * Returns whether the lines from `start` up to `at` are the preamble of a table that begins there, or may be. They are if they hold
 * neither a header nor a row that fits its columns. If they hold just one of the two, an empty line below them leaves it open.
 */
function endsPreamble(sample: readonly Line<string>[], start: number, at: number): boolean | "maybe" {
  const [first = [], line = []] = [sample[start]?.fields, sample[at]?.fields];
  const isApart = hasGap(sample[at - 1], sample[at]) && !hasGap(sample[at], sample[at + 1]);
  const isMarked = isLabeled(first) || (first[0]?.startsWith("#") === true && first.length !== line.length);
  const mayBeHead = !isMarked && !first.some(isValue);
  if (filledIn(line) < 2 || isLabeled(line) || at + 1 === sample.length) return false;
  // Unless an empty line marks the place, a possible header gives way only to a fuller line of words.
  if (!isApart && ((mayBeHead && filledIn(first) >= filledIn(line)) || line.some(isValue))) return false;
  const rows = textsOf(sample, at + 1, nearMax);
  const width = commonest(rows.map(extentOf))[0];
  if (line.length < width) return false;
  const isHead = roleOf(line, rows) === "header";
  const above = textsOf(sample, start, at - start).filter((texts) => !isLabeled(texts));
  if (above.length === 0) return isHead || isApart;
  // A table is not the preamble of another, but a few lines with two values of various kinds are a list of facts.
  const isEven = above.length > 1 && above.every((texts) => extentOf(texts) === extentOf(first));
  const kinds = new Set(above.slice(1).map((texts) => kindOf(texts[1])));
  const isList =
    filledIn(first) <= 2 && above.length <= nearMax && (above.length < 3 || kinds.size > 1 || kinds.has(null));
  if (mayBeHead && isEven && !isList) return false;

  const places = valuePlaces(rows);
  const isNarrower = above.every((texts) => extentOf(texts) < width || filledIn(texts) === 1);
  const hasRow = above.slice(-nearMax).some((texts) => isLike(texts, rows, places));
  if (isApart && isNarrower) return isHead || (!hasRow && "maybe");
  if (!isHead) return false;
  const hasHead = mayBeHead && !isNarrower && places.every((place) => isWord(first[place]));
  if (places.length > 0) return hasHead === hasRow ? !hasRow : isApart && "maybe";
  // In a table of words, any line of its width fits, and a single narrower one may be a header that lacks a name.
  if (!isNarrower) return isApart && !mayBeHead && "maybe";
  return (above.length > 1 || !mayBeHead) && (first.length < line.length || "maybe");
}

/** Returns the place at which the table begins among the first lines that are not empty. Throws if two are possible. */
export function* tableStart(sample: readonly Line<string>[]): Work<number> {
  let start = afterTitles(textsOf(sample, 0, sample.length));
  const end = Math.min(sample.length, start + preambleLinesMax);
  let rival: Line | undefined;
  for (let at = start + 1; at < end; at++) {
    const ends = endsPreamble(sample, start, at);
    if (ends === true) [start, rival] = [at, undefined];
    if (ends === "maybe") rival ??= sample[at];
    yield;
  }
  if (rival !== undefined)
    throw new InvalidFileError(
      `The table may begin in line ${sample[start]?.number} or in line ${rival.number}. Set the option skip to the number of lines above it.`,
    );
  const [first = [], ...rows] = textsOf(sample, start, nearMax + 1);
  if (roleOf(first, rows) !== "row") return start;
  // Above a row, a line is a row too if it has a value of the table, or stands directly above and has no word in a column of values.
  const places = valuePlaces([first, ...rows]);
  for (; start > 0; start--) {
    const line = sample[start - 1]?.fields ?? [];
    const isApart = hasGap(sample[start - 1], sample[start]) && !places.some((place) => isValue(line[place]));
    if (isApart || isComment(line) || isLabeled(line) || places.some((place) => isWord(line[place]))) break;
  }
  return start;
}

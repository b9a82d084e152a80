/** Tells the lines of a table from the notes around it, and its header from its rows. */
import { isMissing } from "./column-types.ts";
import { dateIn } from "./dates.ts";
import type { Line, Work } from "./lines.ts";
import { plainScale, writtenNumber } from "./numbers.ts";

/** The texts of a line that is not empty. */
export type Texts = readonly string[];

/** Returns the most frequent number, and how often it occurs. Of equally frequent ones the largest wins. */
export function commonest(numbers: readonly number[]): readonly [number: number, times: number] {
  const times = new Map<number, number>();
  for (const number of numbers) times.set(number, (times.get(number) ?? 0) + 1);
  return [...times].sort(([a, aTimes], [b, bTimes]) => bTimes - aTimes || b - a)[0] ?? [0, 0];
}

/** Returns the kind of a value, or null for ordinary text. */
function kindOf(text = ""): "year" | "number" | "amount" | "code" | "date" | null {
  if (!/\d/.test(text)) return null;
  if (/^\s*(?:19|20)\d\d\s*$/.test(text)) return "year";
  if (plainScale(text) >= 0) return "number";
  const number = writtenNumber(text, ".") ?? writtenNumber(text, ",");
  if (number !== null) return number.unit === "" ? "number" : "amount";
  if (/^(?:\d+|(?:\d+\.){3}\d+|\d\d?:\d\d(?::\d\d)?|\+\d[\d ]{6,})$/.test(text.trim())) return "code";
  return /^\d{4}-\d\d-\d\d/.test(text) || (dateIn(text, "dmy") ?? dateIn(text, "mdy")) !== null ? "date" : null;
}

export const isValue = (text: string | undefined): boolean => kindOf(text) !== null;
const isFilled = (text: string): boolean => text.trim() !== "";
const isWord = (text = ""): boolean => !isMissing(text) && !isValue(text);
const filledIn = (texts: Texts): number => texts.filter(isFilled).length;
const extentOf = (texts: Texts): number => texts.findLastIndex(isFilled) + 1;
const isLabeled = ([first = "", second = ""]: Texts): boolean =>
  /^(?:#.|\/\/)|:\s*$/.test(first) && !second.endsWith(":");
const isComment = ([first = ""]: Texts): boolean => /^(?:# |##[^#])/.test(first);

/** The number of neighboring lines with which a possible header is compared. */
export const nearMax = 20;

/** Returns the places of the columns in which most of some rows have values. */
function valuePlaces(rows: readonly Texts[]): readonly number[] {
  const places = Array.from({ length: Math.min(50, Math.max(0, ...rows.map(({ length }) => length))) }, (_, at) => at);
  const share = (place: number): number =>
    rows.reduce((sum, row) => sum + (isValue(row[place]) ? 1 : isWord(row[place]) ? -1 : 0), 0);
  return places.filter((place) => share(place) > 0);
}

/** Returns whether a line names the columns of the rows below it. Its numbers and dates must differ from theirs. */
export function isHead(line: Texts, rows: readonly Texts[]): boolean {
  const places = [...line.keys()].filter((place) => isValue(line[place]));
  const unlike = places.filter((place) => {
    const kind = kindOf(line[place]);
    const below = rows.map((row) => row[place] ?? "").filter((text) => !isMissing(text));
    if (kind === "year") return below.length === 0 || below.some((text) => kindOf(text) !== "year");
    return kind !== "number" && below.length > 0 && below.every((text) => kindOf(text) !== kind);
  });
  const named = valuePlaces(rows).filter((place) => isWord(line[place])).length;
  if (places.length - unlike.length <= Math.max(0, named - 1) && places.length < line.length) return true;
  // A series of sizes or years, above numbers of another length or beside a name for a column of values.
  const steps = new Set(places.slice(1).map((place, at) => Number(line[place]) - Number(line[places[at] ?? 0])));
  const isSeries = steps.size === 1 && ([...steps][0] ?? 0) > 0;
  const isApart = places.every((place) => rows.every((row) => row[place]?.length !== line[place]?.length));
  if (rows.length === 0 || places.length < 2) return false;
  return (
    unlike.length === places.length ||
    (isSeries && (named > 0 || (isApart && places.length > 2 && places.length < line.length)))
  );
}

/** Returns the place of the first line that is not a title or a comment. */
function afterTitles(lines: readonly Texts[]): number {
  const plain = lines.filter((line) => !isComment(line) && !isLabeled(line) && !isTotal(line));
  // A preamble may be longer than its table, so the width of the last lines counts too.
  const [last, times] = commonest(plain.slice(-5).map(filledIn));
  const usual = Math.max(commonest(plain.map(filledIn))[0], times > 2 ? last : 0);
  const isTitle = (line: Texts): boolean => {
    const filled = filledIn(line);
    const isAlone = filled === 1 && usual > 1 && (usual > 2 || isFilled(line[0] ?? ""));
    return isComment(line) || isAlone || filled * 2 < usual || (isLabeled(line) && extentOf(line) < usual);
  };
  return Math.max(
    0,
    lines.findIndex((line) => !isTitle(line)),
  );
}

/** Returns the number of lines that a record takes. */
function heightOf({ fields }: Line<string>): number {
  let height = 1;
  for (const text of fields) for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) height++;
  return height;
}

/** Returns whether there is an empty line between two lines. */
export const hasGap = (above: Line<string> | undefined, line: Line<string> | undefined): boolean =>
  above !== undefined && line !== undefined && line.number > above.number + heightOf(above);

/** Returns whether the line at `at` is a header, and the lines from `start` up to it are a preamble. */
function endsPreamble(sample: readonly Line<string>[], start: number, at: number): boolean {
  const textsOf = (from: number, to: number): readonly Texts[] => sample.slice(from, to).map(({ fields }) => fields);
  const [first = [], previous = [], line = [], next] = [start, at - 1, at, at + 1].map(
    (place) => sample[place]?.fields,
  );
  if (next === undefined || line.some(isValue) || filledIn(line) < 2 || isLabeled(line)) return false;
  const extent = extentOf(line);
  const isWider = extent > Math.max(extentOf(first), extentOf(previous));
  const isOtherWidth = isWider || (line.length !== first.length && line.length !== previous.length);
  const isApart = hasGap(sample[at - 1], sample[at]) && !hasGap(sample[at], sample[at + 1]);
  const isMarked = isLabeled(previous) && (isLabeled(first) || first.length !== line.length || at - start === 1);
  if (!isApart && !isMarked && !isOtherWidth && !next.some(isValue)) return false;

  // The line must name every column of values below it, and no line above it may look like one of those rows.
  const rows = textsOf(at + 1, at + 1 + nearMax);
  const places = valuePlaces(rows);
  const isRow = (texts: Texts): boolean =>
    !isLabeled(texts) &&
    extentOf(texts) <= extent &&
    places.filter((place) => isValue(texts[place])).length * 2 > places.length;
  if (extent < commonest(rows.map(extentOf))[0] || !places.every((place) => isWord(line[place]))) return false;
  const recurs = (row: Texts): boolean =>
    row.some(isValue) && line.some((text, place) => isFilled(text) && text === row[place]);
  if (!isMarked && !isOtherWidth && (rows.some(recurs) || new Set(line.filter(isFilled)).size < extent - 1))
    return false;
  const isHeaded = !isLabeled(first) && !first.some(isValue);
  if (
    !(isApart && (isOtherWidth || (!isHeaded && at - start < nearMax))) &&
    textsOf(Math.max(start, at - nearMax), at).some(isRow)
  )
    return false;

  // A summary below a table is not the table.
  const isLonger = sample.length - at > at - start;
  const followsTable =
    isHeaded &&
    textsOf(start + 1, start + 3).every(
      (texts) => !isLabeled(texts) && extentOf(texts) === extentOf(first) && texts.some(isValue),
    );
  if (followsTable && !isLonger && (extent <= extentOf(first) || (extentOf(first) > 2 && at - start > nearMax)))
    return false;

  // Without values below, only the layout tells a header from a row.
  if (places.length === 0)
    return (
      (isMarked && isLabeled(first)) ||
      (isApart ? (isOtherWidth || !isHeaded) && (isLonger || isWider) : isWider && at - start > 1 && rows.length > 1)
    );
  const isAccount = /\d\d/.test(first.join()) && next.some((text) => kindOf(text) === "date");
  const isRepeated = places.some((place) => line[place] === previous[place]);
  return (
    isMarked ||
    isOtherWidth ||
    (isApart && isLonger) ||
    (places.length > 1 && !isRepeated && (isApart || !isHeaded || at - start > 1 || isAccount))
  );
}

/** Returns the place at which the table begins among the first lines that are not empty. */
export function* tableStart(sample: readonly Line<string>[]): Work<number> {
  let start = afterTitles(sample.map(({ fields }) => fields));
  for (let at = start + 1; at < sample.length; at++) {
    if (endsPreamble(sample, start, at)) start = at;
    yield;
  }
  return start;
}

/** Returns whether a line is a sum, or the end of a block of Markdown. */
const isTotal = ([first = "", ...others]: Texts): boolean =>
  /^(?:```|(?:grand |sub)?total:?|summe?:?|gesamt(?:summe|ergebnis)?:?)$/i.test(first.trim()) &&
  others.every((text) => !isFilled(text) || isValue(text));

/** Returns a test for the lines at the end of a table with these first rows. `isApart`: an empty line or a note is above the line. */
export function footerTest(rows: readonly Texts[]): (line: Texts, isApart: boolean) => boolean {
  const startsWithValue = valuePlaces(rows).includes(0);
  const [usual] = commonest(rows.map(filledIn));
  return (line, isApart) => {
    const [first, filled] = [line.find(isFilled) ?? "", filledIn(line)];
    if (
      isTotal(line) ||
      (filled === 1 && usual > 1 && (isComment(line) || (isApart && usual > 2 && /\S \S/.test(line[0] ?? ""))))
    )
      return true;
    if (!startsWithValue || !isWord(first) || isValue(line[0])) return false;
    const isSum = /\btota|^sum|^gesamt|balance|saldo|solde|kontostand/i.test(first);
    if (!isFilled(line[0] ?? "")) return isSum && filled < usual && rows.every((row) => isValue(row[0]));
    return (
      usual > 1 &&
      (isSum || isLabeled(line) || (filled < usual && (isApart || (filled === 1 && first.trim().includes(" ")))))
    );
  };
}

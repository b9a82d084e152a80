/** From the bytes of a file to its table. Whatever nobody has chosen is guessed. */

import type { Allowance, Page } from "../excel/mod.ts";
import { distinctNames } from "../writing/mod.ts";
import { ColumnTally, type ColumnType, type DecimalMark, guessMark, isMoney, KeyTally } from "./column-types.ts";
import { csvLines, guessSeparator, type Separator } from "./csv.ts";
import { type DateOrder, dateIn } from "./dates.ts";
import { guessEncoding, startOf, textPieces } from "./decoding.ts";
import { columnsMax, type FileBytes, FileFault, type Line, type Sheet, textIn, type Work } from "./lines.ts";
import { isNdjson, ndjsonSheet } from "./ndjson.ts";
import { sheetOf } from "./sheet.ts";

/** The bytes of a text file, or the sheets of an Excel file. */
export type Source = FileBytes | readonly Page[];

export const isWorkbook = (source: Source): source is readonly Page[] => Array.isArray(source);

/** Choices of the user. Those that are missing are guessed. */
export interface Choices {
  readonly page?: number;
  readonly encoding?: string | undefined;
  readonly separator?: Separator | undefined;
  readonly mark?: DecimalMark | undefined;
  readonly hasHead?: boolean | undefined;
  /** The number of physical lines, or rows of a sheet, before the header, or before the first row if there is none. */
  readonly skip?: number | undefined;
  /** For each column of the file, the name to store it under, or null to leave it out. */
  readonly columns?: readonly (string | null)[] | undefined;
  readonly dates?: DateOrder | "keep" | undefined;
  /** The types of the columns in their order. */
  readonly types?: readonly (ColumnType | undefined)[] | undefined;
}

/** A column of a file. */
export interface Column {
  readonly name: string;
  /** Its place among the fields of a line. */
  readonly place: number;
  readonly type: ColumnType;
  /** The order in which its dates are converted. Null: its texts stay. */
  readonly dates: DateOrder | null;
  /** Whether it is named `id` and has distinct integers. */
  readonly isKey: boolean;
}

/** The table of a file with all guesses about it. */
export interface Reading {
  readonly sheet: Sheet;
  readonly columns: readonly Column[];
  readonly rowCount: number;
  readonly firstRows: readonly Line[];
  readonly mark: DecimalMark;
  /** The choices that were used, guessed ones included. */
  readonly used: Choices;
  /** Guesses that somebody should check. */
  readonly remarks: readonly string[];
}

const unlimited: Allowance = { take: () => undefined, pause: async () => undefined };

/** Opens a file. Throws if it is neither text nor Excel. */
export async function sourceOf(bytes: FileBytes, allowance = unlimited): Promise<Source> {
  const start = String.fromCharCode(...bytes.subarray(0, 16));
  if (start.startsWith("\xd0\xcf\x11\xe0"))
    throw new FileFault("This Excel file is of the old kind, or has a password. Save it as .xlsx or CSV.");
  if (start.startsWith("PK\x03\x04")) {
    const { readExcel } = await import("../excel/mod.ts");
    return readExcel(bytes, allowance).catch((error: unknown) => {
      if (error instanceof FileFault) throw error;
      throw new FileFault("This file is damaged, or an archive that is no Excel file. Save it as .xlsx or CSV.");
    });
  }
  if (start === "SQLite format 3\0")
    throw new FileFault("This file is a SQLite database. Load it with .restore or /db/load.");
  const text = startOf(bytes, 2000);
  const controls = text.replace(/[\t\r\n -\uffff]/g, "").length;
  if (start.startsWith("%PDF") || controls > 2 + text.length / 50)
    throw new FileFault("This file is neither CSV, NDJSON nor Excel.");
  if (/^\s*(?:\[\s*[{["\d]|\{\s*\n\s*"|<[?!a-z])/i.test(text))
    throw new FileFault("This file looks like JSON or XML. Save it as CSV, or as NDJSON with one object on each line.");
  return bytes;
}

/** Bytes from which the separator is guessed. */
const sampleBytes = 100_000;
const firstRowsMax = 6;

function* openSheet(source: Source, choices: Choices, lengthMax: number): Work<readonly [Sheet, Choices]> {
  if (isWorkbook(source)) return [sheetOf(() => source[choices.page ?? 0]?.lines() ?? [], choices), { mark: "." }];
  const encoding = choices.encoding ?? (yield* guessEncoding(source));
  const start = startOf(source, sampleBytes, encoding);
  const pieces = (): Generator<string> => textPieces(source, encoding);
  if (isNdjson(start)) return [ndjsonSheet(pieces, lengthMax), { encoding, mark: "." }];
  const separator = choices.separator ?? guessSeparator(start);
  return [sheetOf(() => csvLines(pieces(), separator, lengthMax), choices), { encoding, separator }];
}

/** Returns a remark about a column that stays text though it looks like numbers, or that has dates. */
function columnRemark({ name, type, dates }: Column, tally: ColumnTally, mark: DecimalMark): string | null {
  const { outlier } = tally.numbers[mark];
  if (type === "TEXT" && outlier !== null) return `${name} is text because of “${outlier.slice(0, 40)}”.`;
  if (type === "TEXT" && tally.amount) {
    const advice = isMoney(tally.amount) && tally.suits(mark) ? " Choose the type real to compute with it." : "";
    return `${name} is text because of the unit in “${tally.amount}”.${advice}`;
  }
  if (type === "TEXT" && !tally.suits(mark) && tally.suits(mark === "." ? "," : "."))
    return `${name} is text because of the decimal mark in “${tally.marked?.slice(0, 40)}”.`;
  const { example, isAmbiguous } = tally.dates;
  if (example === null) return null;
  if (dates !== null) return `${name} has dates: ${example} becomes ${dateIn(example, dates)}.`;
  const advice = isAmbiguous
    ? "Choose whether the day or the month is first."
    : "SQLite sorts and computes only those like 2026-01-31.";
  return `${name} keeps dates like ${example}. ${advice}`;
}

/** Reads a whole file once to find its table. `lengthMax` limits the characters of a line. Throws a `FileFault`. */
export function* survey(source: Source, choices: Choices, lengthMax: number): Work<Reading> {
  const [sheet, used] = yield* openSheet(source, choices, lengthMax);
  const tallies: ColumnTally[] = [];
  const tallyAt = (place: number): ColumnTally => (tallies[place] ??= new ColumnTally());
  const firstRows: Line[] = [];
  const key = new KeyTally();
  let [rowCount, idPlace, shortLine] = [0, -1, 0];
  for (const row of sheet.rows()) {
    yield;
    if (row === null) continue;
    if (rowCount === 0) idPlace = (choices.columns ?? sheet.heads).findIndex((name) => name?.toLowerCase() === "id");
    if (rowCount++ < firstRowsMax) firstRows.push(row);
    for (const [place, field] of row.fields.entries()) {
      if (field !== "") tallyAt(place).add(field);
      if (typeof field === "object" && field.loss !== undefined)
        tallyAt(place).warnings.add(field.loss, row.number, field.text);
    }
    key.add(textIn(row.fields[idPlace]));
    if (shortLine === 0 && sheet.heads[row.fields.length]) shortLine = row.number;
  }
  const places = Array.from({ length: Math.max(sheet.heads.length, tallies.length) }, (_, place) => place).filter(
    (place) => sheet.heads[place] || tallies[place]?.isEmpty === false,
  );
  if (places.length === 0) throw new FileFault("This file is empty.");
  if (places.length >= columnsMax) throw new FileFault(`This file has more than ${columnsMax - 1} columns.`);
  if ((choices.types?.length ?? 0) > places.length)
    throw new FileFault(`This file has ${places.length} columns, but there are more types.`);
  if (choices.columns !== undefined && choices.columns.length !== places.length)
    throw new FileFault(`This file has ${places.length} columns, but columns has ${choices.columns.length} items.`);
  const chosen = used.mark ?? choices.mark;
  // Spreadsheets take semicolons in the countries with a decimal comma.
  const { mark, doubt } =
    chosen === undefined
      ? guessMark(places.map(tallyAt), used.separator === ";" ? "," : ".")
      : { mark: chosen, doubt: null };
  const names = choices.columns ?? distinctNames(places.map((place, at) => sheet.heads[place] || `column_${at + 1}`));
  const columns = places.flatMap((place, at): readonly Column[] => {
    const name = names[at];
    if (typeof name !== "string") return [];
    const { numbers, dates } = tallyAt(place);
    const isKey = place === idPlace && name.toLowerCase() === "id" && key.isKey;
    const type = choices.types?.[at] ?? numbers[mark].type;
    return [{ name, place, type, dates: dates.order(choices.dates), isKey }];
  });
  const remarks = [
    sheet.skipped.length > 0 && `Left out: ${sheet.skipped.join(" · ").slice(0, 200)}`,
    rowCount === 0 && "This file has only one line, which was read as the names of the columns.",
    shortLine > 0 && `Line ${shortLine} has fewer values than there are columns.`,
    doubt !== null && `${doubt} can be read in two ways. Check the decimal mark.`,
    choices.encoding === undefined &&
      used.encoding === "windows-1252" &&
      "This file is not in UTF-8. Check letters such as é and ü.",
    ...columns.flatMap((column) => columnRemark(column, tallyAt(column.place), mark) ?? []).slice(0, 5),
    ...columns.flatMap(({ name, place }) => tallyAt(place).warnings.about(name)),
  ].filter((remark) => remark !== false);
  return {
    sheet,
    columns,
    rowCount,
    firstRows,
    mark,
    used: { ...choices, ...used, mark, hasHead: sheet.hasHead },
    remarks,
  };
}

/** Does the same as `survey` without pauses and limits. */
export function readingOf(source: Source, choices: Choices = {}): Reading {
  const work = survey(source, choices, Number.POSITIVE_INFINITY);
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

/** From the bytes of a file to its table. Whatever nobody has chosen is inferred from the whole file. */

import { encodingOf, foreignFileError } from "../../base/mod.ts";
import { codeOf } from "../../sql/words/mod.ts";
import type { Allowance, Page } from "../excel/mod.ts";
import { distinctNames } from "../writing/mod.ts";
import { ColumnTally, KeyTally } from "./column-tally.ts";
import { type ColumnType, markOf, type Notation, type Storage, storageOf, twoWayNumbers } from "./column-types.ts";
import { csvLines, hint, type Separator } from "./csv.ts";
import { type DateOrder, settledOrder } from "./dates.ts";
import { expectText, startOf, textPieces, withoutLines } from "./decoding.ts";
import {
  columnsMax,
  type Field,
  type FileBytes,
  InvalidFileError,
  type Line,
  type Sheet,
  textIn,
  type Work,
} from "./lines.ts";
import { losslessSeparator, losslessSheet } from "./lossless.ts";
import { isJson, jsonSheet } from "./ndjson.ts";
import type { DecimalMark } from "./numbers.ts";
import { guessSeparator, sampleText } from "./separator.ts";
import { sheetOf } from "./sheet.ts";
import { expectNoJoinedRows } from "./stray-quotes.ts";
import type { Footer } from "./table-end.ts";
import { Occurrences } from "./warnings.ts";

/** The bytes of a text file, or the sheets of an Excel file. */
export type Source = FileBytes | readonly Page[];

export const isWorkbook = (source: Source): source is readonly Page[] => Array.isArray(source);

/** Choices of the user. Those that are missing are inferred. */
export interface Choices {
  readonly page?: number;
  readonly encoding?: string | undefined;
  readonly separator?: Separator | undefined;
  readonly mark?: DecimalMark | undefined;
  readonly hasHead?: boolean | undefined;
  /** Whether the file is a lossless export, whose values are stored as they are. */
  readonly isLossless?: boolean | undefined;
  /** The number of physical lines, or rows of a sheet, before the header, or before the first row if there is none. */
  readonly skip?: number | undefined;
  readonly footer?: Footer | undefined;
  /** For each column of the file, the name to store it under, or null to leave it out. */
  readonly columns?: readonly (string | null)[] | undefined;
  readonly dates?: DateOrder | "keep" | undefined;
  /** For a preview: accepts a value that looks like rows joined by a stray quote. */
  readonly allowsJoinedRows?: boolean;
  /** The types of the columns in their order. */
  readonly types?: readonly (ColumnType | undefined)[] | undefined;
}

/** A column of a file. */
export interface Column extends Storage {
  readonly name: string;
  /** Its place among the fields of a line. */
  readonly place: number;
  /** Whether it is named `id` and has distinct integers. */
  readonly isKey: boolean;
}

/** The table of a file with the types that it gets as a new table. */
export interface Reading {
  readonly sheet: Sheet;
  readonly columns: readonly Column[];
  readonly rowCount: number;
  readonly firstRows: readonly Line[];
  readonly mark: DecimalMark;
  /** The choices that were used, inferred ones included. */
  readonly used: Choices;
  /** What was left out or converted, and why a column stays text. */
  readonly remarks: readonly string[];
  /** Returns the columns and remarks for the names and declared types of a table that exists. Throws if a value doesn't fit. */
  readonly storedAs: (columns: readonly DeclaredColumn[]) => Pick<Reading, "columns" | "remarks">;
}

/** A column of a file, with its type in a table that exists. */
interface DeclaredColumn extends Pick<Column, "name" | "place" | "isKey"> {
  readonly declared?: string;
}

const unlimited: Allowance = { take: () => undefined, pause: async () => undefined };

const dumpStart = /^(?:; )*(?:(?:pragma|set) \w+ =|begin transaction ;|(?:create table|drop table|insert into) [^,;|])/;

/** Opens a file. Throws if it has a known format that holds no table. */
export async function sourceOf(bytes: FileBytes, allowance = unlimited): Promise<Source> {
  const start = String.fromCharCode(...bytes.subarray(0, 16));
  if (start.startsWith("\xd0\xcf\x11\xe0"))
    throw new InvalidFileError("This Excel file has the old .xls format or a password. Save it as .xlsx or CSV.");
  if (start.startsWith("PK\x03\x04")) {
    const { readExcel } = await import("../excel/mod.ts");
    return readExcel(bytes, allowance).catch((error: unknown) => {
      if (error instanceof InvalidFileError) throw error;
      throw new InvalidFileError(
        "This file is damaged, or is a zip archive but not an Excel workbook. Unpack it, or save it as .xlsx or CSV.",
      );
    });
  }
  if (start === "SQLite format 3\0")
    throw new InvalidFileError("This file is a SQLite database. Load it with .restore or /db/load.");
  const foreign = foreignFileError(bytes.subarray(0, 512));
  if (foreign !== null) throw new InvalidFileError(foreign);
  const text = startOf(bytes, 2000);
  if (dumpStart.test(codeOf(text))) throw new InvalidFileError("This file is SQL. Run it with .read or /db/load.");
  // A first field such as `<TICKER>` is a name.
  if (/^\s*(?:\[\s*[["\d]|\{\s*\n\s*"|<[?!]|<[a-z](?![^<>]*>"?[,;\t|])(?:[^>]*=|[\s\S]*(?:<\/|\/>)))/i.test(text))
    throw new InvalidFileError(
      "This file looks like JSON or XML. Save it as CSV, as NDJSON, or as a JSON array of objects.",
    );
  return bytes;
}

/** Bytes from which the format is guessed. */
const sampleBytes = 100_000;
const firstRowsMax = 6;
const tooManyColumns = `This file has more than ${columnsMax - 1} columns.`;
/** Finds quotes that a value doesn't need. A file with them may write NULL as `""`; in others, such as our exports, that is the empty text. */
const needlessQuotes = /(?:^|[,;\t|])"[^",;\t|\r\n]+"(?:[,;\t|]|$)/m;

/** Opens the table of a file. */
function* openSheet(source: Source, choices: Choices, lengthMax: number): Work<readonly [Sheet, Choices]> {
  if (isWorkbook(source)) return [yield* sheetOf(() => source[choices.page ?? 0]?.lines() ?? [], choices), {}];
  const bytes = source;
  const encoding = choices.encoding ?? encodingOf(bytes.subarray(0, 3));
  if (!choices.isLossless) expectText(bytes, encoding);
  const start = startOf(bytes, sampleBytes, encoding);
  const pieces = (): Generator<string> => withoutLines(textPieces(bytes, encoding), choices.skip ?? 0);
  const sample = (yield* sampleText(pieces())) || start;
  const jsonStart = choices.skip ? sample : start;
  if (isJson(jsonStart)) return [jsonSheet(pieces, jsonStart, lengthMax, choices.isLossless), { encoding }];
  if (choices.isLossless) {
    const separator = choices.separator ?? losslessSeparator(sample);
    const lines = (): Iterable<Line> =>
      csvLines(pieces(), separator, lengthMax, { ofQuoted: (text) => ({ type: "TEXT", text }) });
    return [yield* losslessSheet(lines, choices.hasHead ?? true, choices.skip ?? 0), { encoding, separator }];
  }
  const separator = choices.separator ?? hint.exec(start)?.[1] ?? (yield* guessSeparator(sample));
  const keepsEmpty = !needlessQuotes.test(sample);
  const ofQuoted = (text: string): Field => (text === "" && keepsEmpty ? { type: "TEXT", text, raw: "" } : text);
  function onLineBreak(record: Line, widthBefore: number): void {
    if (choices.allowsJoinedRows !== true) expectNoJoinedRows(record, widthBefore, separator, choices.types);
  }
  const lines = (trims: boolean): Iterable<Line> =>
    csvLines(pieces(), separator, lengthMax, { ofQuoted, trims, onLineBreak });
  return [yield* sheetOf(lines, choices), { encoding, separator }];
}

/** Reads a whole file to find its table, and yields its rows. `lengthMax` limits a line's characters. Throws an `InvalidFileError`. */
export function* survey(source: Source, choices: Choices, lengthMax: number): Work<Reading, Line | null> {
  const [sheet, used] = yield* openSheet(source, choices, lengthMax);
  const { separator } = used;
  const tallies: ColumnTally[] = [];
  let tallyCount = 0;
  function newTally(place: number): ColumnTally {
    // Refusing early bounds the memory. Only the first `columnsMax` tallies can belong to blank columns.
    if (++tallyCount > 2 * columnsMax) throw new InvalidFileError(tooManyColumns);
    return new ColumnTally(Math.max(place + 1, sheet.heads.length), separator ?? ",");
  }
  const tallyAt = (place: number): ColumnTally => (tallies[place] ??= newTally(place));
  const firstRows: Line[] = [];
  const key = new KeyTally();
  const short = new Occurrences();
  let [rowCount, idPlace, width] = [0, -1, 0];
  function addRow(row: Line): Line {
    const { number, fields } = row;
    if (rowCount === 0) idPlace = (choices.columns ?? sheet.heads).findIndex((name) => name?.toLowerCase() === "id");
    if (rowCount++ < firstRowsMax) firstRows.push(row);
    for (let place = 0; place < fields.length; place++) {
      const field = fields[place] ?? "";
      if (field !== "" && (place < columnsMax || textIn(field).trim() !== "")) tallyAt(place).add(field, number);
    }
    if (fields.length > width) width = fields.length;
    if (idPlace >= 0) key.add(textIn(fields[idPlace]));
    if (fields.length < sheet.heads.length && sheet.heads[fields.length]) short.add(number, "");
    return row;
  }
  for (const row of sheet.rows()) yield row && addRow(row);
  const isUsed = (place: number): boolean => Boolean(sheet.heads[place]) || tallies[place]?.isEmpty === false;
  const places = Array.from({ length: Math.max(sheet.heads.length, width) }, (_, place) => place).filter(isUsed);
  if (places.length === 0) throw new InvalidFileError("This file is empty.");
  if (places.length >= columnsMax) throw new InvalidFileError(tooManyColumns);
  if ((choices.types?.length ?? 0) > places.length)
    throw new InvalidFileError(`This file has ${places.length} columns, but there are more types.`);
  if (choices.columns !== undefined && choices.columns.length !== places.length)
    throw new InvalidFileError(
      `This file has ${places.length} columns, but the parameter columns has ${choices.columns.length} items. Give a name or null for each column.`,
    );
  const surveyed = places.map(tallyAt);
  const notation: Notation = {
    separator,
    ...(choices.mark === undefined ? markOf(surveyed, separator) : { mark: choices.mark, doubtfulMarks: [] }),
    chosenDates: choices.dates,
    provenDates: settledOrder(surveyed.map(({ dates }) => dates)),
  };
  function storedAs(targets: readonly DeclaredColumn[]): Pick<Reading, "columns" | "remarks"> {
    const columns: Column[] = [];
    const remarks = [
      ...sheet.remarks(),
      ...short.warning("Some lines have fewer values than there are columns.", "line"),
    ];
    if (rowCount === 0) remarks.push("This file has only one line, which was read as the names of the columns.");
    for (const { name, place, isKey, declared } of targets) {
      const tally = tallyAt(place);
      const [storage, own] = choices.isLossless
        ? [{ type: tally.statedType ?? "BLOB", dates: null }, []]
        : storageOf(tally, { name, declared, chosen: choices.types?.[places.indexOf(place)] }, notation);
      columns.push({ name, place, isKey, ...storage });
      remarks.push(...own);
    }
    return { columns, remarks };
  }
  const names = choices.columns ?? distinctNames(places.map((place, at) => sheet.heads[place] || `column_${at + 1}`));
  const named = places.flatMap((place, at) => {
    const name = names[at];
    return typeof name === "string"
      ? { name, place, isKey: place === idPlace && name.toLowerCase() === "id" && key.isKey }
      : [];
  });
  const { mark } = notation;
  const isMarkOpen = surveyed.some((tally) => twoWayNumbers(tally, notation) !== undefined);
  return {
    sheet,
    ...storedAs(named),
    rowCount,
    firstRows,
    mark,
    used: { ...choices, ...used, mark: isMarkOpen ? undefined : mark, hasHead: sheet.hasHead },
    storedAs,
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

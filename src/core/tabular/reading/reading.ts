/** From the bytes of a file to its table. Whatever nobody has chosen is guessed. */

import { encodingOf, foreignFileError } from "../../base/mod.ts";
import type { Allowance, Page } from "../excel/mod.ts";
import { distinctNames } from "../writing/mod.ts";
import { ColumnTally, type ColumnType, guessMark, KeyTally, type Storage } from "./column-types.ts";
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
import { Occurrences } from "./warnings.ts";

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
  /** Whether the file is a lossless export, whose values are stored as they are. */
  readonly isLossless?: boolean | undefined;
  /** The number of physical lines, or rows of a sheet, before the header, or before the first row if there is none. */
  readonly skip?: number | undefined;
  /** Keeps last lines that look like totals or notes. */
  readonly footer?: "keep" | undefined;
  /** For each column of the file, the name to store it under, or null to leave it out. */
  readonly columns?: readonly (string | null)[] | undefined;
  readonly dates?: DateOrder | "keep" | undefined;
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
  /** Whether any of its texts is a BLOB as exports write it. */
  readonly hasBlobs?: boolean;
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
  /** Returns the remarks if the columns get the names and types of a table that exists. */
  readonly remarksFor: (columns: readonly Column[]) => readonly string[];
}

const unlimited: Allowance = { take: () => undefined, pause: async () => undefined };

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

/** Opens the table of a file. `onPiece` sees the text before its rows are yielded. */
function* openSheet(
  source: Source,
  choices: Choices,
  lengthMax: number,
  onPiece: (piece: string) => void,
): Work<readonly [Sheet, Choices]> {
  if (isWorkbook(source)) return [yield* sheetOf(() => source[choices.page ?? 0]?.lines() ?? [], choices), {}];
  const bytes = source;
  const encoding = choices.encoding ?? encodingOf(bytes.subarray(0, 3));
  if (!choices.isLossless) expectText(bytes, encoding);
  const start = startOf(bytes, sampleBytes, encoding);
  function* pieces(): Generator<string> {
    for (const piece of withoutLines(textPieces(bytes, encoding), choices.skip ?? 0)) {
      onPiece(piece);
      yield piece;
    }
  }
  const sample = (yield* sampleText(pieces())) || start;
  const jsonStart = choices.skip ? sample : start;
  if (isJson(jsonStart)) return [jsonSheet(pieces, jsonStart, lengthMax, choices.isLossless), { encoding }];
  if (choices.isLossless) {
    const separator = choices.separator ?? losslessSeparator(sample);
    const lines = (): Iterable<Line> => csvLines(pieces(), separator, lengthMax, (text) => ({ type: "TEXT", text }));
    return [yield* losslessSheet(lines, choices.hasHead ?? true, choices.skip ?? 0), { encoding, separator }];
  }
  const separator = choices.separator ?? hint.exec(start)?.[1] ?? (yield* guessSeparator(sample));
  const keepsEmpty = !needlessQuotes.test(sample);
  const ofQuoted = (text: string): Field => (text === "" && keepsEmpty ? { type: "TEXT", text, raw: "" } : text);
  return [yield* sheetOf(() => csvLines(pieces(), separator, lengthMax, ofQuoted), choices), { encoding, separator }];
}

/** Returns whether a quoted value has the separators and line ends of whole rows, as it does between two stray quotes. */
function swallowsRows(text: string, place: number, width: number, separator: Separator): boolean {
  const separatorCode = separator.charCodeAt(0);
  let count = 1;
  let isFirstLine = true;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === separatorCode) count++;
    if (code !== 0x0a && code !== 0x0d) continue;
    if (isFirstLine ? count !== width - place : count !== width && count !== 1) return false;
    count = 1;
    isFirstLine = false;
  }
  return !isFirstLine && width > 1 && count > place;
}

/** Reads a whole file to find its table, and yields its rows. `lengthMax` limits a line's characters. Throws an `InvalidFileError`. */
export function* survey(source: Source, choices: Choices, lengthMax: number): Work<Reading, Line | null> {
  /** Whether the text so far has characters for which every row must be inspected. */
  let isSuspect = false;
  const [sheet, used] = yield* openSheet(source, choices, lengthMax, (piece) => {
    isSuspect ||= piece.includes('\\"') || piece.endsWith("\\");
  });
  const tallies: ColumnTally[] = [];
  let tallyCount = 0;
  function newTally(place: number): ColumnTally {
    // Refusing early bounds the memory. Only the first `columnsMax` tallies can belong to blank columns.
    if (++tallyCount > 2 * columnsMax) throw new InvalidFileError(tooManyColumns);
    return new ColumnTally(Math.max(place + 1, sheet.heads.length), used.separator ?? ",");
  }
  const tallyAt = (place: number): ColumnTally => (tallies[place] ??= newTally(place));
  const firstRows: Line[] = [];
  const key = new KeyTally();
  const short = new Occurrences();
  /** Warns about quotes with backslashes, and about rows that a stray quote has joined. */
  function inspect({ number, fields }: Line): void {
    for (const [place, text] of fields.map(textIn).entries()) {
      if (used.separator !== undefined && !choices.isLossless && /^ *".*\\"/s.test(text))
        tallyAt(place).losses.add(
          "has quotes that are escaped with a backslash, as in “{}”. CSV doubles them, so the outer quotes and the backslashes were kept.",
          number,
          text,
        );
      if (
        used.separator !== undefined &&
        /[\r\n]/.test(text) &&
        swallowsRows(text, place, Math.max(fields.length, sheet.heads.length), used.separator)
      )
        tallyAt(place).losses.add(
          "has a value with separators and line ends. A stray quote may have joined rows.",
          number,
          text,
        );
    }
  }
  let [rowCount, idPlace, width] = [0, -1, 0];
  let previous: Line | null = null;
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
    // A row spans several lines only if a gap in the line numbers follows it.
    if (previous !== null && (isSuspect || number > previous.number + 1)) inspect(previous);
    previous = row;
    return row;
  }
  for (const row of sheet.rows()) yield row && addRow(row);
  if (previous !== null) inspect(previous);
  const isUsed = (place: number): boolean => Boolean(sheet.heads[place]) || tallies[place]?.isEmpty === false;
  const allPlaces = Array.from({ length: Math.max(sheet.heads.length, width) }, (_, place) => place);
  const [places, unused] = [allPlaces.filter(isUsed), allPlaces.filter((place) => !isUsed(place))];
  if (places.length === 0) throw new InvalidFileError("This file is empty.");
  if (places.length >= columnsMax) throw new InvalidFileError(tooManyColumns);
  if ((choices.types?.length ?? 0) > places.length)
    throw new InvalidFileError(`This file has ${places.length} columns, but there are more types.`);
  if (choices.columns !== undefined && choices.columns.length !== places.length)
    throw new InvalidFileError(
      `This file has ${places.length} columns, but the parameter columns has ${choices.columns.length} items. Give a name or null for each column.`,
    );
  const surveyed = places.map(tallyAt);
  // Spreadsheets take semicolons in the countries with a decimal comma.
  const guess =
    choices.mark === undefined
      ? guessMark(surveyed, used.separator === ";" ? "," : ".")
      : { mark: choices.mark, isDoubtful: false };
  const { mark } = guess;
  const settled = settledOrder(surveyed.map(({ dates }) => dates));
  const names = choices.columns ?? distinctNames(places.map((place, at) => sheet.heads[place] || `column_${at + 1}`));
  const columns = places.flatMap((place, at): readonly Column[] => {
    const name = names[at];
    if (typeof name !== "string") return [];
    const { numbers, dates, textCells, blobs, isBlobs, guarded, statedType } = tallyAt(place);
    const isKey = place === idPlace && name.toLowerCase() === "id" && key.isKey;
    if (choices.isLossless) return [{ name, place, type: statedType ?? "BLOB", dates: null, isKey }];
    const type = choices.types?.[at] ?? (textCells.count > 0 ? "TEXT" : isBlobs ? "BLOB" : numbers[mark].type);
    const guardedFor = guarded.count > 0 && choices.types?.[at] === undefined ? used.separator : undefined;
    const order = textCells.count > 0 && choices.dates === undefined ? null : dates.order(choices.dates, settled);
    return [{ name, place, type, dates: order, isKey, guardedFor, hasBlobs: blobs.count > 0 }];
  });
  const remarksFor = (stored: readonly Column[], isDeclared = true): readonly string[] =>
    [
      isWorkbook(source) &&
        source.some((page) => page.hasWrongChecksum) &&
        "This file has a wrong checksum, so it may be damaged. Compare the values with the original.",
      isWorkbook(source) &&
        source.some((page) => page.lacksParts) &&
        "This file is damaged: a sheet or the formats of cells are missing. Compare the values with the original.",
      ...sheet.remarks(),
      unused.length > 0 &&
        `Columns without a name and without values were left out. (${unused.length === 1 ? "1 column, at" : `${unused.length} columns, the first at`} position ${(unused[0] ?? 0) + 1})`,
      rowCount === 0 && "This file has only one line, which was read as the names of the columns.",
      ...short.warning("Some lines have fewer values than there are columns.", "line"),
      ...stored
        .filter(({ type, place }) => !choices.isLossless || type !== (tallyAt(place).statedType ?? type))
        .flatMap((column) => {
          const type = isDeclared ? column.type : choices.types?.[places.indexOf(column.place)];
          return tallyAt(column.place)
            .remarks(column, guess, { type, dates: choices.dates })
            .map((remark) => `${column.name} ${remark}`);
        }),
    ].filter((remark) => remark !== false);
  return {
    sheet,
    columns,
    rowCount,
    firstRows,
    mark,
    used: { ...choices, ...used, mark, hasHead: sheet.hasHead },
    remarks: remarksFor(columns, false),
    remarksFor,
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

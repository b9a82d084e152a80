/**
 * Tells the last rows of a table from a total or notes below it. Only a total is left out unasked, and only if its name and its numbers
 * both prove it, because a company may be named Total, and 3 may follow 1 and 2. Lines that may be either refuse the file.
 */
import { type Field, InvalidFileError, type Line, textIn } from "./lines.ts";
import { type DecimalMark, numberIn } from "./numbers.ts";
import { filledIn, hasGap, isValue, isWord, kindOf, type Texts } from "./table-start.ts";

/** Whether the last lines that may be a total or notes are rows. */
export type Footer = "keep" | "drop";

const totalName =
  /^\s*(?:grand |sub)?(?:totals?|totale|totaal|sum|summe|suma|somme|(?:ins)?gesamt(?:summe|ergebnis|betrag)?|итого|合计|合計)(?![\p{L}\d])/iu;

function numberOf(field: Field | undefined, mark: DecimalMark): number {
  const isTyped = typeof field === "object" && field.type !== "TEXT";
  return isTyped ? Number.parseFloat(field.text) : Number(numberIn(textIn(field).replace("%", ""), mark) ?? Number.NaN);
}

/** Returns whether all, some or none of the numbers in a line are the sums of the rows above it. A coincidence counts as `some`. */
function* sumsIn(total: Line, rows: Iterable<Line | null>): Generator<null, "all" | "some" | "none"> {
  const readings = ([".", ","] as const).map((mark) =>
    total.fields
      .map((field, place) => ({ place, mark, stated: numberOf(field, mark), sum: 0, size: 0 }))
      .filter(({ place }) => kindOf(textIn(total.fields[place])) === "number"),
  );
  const columns = readings.flat().filter(({ stated }) => !Number.isNaN(stated));
  let rowCount = 0;
  for (const row of columns.length > 0 ? rows : []) {
    yield null;
    if (row === null) continue;
    if (row.number >= total.number) break;
    rowCount++;
    for (const column of columns) {
      const value = numberOf(row.fields[column.place], column.mark) || 0;
      column.sum += value;
      column.size += Math.abs(value);
    }
  }
  const sums = new Set(columns.filter(({ stated, sum, size }) => Math.abs(stated - sum) <= size * 1e-12));
  // One row, a column of zeros, and a column that counts 1, 2, 3 prove nothing.
  const isProven = readings.some(
    (own) =>
      rowCount > 1 && own.every((column) => sums.has(column)) && own.some(({ size }) => size !== 0 && size !== 3),
  );
  return isProven ? "all" : sums.size > 0 ? "some" : "none";
}

/** Returns the place among the last lines from which all may be notes: words in a column of dates, or remarks below an empty line. */
function notesStart(last: readonly Line<string>[], firstRow: Texts): number {
  const isNote = ({ fields }: Line<string>, isApart: boolean): boolean => {
    const [first = ""] = fields;
    if (!isWord(first) || firstRow.length < 2) return false;
    if (kindOf(firstRow[0]) === "date" && (isApart || filledIn(fields) < filledIn(firstRow))) return true;
    return isApart && filledIn(fields) === 1 && (fields.length < firstRow.length || first.includes(":"));
  };
  const startsNotes = (at: number): boolean =>
    last.slice(at).every((line, more) => isNote(line, more > 0 || hasGap(last[at - 1], line)));
  const from = last.findIndex((_, at) => at > 0 && startsNotes(at));
  return from < 0 ? last.length : from;
}

/** The end of a table. */
export interface TableEnd {
  /** The number of the first line below the table. */
  readonly below: number;
  readonly remarks: readonly string[];
}

/** Finds the end among the `last` lines of a table. `rows` reads all its rows again, which only a possible total needs. */
export function* tableEnd(
  last: readonly Line[],
  firstRow: Texts,
  rows: () => Iterable<Line | null>,
  footer: "drop" | undefined,
): Generator<null, TableEnd> {
  const texts = last.map(({ number, fields }) => ({ number, fields: fields.map(textIn) }));
  const nameOf = (line: Line<string> | undefined): string => line?.fields.find((text) => text.trim() !== "") ?? "";
  const notes = notesStart(texts, firstRow);
  // A total is either the first of the notes, or the row above them.
  const at = totalName.test(nameOf(texts[notes])) ? notes : notes - 1;
  const line = last[at];
  const candidate = texts[at];
  const isNamed = totalName.test(nameOf(candidate));
  const isBare =
    candidate?.fields[0] === "" && firstRow[0] !== "" && isValue(nameOf(candidate)) && !candidate.fields.some(isWord);
  const sums = line !== undefined && at > 0 && (isNamed || isBare) ? yield* sumsIn(line, rows()) : "none";
  const isTotal = isNamed && sums === "all";
  const doubtful = isTotal ? texts[at + 1] : sums === "none" ? texts[notes] : candidate;
  if (doubtful !== undefined && footer === undefined)
    throw new InvalidFileError(
      `Line ${doubtful.number} (“${nameOf(doubtful).slice(0, 40)}”) may be a row, or a total or a note below the table. Set the option footer to keep or drop.`,
    );
  const below = isTotal ? candidate : footer === "drop" ? (doubtful ?? candidate) : undefined;
  if (below !== undefined) return { below: below.number, remarks: [] };
  const remark = `Line ${line?.number} is a row, because its numbers are not the sums of their columns. To leave it out, set the option footer to drop.`;
  return { below: Number.POSITIVE_INFINITY, remarks: isNamed && at > 0 ? [remark] : [] };
}

/** Finds rows that two stray quotes have turned into one value. That is valid CSV, so only the look of the value gives it away. */
import type { ColumnType } from "./column-types.ts";
import type { Separator } from "./csv.ts";
import { InvalidFileError, type Line, textIn } from "./lines.ts";
import { filledIn, isValue, isWord, type Texts } from "./table-start.ts";

/** The number of a value's lines that are examined. */
const linesMax = 100;

/** Returns whether the field at `place` would be whole rows of `width` fields, like the record around it, if its quotes meant nothing. */
function joinsRows(record: Texts, place: number, width: number, separator: Separator): boolean {
  const text = record[place] ?? "";
  const firstEnd = text.search(/[\r\n]/);
  if (firstEnd < 0 || width < 2 || text.slice(0, firstEnd).split(separator, width + 1).length !== width - place)
    return false;
  const lines = text.split(/[\r\n]+/, linesMax + 1);
  const rows = lines.slice(0, linesMax).map((line) => line.split(separator, width + 1));
  rows[0]?.unshift(...record.slice(0, place));
  if (lines.length <= linesMax) rows.at(-1)?.push(...record.slice(place + 1));
  // In a sentence or an address, a space follows the comma.
  const fits = (own: string, at: number): boolean =>
    own === record[at] || !(own.startsWith(" ") || (at !== place && isValue(record[at]) && isWord(own)));
  return rows.every((row) => row.length === width && filledIn(row) > 0 && row.every(fits));
}

/** Throws if a value of a record is whole rows, unless the user has chosen text as its type. */
export function expectNoJoinedRows(
  { number, fields }: Line,
  widthBefore: number,
  separator: Separator,
  types?: readonly (ColumnType | undefined)[],
): void {
  const record = fields.map(textIn);
  const width = Math.max(record.length, widthBefore);
  if (record.some((_, place) => types?.[place] !== "TEXT" && joinsRows(record, place, width, separator)))
    throw new InvalidFileError(
      `Line ${number} has a stray quote, which joins the following rows into one value. Remove it. If that is one value, choose text for its column in the option types.`,
    );
}

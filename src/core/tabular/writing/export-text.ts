/** Results as text for other programs. */
import { type CsvFormat, csvLineEnd, numberField, plainField, textField } from "../../base/text/mod.ts";
import { isBlob, isNumber, type Row, textOf, type Value } from "./values.ts";

function field(value: Value, format: CsvFormat): string {
  if (value === null || isBlob(value)) return plainField(textOf(value), format);
  return isNumber(value) ? numberField(textOf(value), format) : textField(textOf(value), format);
}

const line = (row: Row, format: CsvFormat): string =>
  row.map((value) => field(value, format)).join(format.separator ?? ",");

/** Returns a line of a CSV file, with its end. */
export const csvLine = (row: Row, format: CsvFormat = {}): string => line(row, format) + csvLineEnd;

/** Returns the parts of a CSV file. Excel needs its first character to read UTF-8. */
export const csvParts = (columns: readonly string[], rows: readonly Row[], format: CsvFormat = {}): string[] => [
  "\ufeff",
  ...[columns, ...rows].map((row) => csvLine(row, format)),
];

/** Returns cells for the clipboard. A single value stays as it is. */
export const tabbed = (rows: readonly Row[]): string =>
  rows.length === 1 && rows[0]?.length === 1
    ? textOf(rows[0][0] ?? null)
    : rows.map((row) => line(row, { separator: "\t" })).join("\n");

function json(value: Value, isLossless: boolean): string {
  if (isNumber(value)) return textOf(value).replace("Infinity", "9e999");
  return JSON.stringify(isBlob(value) && !isLossless ? value.blob : value);
}

/** Returns names without doubles, whatever their case: a second `id` becomes `id_2`. */
export function distinctNames(names: readonly string[]): readonly string[] {
  // Each name maps to the next suffix to try, so that many equal names take linear time.
  const taken = new Map<string, number>();
  return names.map((name) => {
    let [free, number] = [name, taken.get(name.toLowerCase()) ?? 2];
    while (taken.has(free.toLowerCase())) free = `${name}_${number++}`;
    taken.set(free.toLowerCase(), 2).set(name.toLowerCase(), number);
    return free;
  });
}

/** Returns a function that writes a row as a JSON object. Integers keep all digits. A BLOB is base64, or `{"blob":…}` if `isLossless`. */
export function jsonObjects(columns: readonly string[], space = "", isLossless = false): (row: Row) => string {
  const names = distinctNames(columns).map((name) => JSON.stringify(name));
  return (row) => `{${row.map((value, at) => `${names[at]}:${space}${json(value, isLossless)}`).join(`,${space}`)}}`;
}

/** Returns the parts of a JSON array with an object for each row. */
export function jsonParts(columns: readonly string[], rows: readonly Row[]): string[] {
  const objectOf = jsonObjects(columns, " ");
  return ["[", ...rows.map((row, at) => `${at === 0 ? "" : ","}\n  ${objectOf(row)}`), "\n]\n"];
}

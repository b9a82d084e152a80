/** Results as text for other programs. */
import { literal } from "./quoting.ts";
import { isBlob, isNumber, type Row, textOf, type Value } from "./values.ts";

/** The format of a CSV file. A `lossless` one quotes every text and has no guards, so that an import needs no guess. */
interface CsvFormat {
  readonly separator?: string | undefined;
  readonly mark?: "." | "," | undefined;
  readonly isLossless?: boolean;
}

/**
 * Text that a spreadsheet would run as a formula: at the start of a field, or after a character that it may take for the
 * separator, in which case it ignores the field's quotes. Apostrophes in front count too, so that `unguarded` is exact.
 */
const leadingFormula = /^'*(?:[\s"]*[=+\-@]|[\t\r])/;
const innerFormula = /([,;\t\r\n])('*)(?=[ "]*[=+\-@])/g;

const isBreak = (character: string, separator: string): boolean =>
  separator !== "\t" && (character !== "," || separator !== ",");

/** Returns a text with an apostrophe in front of whatever a spreadsheet would run as a formula. */
function guarded(text: string, separator: string): string {
  const inner = text.replace(innerFormula, (all, character) => (isBreak(character, separator) ? `${all}'` : all));
  return leadingFormula.test(inner) ? `'${inner}` : inner;
}

/** Returns the text that an export has guarded against spreadsheets. */
export function unguarded(text: string, separator: string): string {
  const inner = text.startsWith("'") && leadingFormula.test(text) ? text.slice(1) : text;
  return inner.replace(innerFormula, (all, character, guards) =>
    isBreak(character, separator) ? character + guards.slice(1) : all,
  );
}

/** Quotes a CSV field as RFC 4180 specifies. */
export const quotedField = (text: string): string => `"${text.replaceAll('"', '""')}"`;

function field(value: Value, { separator = ",", mark = ".", isLossless = false }: CsvFormat): string {
  const plain = isNumber(value) ? (isLossless ? literal(value) : textOf(value)).replace(".", mark) : textOf(value);
  const text = isLossless || isNumber(value) ? plain : guarded(plain, separator);
  // Quotes tell the empty text from NULL.
  const isQuoted = (isLossless && typeof value === "string") || value === "" || /["\r\n;\t]/.test(text);
  return isQuoted || text.includes(separator) ? quotedField(text) : text;
}

const line = (row: Row, format: CsvFormat): string =>
  row.map((value) => field(value, format)).join(format.separator ?? ",");

/** Returns a line of a CSV file, with its end. */
export const csvLine = (row: Row, format: CsvFormat = {}): string => `${line(row, format)}\r\n`;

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

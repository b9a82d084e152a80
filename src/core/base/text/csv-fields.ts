/**
 * The rules for one field of a CSV file. The console, the shell and the export apply them to values from JSON, and a reader applies them
 * to values in SQLite's memory.
 */

/** The format of a CSV file. A `lossless` one quotes every text and has no guards, so that an import needs no guess. */
export interface CsvFormat {
  readonly separator?: string | undefined;
  readonly mark?: "." | "," | undefined;
  readonly isLossless?: boolean;
}

export const csvLineEnd = "\r\n";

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

/** Returns a text that needs no guard, in quotes if it needs those. */
export const plainField = (text: string, { separator = "," }: CsvFormat): string =>
  /["\r\n;\t]/.test(text) || text.includes(separator) ? quotedField(text) : text;

export function textField(text: string, format: CsvFormat): string {
  const { separator = ",", isLossless = false } = format;
  // Quotes tell the empty text from NULL.
  return isLossless || text === "" ? quotedField(text) : plainField(guarded(text, separator), format);
}

/** `digits` is an integer, or the result of `realText`. */
export function numberField(digits: string, format: CsvFormat): string {
  const { mark = ".", isLossless = false } = format;
  return plainField((isLossless ? digits.replace("Infinity", "9e999") : digits).replace(".", mark), format);
}

/** Returns a REAL so that it does not read as an INTEGER. */
export const realText = (value: number | "Infinity" | "-Infinity"): string => String(value).replace(/^-?\d+$/, "$&.0");

/** The kinds of bytes that the rules for a text react to, as bits. */
export const CsvByte = { special: 1, formula: 2, beyondAscii: 4 } as const;

/**
 * The kind of each byte of UTF-8. With a comma or a semicolon as the separator, a text that has no `special` byte needs no escapes. It needs
 * a guard only if it also has a `formula` byte, and doesn't begin with a letter or a digit.
 */
export const csvByteKinds: Uint8Array = /* @__PURE__ */ Uint8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  if ('",;\t\r\n'.includes(character)) return CsvByte.special;
  if ("=+-@".includes(character)) return CsvByte.formula;
  return byte < 0x80 ? 0 : CsvByte.beyondAscii;
});

/** base/text: tells the encoding of a file, and whether it is text at all. It also writes the fields of CSV files. */

export {
  CsvByte,
  type CsvFormat,
  csvByteKinds,
  csvLineEnd,
  numberField,
  plainField,
  quotedField,
  realText,
  textField,
  unguarded,
} from "./csv-fields.ts";

/** Returns the encoding of a file: UTF-8, unless its byte order mark says UTF-16. */
export function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

/**
 * Returns whether the start of a file has too many control characters for text. They are an eighth of encrypted or compressed data, and
 * up to half of UTF-16 that is read as UTF-8.
 */
export const isBinary = (start: string): boolean =>
  start.replace(/[\t\r\n -\uffff]/g, "").length > 2 + start.length / 50;

/**
 * Reads CSV as spreadsheets and people write it. Papa Parse doesn't tell whether a field was quoted, which distinguishes `""` from NULL,
 * and csv-parse is 20 times slower and needs Node's streams.
 */
import { type Field, InvalidFileError, type Line } from "./lines.ts";

export const separators = [",", ";", "\t", "|"] as const;
/** One character. Those of `separators` are guessed. */
export type Separator = string;

/** Excel's way to name the separator. */
export const hint = /^"?sep=(.)"?[,;\t]*(?:\r\n?|\n)/i;

/** Excel has 16,384 columns, and may save the empty ones. */
const fieldsMax = 16_384;

/** Returns the place of a character, or the length of the text. */
function placeOf(text: string, character: string, from: number): number {
  const at = text.indexOf(character, from);
  return at < 0 ? text.length : at;
}

/** Counts line ends without a string for each, of which one quoted value may have millions. */
function lineEndsIn(text: string): number {
  let count = 0;
  for (let at = 0, previous = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === 0x0d || (code === 0x0a && previous !== 0x0d)) count++;
    previous = code;
  }
  return count;
}

/** The way in which the texts of a record become its values. */
interface FieldReader<F> {
  readonly ofQuoted?: (text: string) => F;
  /** Whether the spaces around a field without quotes are removed. */
  readonly trims?: boolean;
  /** Sees each record that has a line break in a value, with the number of fields in the record before it. */
  readonly onLineBreak?: (record: Line, widthBefore: number) => void;
}

/** Reads the records of a text in order. It searches with `indexOf`, which takes half the time of a loop over the characters. */
class RecordScanner<F extends Field> {
  readonly #text: string;
  readonly #separator: Separator;
  readonly #isRest: boolean;
  readonly #reader: FieldReader<F>;
  /** The next place of each character that ends a field. Remembering them keeps the work linear if one is rare. */
  #separatorAt = -1;
  #feedAt = -1;
  #returnAt = -1;
  /** Number of fields in the last record. An array of the right length is faster than a growing one. */
  #width = 0;
  /** The place and the line of the next record. */
  at: number;
  line: number;

  /** `isRest`: the file ends with this text. */
  constructor(text: string, separator: Separator, isRest: boolean, at: number, line: number, reader: FieldReader<F>) {
    this.#reader = reader;
    this.#text = text;
    this.#separator = separator;
    this.#isRest = isRest;
    this.at = at;
    this.line = line;
  }

  /** Returns the next record. Returns null at the end of the text, or if the record may go on behind it. */
  next(): Line<F | string> | null {
    const text = this.#text;
    const { ofQuoted, trims, onLineBreak } = this.#reader;
    if (this.at >= text.length) return null;
    const lastEnd = this.#isRest ? text.length : text.length - 2;
    const fields = new Array<F | string>(this.#width);
    let lineEnd = this.#lineEndFrom(this.at);
    let breaks = 0;
    for (let at = this.at, start = at, count = 0; count <= fieldsMax;) {
      // `start` never moves back, because the spaces that it skips may be separators.
      if (start < at) start = at;
      while (start < lineEnd && text.charCodeAt(start) === 0x20) start++;
      let field: string | null = null;
      let end = at;
      if (start < lineEnd && text.charCodeAt(start) === 0x22) {
        const firstQuote = text.indexOf('"', start + 1);
        let close = firstQuote;
        // Two quotes in a row are a part of the field.
        while (close >= 0 && text.charCodeAt(close + 1) === 0x22) close = text.indexOf('"', close + 2);
        if (close < 0 && this.#isRest)
          throw new InvalidFileError(`The quote in line ${this.line + breaks} is never closed.`);
        if (close < 0) return null;
        for (end = close + 1; !this.#isEnd(end) && text[end]?.trim() === "";) end++;
        if (end > lastEnd) return null;
        if (this.#isEnd(end)) field = text.slice(start + 1, close);
        else this.#expectQuotation(text.slice(start + 1, close), this.line + breaks);
        if (field !== null && close !== firstQuote) field = field.split('""').join('"');
        if (field !== null && lineEnd < close) {
          breaks += lineEndsIn(field);
          lineEnd = this.#lineEndFrom(end);
        }
      }
      if (field === null) {
        if (this.#separatorAt < at) this.#separatorAt = placeOf(text, this.#separator, at);
        end = Math.min(this.#separatorAt, lineEnd);
        if (end > lastEnd) return null;
      }
      if (field !== null) fields[count++] = ofQuoted?.(field) ?? field;
      else fields[count++] = trims ? text.slice(at, end).trim() : text.slice(at, end);
      at = end + 1;
      if (end < lineEnd) continue;
      const number = this.line;
      const widthBefore = this.#width;
      if (count !== widthBefore) fields.length = this.#width = count;
      if (breaks > 0) onLineBreak?.({ number, fields }, widthBefore);
      this.at = end === this.#returnAt && at === this.#feedAt ? at + 1 : at;
      this.line += 1 + breaks;
      return end === text.length ? { number, fields, lacksEnd: true } : { number, fields };
    }
    throw new InvalidFileError(`Line ${this.line} has more than ${fieldsMax} values.`);
  }

  /** Quotes with more text after them are a part of the value, as in `"Tea" for two`. Throws if they may be meant to enclose it. */
  #expectQuotation(quoted: string, line: number): void {
    if (quoted.endsWith("\\"))
      throw new InvalidFileError(
        `Line ${line} escapes a quote with a backslash, but CSV doubles it. Write "" for \\".`,
      );
    if (quoted.includes(this.#separator) || /[\r\n]/.test(quoted))
      throw new InvalidFileError(
        `The quote in line ${line} is not closed at the end of a value. Close it, and double the quotes within the value.`,
      );
  }

  #isEnd(at: number): boolean {
    const code = at < this.#text.length ? this.#text.charCodeAt(at) : 0x0a;
    return code === this.#separator.charCodeAt(0) || code === 0x0a || code === 0x0d;
  }

  #lineEndFrom(from: number): number {
    if (this.#feedAt < from) this.#feedAt = placeOf(this.#text, "\n", from);
    if (this.#returnAt < from) this.#returnAt = placeOf(this.#text, "\r", from);
    return Math.min(this.#feedAt, this.#returnAt);
  }
}

/** Yields the records of a text that comes in pieces. Throws if a quote is never closed, since it would swallow all lines after it. */
export function* csvLines<F extends Field = string>(
  pieces: Iterator<string>,
  separator: Separator,
  lengthMax: number,
  reader: FieldReader<F> = {},
): Generator<Line<F | string>> {
  let [text, at, number, isRest] = ["", 0, 1, false];
  while (!isRest) {
    text = text.slice(at);
    if (text.length > lengthMax)
      throw new InvalidFileError(
        `Line ${number} has more than ${lengthMax} characters. Is a quote in it never closed?`,
      );
    // Doubling keeps the work for a long record linear. Unlike `+`, `join` makes a flat string, which is faster to read.
    const parts = [text];
    for (let wanted = text.length + 16; wanted > 0 && !isRest;) {
      const piece = pieces.next();
      if (piece.done) isRest = true;
      else {
        parts.push(piece.value);
        wanted -= piece.value.length;
      }
    }
    text = parts.join("");
    // DOS ends a file with Ctrl+Z.
    if (isRest && text.endsWith("\x1a")) text = text.slice(0, -1);
    at = number === 1 ? (hint.exec(text)?.[0].length ?? 0) : 0;
    if (at > 0) number++;
    const scanner = new RecordScanner(text, separator, isRest, at, number, reader);
    for (let record = scanner.next(); record !== null; record = scanner.next()) yield record;
    [at, number] = [scanner.at, scanner.line];
  }
}

/**
 * Rows as CSV, straight from SQLite's memory. The lines of the file stand in a result's list of `values`, between two marks, so that the
 * JSON around them reports errors as usual. The export keeps the lines and drops the rest. The option never leaves the node, so a
 * forwarded read returns ordinary JSON.
 */
import {
  CsvByte,
  type CsvFormat,
  csvByteKinds,
  csvLineEnd,
  numberField,
  realText,
  textField,
} from "../../base/text/mod.ts";
import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";
import { ByteOutput } from "./byte-output.ts";
import { hexDigits, writeJsonString } from "./json-string.ts";
import { isUtf8 } from "./text-encoding.ts";

/** Begins and ends the lines. No UTF-8 has this byte. */
export const csvMark = 0xff;

const quote = 0x22;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Writes the lines of one result. The separator must be a comma or a semicolon. */
export class CsvRows {
  readonly #output: ByteOutput;
  readonly #format: CsvFormat;
  readonly #separator: number;
  readonly #isLossless: boolean;
  readonly #columnCount: number;
  /** The size of the current row's TEXTs and BLOBs as they are stored, so that a row which fits as JSON also fits here. */
  #rowBytes = 0;

  /** Writes the first mark and the line of names. */
  constructor(output: ByteOutput, format: CsvFormat, names: readonly Uint8Array[]) {
    const { separator = "," } = format;
    this.#output = output;
    this.#format = format;
    this.#separator = separator.charCodeAt(0);
    this.#isLossless = format.isLossless === true;
    this.#columnCount = names.length;
    output.byte(csvMark);
    output.raw(encoder.encode(names.map((name) => textField(decoded(name), format)).join(separator) + csvLineEnd));
  }

  /** Returns false if the row is too big. */
  row(statement: SqlStatement): boolean {
    this.#rowBytes = 0;
    for (let column = 0; column < this.#columnCount; column++) {
      if (column > 0) this.#output.byte(this.#separator);
      if (!this.#field(statement, column)) return false;
    }
    this.#output.ascii(csvLineEnd);
    return true;
  }

  end(): void {
    this.#output.byte(csvMark);
  }

  #field(statement: SqlStatement, column: number): boolean {
    const output = this.#output;
    switch (statement.columnType(column)) {
      case StorageClass.integer: {
        const value = statement.columnNumber(column);
        if (Number.isSafeInteger(value)) output.integer(value);
        else output.ascii(String(statement.columnBigInt(column)));
        return true;
      }
      case StorageClass.real: {
        const value = statement.columnNumber(column);
        if (Number.isFinite(value) && !Number.isInteger(value) && this.#format.mark !== ",") output.real(value);
        else output.ascii(numberField(realText(value), this.#format));
        return true;
      }
      case StorageClass.text: {
        const { memory, start, length } = statement.columnSpan(column);
        return this.#reserve(length, length + 2) && this.#text(memory, start, start + length);
      }
      case StorageClass.blob: {
        const { memory, start, length } = statement.columnSpan(column);
        if (!this.#reserve(length, 2 * length + 3)) return false;
        output.ascii("x'");
        output.length = putHex(memory, start, start + length, output.bytes, output.length);
        output.ascii("'");
        return true;
      }
      default:
        return true;
    }
  }

  #reserve(valueBytes: number, fieldBytes: number): boolean {
    this.#rowBytes += valueBytes;
    return this.#rowBytes <= this.#output.bytesMax && this.#output.reserveShared(fieldBytes);
  }

  /** Copies the text, and replaces the copy if the rules may change it. */
  #text(memory: Uint8Array, start: number, end: number): boolean {
    const output = this.#output;
    const { bytes, length: fieldAt } = output;
    const textAt = this.#isLossless ? fieldAt + 1 : fieldAt;
    const kinds = copyText(memory, start, end, bytes, textAt);
    const mayNeedGuard = (kinds & CsvByte.formula) !== 0 && !isLetterOrDigit(memory[start] ?? 0);
    const isValid = (kinds & CsvByte.beyondAscii) === 0 || isUtf8(memory.subarray(start, end));
    if ((kinds & CsvByte.special) !== 0 || mayNeedGuard || !isValid || start === end) {
      const field = encoder.encode(textField(decoded(memory.subarray(start, end)), this.#format));
      if (!output.reserveShared(field.length)) return false;
      output.raw(field);
      return true;
    }
    output.length = textAt + end - start;
    if (this.#isLossless) {
      bytes[fieldAt] = quote;
      output.byte(quote);
    }
    return true;
  }
}

const isLetterOrDigit = (byte: number): boolean =>
  ((byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a) || (byte >= 0x30 && byte <= 0x39);

/** Returns the `CsvByte`s that the text has. */
function copyText(from: Uint8Array, start: number, end: number, into: Uint8Array, intoAt: number): number {
  let kinds = 0;
  for (let at = start, to = intoAt; at < end; at++, to++) {
    const byte = from[at] ?? 0;
    kinds |= csvByteKinds[byte] ?? 0;
    into[to] = byte;
  }
  return kinds;
}

/** Returns the position after the digits. */
function putHex(from: Uint8Array, start: number, end: number, into: Uint8Array, intoAt: number): number {
  let to = intoAt;
  for (let at = start; at < end; at++) {
    const byte = from[at] ?? 0;
    into[to++] = hexDigits[byte >> 4] ?? 0;
    into[to++] = hexDigits[byte & 0xf] ?? 0;
  }
  return to;
}

/** JSON replaces each invalid byte, whereas a decoder replaces a whole sequence that is cut off. */
function decoded(text: Uint8Array): string {
  if (isUtf8(text)) return decoder.decode(text);
  const json = new ByteOutput(text.length);
  json.bytesMax = Number.POSITIVE_INFINITY;
  writeJsonString(json, text);
  return JSON.parse(decoder.decode(json.take()));
}

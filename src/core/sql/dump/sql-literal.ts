import type { ByteOutput } from "../results/mod.ts";
import { isUtf8 } from "../results/mod.ts";
import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";

const quote = 0x27;
const carriageReturn = 0x0d;
const backslash = 0x5c;
const hexDigits = new TextEncoder().encode("0123456789ABCDEF");

/** Returns a text as an SQL literal. */
export const quotedText = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/**
 * Writer of column values as SQL literals. Like SQLite's `quote()`, but keeps text after a U+0000, bytes that
 * are not UTF-8, and carriage returns. The shell `sqlite3` drops those at the end of a line, also within a literal.
 */
export class SqlLiterals {
  readonly #output: ByteOutput;
  /** Formats REAL values, so that they look exactly as in `quote()`. */
  readonly #quoteReal: SqlStatement;

  /** `quoteReal` is `SELECT quote(?1)`. */
  constructor(quoteReal: SqlStatement, output: ByteOutput) {
    this.#output = output;
    this.#quoteReal = quoteReal;
  }

  write(statement: SqlStatement, column: number): void {
    const output = this.#output;
    switch (statement.columnType(column)) {
      case StorageClass.integer: {
        const value = statement.columnNumber(column);
        if (Number.isSafeInteger(value)) output.integer(value);
        else output.ascii(String(statement.columnBigInt(column)));
        break;
      }
      case StorageClass.real:
        this.#writeReal(statement.columnNumber(column));
        break;
      case StorageClass.text:
        this.#writeText(statement.columnBytes(column));
        break;
      case StorageClass.blob:
        this.#writeBlob(statement.columnBytes(column));
        break;
      default:
        output.ascii("NULL");
    }
  }

  #writeReal(value: number): void {
    const quoteReal = this.#quoteReal;
    quoteReal.bindReal(1, value);
    quoteReal.step();
    this.#output.raw(quoteReal.columnBytes(0));
    quoteReal.reset();
  }

  #writeText(bytes: Uint8Array): void {
    const output = this.#output;
    if (bytes.includes(0) || !isUtf8(bytes)) {
      output.ascii("CAST(");
      this.#writeBlob(bytes);
      output.ascii(" AS TEXT)");
      return;
    }
    const mark = bytes.includes(carriageReturn) ? unusedMark(bytes) : null;
    if (mark !== null) output.ascii("replace(");
    output.byte(quote);
    for (let from = 0; from < bytes.length; ) {
      const end = mark === null ? -1 : bytes.indexOf(carriageReturn, from);
      this.#writeEscaped(end < 0 ? bytes.subarray(from) : bytes.subarray(from, end));
      if (end < 0) break;
      output.ascii(mark ?? "");
      from = end + 1;
    }
    output.byte(quote);
    if (mark !== null) output.ascii(`,'${mark}',char(13))`);
  }

  /** Writes text with each quote doubled. */
  #writeEscaped(bytes: Uint8Array): void {
    const output = this.#output;
    for (let from = 0; from < bytes.length; ) {
      const found = bytes.indexOf(quote, from);
      const end = found < 0 ? bytes.length : found + 1;
      output.raw(bytes.subarray(from, end));
      if (found >= 0) output.byte(quote);
      from = end;
    }
  }

  #writeBlob(bytes: Uint8Array): void {
    const output = this.#output;
    output.ascii("X'");
    output.reserve(bytes.length * 2 + 1);
    for (let i = 0; i < bytes.length; i++) {
      const byte = bytes[i] ?? 0;
      output.bytes[output.length++] = hexDigits[byte >> 4] ?? 0;
      output.bytes[output.length++] = hexDigits[byte & 0xf] ?? 0;
    }
    output.byte(quote);
  }
}

/** Returns a mark that does not occur in the text: `\r`, or `\r0`, `\r1` and so on. */
function unusedMark(text: Uint8Array): string {
  let mark = "\\r";
  for (let nth = 0; contains(text, mark); nth++) mark = `\\r${nth}`;
  return mark;
}

/** Returns whether a text contains a mark, which begins with its only backslash. */
function contains(text: Uint8Array, mark: string): boolean {
  for (let at = text.indexOf(backslash); at >= 0; at = text.indexOf(backslash, at + 1)) {
    let length = 1;
    while (length < mark.length && text[at + length] === mark.charCodeAt(length)) length++;
    if (length === mark.length) return true;
  }
  return false;
}

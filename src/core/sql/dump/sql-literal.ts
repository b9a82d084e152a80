import { type ByteOutput, isUtf8 } from "../results/mod.ts";
import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";

const quote = 0x27;
const carriageReturn = 0x0d;
const backslash = 0x5c;
const hexDigits = new TextEncoder().encode("0123456789ABCDEF");

/**
 * Writes a column's value as an SQL literal, like SQLite's `quote()`. `quoteReal` is `SELECT quote(?1)`, so that a REAL looks exactly
 * the same.
 */
export function writeLiteral(output: ByteOutput, row: SqlStatement, column: number, quoteReal: SqlStatement): void {
  const type = row.columnType(column);
  if (type === StorageClass.text) writeText(output, row.columnBytes(column));
  else if (type === StorageClass.blob) writeBlob(output, row.columnBytes(column));
  else if (type === StorageClass.integer) {
    const value = row.columnNumber(column);
    if (Number.isSafeInteger(value)) output.integer(value);
    else output.ascii(String(row.columnBigInt(column)));
  } else if (type === StorageClass.real) {
    quoteReal.bindReal(1, row.columnNumber(column));
    quoteReal.step();
    output.raw(quoteReal.columnBytes(0));
    quoteReal.reset();
  } else output.ascii("NULL");
}

/**
 * Unlike `quote()`, keeps text after a U+0000, bytes that are not UTF-8, and carriage returns. The shell `sqlite3` drops a carriage
 * return at the end of a line, also within a literal.
 */
function writeText(output: ByteOutput, text: Uint8Array): void {
  if (text.includes(0) || !isUtf8(text)) {
    output.ascii("CAST(");
    writeBlob(output, text);
    output.ascii(" AS TEXT)");
  } else if (text.includes(carriageReturn)) {
    const mark = unusedMark(text);
    output.ascii("replace('");
    writeReplacing(output, text, carriageReturn, mark, (line) => writeReplacing(output, line, quote, "''"));
    output.ascii(`','${mark}',char(13))`);
  } else {
    output.byte(quote);
    writeReplacing(output, text, quote, "''");
    output.byte(quote);
  }
}

/** Writes a text with `replacement` in place of each `byte`. `write` writes the parts in between. */
function writeReplacing(
  output: ByteOutput,
  text: Uint8Array,
  byte: number,
  replacement: string,
  write = (part: Uint8Array): void => output.raw(part),
): void {
  let from = 0;
  for (let at = text.indexOf(byte); at >= 0; at = text.indexOf(byte, from)) {
    write(text.subarray(from, at));
    output.ascii(replacement);
    from = at + 1;
  }
  write(text.subarray(from));
}

/** `toHex` would need two strings of twice the BLOB's length, and takes three times as long for 16 bytes. */
function writeBlob(output: ByteOutput, bytes: Uint8Array): void {
  output.ascii("X'");
  output.reserve(bytes.length * 2 + 1);
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i] ?? 0;
    output.bytes[output.length++] = hexDigits[byte >> 4] ?? 0;
    output.bytes[output.length++] = hexDigits[byte & 0xf] ?? 0;
  }
  output.byte(quote);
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

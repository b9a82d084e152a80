/** The text of a file, in the encoding that the user has chosen, else in that of its byte order mark, else in UTF-8. */
import { encodingOf, isBinary } from "../../base/mod.ts";
import { type FileBytes, InvalidFileError } from "./lines.ts";

const pieceBytes = 64 * 1024;
const checkedBytes = 2000;

function countOf(text: string, sign: string): number {
  let count = 0;
  for (let at = text.indexOf(sign); at >= 0; at = text.indexOf(sign, at + 1)) count++;
  return count;
}

/** Yields the text of bytes in pieces, without a byte order mark. Throws at the first invalid byte. */
export function* textPieces(bytes: FileBytes, encoding: string): Generator<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  const lineEnd = /\r[^\n]/.test(startOf(bytes, checkedBytes, encoding)) ? "\r" : "\n";
  let line = 1;
  let at = 0;
  try {
    for (; at < bytes.length; at += pieceBytes) {
      const piece = decoder.decode(bytes.subarray(at, at + pieceBytes), { stream: at + pieceBytes < bytes.length });
      line += countOf(piece, lineEnd);
      yield piece;
    }
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    // The error has no position, but a lenient decoder marks it. The piece before may have the start of a character.
    const lenient = new TextDecoder(encoding);
    lenient.decode(bytes.subarray(Math.max(0, at - pieceBytes), at), { stream: true });
    const [valid = ""] = lenient.decode(bytes.subarray(at, at + pieceBytes)).split("\ufffd", 1);
    throw new InvalidFileError(
      `Line ${line + countOf(valid, lineEnd)} is not valid ${encoding.toUpperCase()}. Save the file as UTF-8, or choose its encoding. Excel's plain CSV is windows-1252 in western countries.`,
    );
  }
}

/** Throws if a file is binary or UTF-16 without a byte order mark, either of which may decode without an error. */
export function expectText(bytes: FileBytes, encoding: string): void {
  const start = startOf(bytes, checkedBytes, encoding);
  // In UTF-16 of any script, the first line end has a zero byte.
  if (isBinary(start) || /^[^\r\n]*[\r\n]\0|^[^\r\n]*\0[\r\n]/.test(start))
    throw new InvalidFileError(
      "This file is neither CSV, NDJSON nor Excel, but binary or encrypted. If it is UTF-16 without a byte order mark, choose its encoding: utf-16le or utf-16be.",
    );
}

/** Returns the start of a text, well enough to tell its kind. */
export const startOf = (bytes: FileBytes, count: number, encoding = encodingOf(bytes.subarray(0, 3))): string =>
  new TextDecoder(encoding).decode(bytes.subarray(0, count), { stream: true });

/** Yields the physical lines of a text with their numbers. */
export function* textLines(pieces: Iterable<string>, lengthMax: number): Generator<readonly [number, string]> {
  let [rest, number] = ["", 1];
  let isAfterReturn = false;
  for (const piece of pieces) {
    const [first, ...others] = piece.slice(isAfterReturn && piece.startsWith("\n") ? 1 : 0).split(/\r\n?|\n/);
    isAfterReturn = piece.endsWith("\r");
    rest += first;
    if (rest.length > lengthMax) throw new InvalidFileError(`Line ${number} has more than ${lengthMax} characters.`);
    for (const next of others) {
      yield [number++, rest];
      rest = next;
    }
  }
  yield [number, rest];
}

/** Yields a text with its first `count` lines emptied, so that their quotes mean nothing and the other lines keep their numbers. */
export function* withoutLines(pieces: Iterable<string>, count: number): Generator<string> {
  let [left, isAfterReturn] = [count, false];
  for (const piece of pieces) {
    const rest = piece.slice(isAfterReturn && piece.startsWith("\n") ? 1 : 0);
    const before = left;
    const lineEnd = /\r\n?|\n/g;
    while (left > 0 && lineEnd.test(rest)) left--;
    isAfterReturn = before > 0 && rest.endsWith("\r") && (left > 0 || lineEnd.lastIndex === rest.length);
    // A piece without a line end becomes spaces, so that the limit on the length of a line also applies to skipped lines.
    yield "\n".repeat(before - left) +
      (left === 0 ? rest.slice(lineEnd.lastIndex) : before === left ? " ".repeat(rest.length) : "");
  }
}

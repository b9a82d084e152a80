/** The text of a file. */
import { encodingOf } from "../../base/mod.ts";
import { type FileBytes, InvalidFileError } from "./lines.ts";

const pieceBytes = 64 * 1024;

/** Yields the text of bytes in pieces, without a byte order mark. Throws at the first invalid byte. */
export function* textPieces(bytes: FileBytes, encoding: string): Generator<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  try {
    for (let at = 0; at < bytes.length; at += pieceBytes)
      yield decoder.decode(bytes.subarray(at, at + pieceBytes), { stream: true });
    yield decoder.decode();
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    throw new InvalidFileError(
      `This file is not valid ${encoding}. Save it as “CSV UTF-8”, or choose its encoding: Excel's plain CSV is windows-1252 in western countries.`,
    );
  }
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

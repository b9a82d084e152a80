/** The text of a file whose encoding nobody states. */
import { isError } from "../../base/mod.ts";
import { type FileBytes, InvalidFileError, type Work } from "./lines.ts";

/** Returns the kind of UTF-16 that a byte order mark or the zeros in Latin text show, or null. */
function utf16Of(bytes: FileBytes): string | null {
  const start = bytes.subarray(0, 1000);
  if (start[0] === 0xff && start[1] === 0xfe) return "utf-16le";
  if (start[0] === 0xfe && start[1] === 0xff) return "utf-16be";
  const zerosAt = (parity: number): number => start.filter((byte, at) => byte === 0 && at % 2 === parity).length;
  const [even, odd] = [zerosAt(0), zerosAt(1)];
  if (Math.max(even, odd) <= start.length / 4 || Math.min(even, odd) > start.length / 20) return null;
  return odd > even ? "utf-16le" : "utf-16be";
}

const pieceBytes = 64 * 1024;

/** Yields the text of bytes in pieces, without a byte order mark. */
export function* textPieces(bytes: FileBytes, encoding: string, fatal = false): Generator<string> {
  const isUtf8 = new TextDecoder(encoding).encoding === "utf-8";
  const decoder = new TextDecoder(encoding, { fatal, ignoreBOM: isUtf8 });
  for (let at = 0; at < bytes.length;) {
    const piece = bytes.subarray(at, at + pieceBytes);
    // UTF-8 is cut between characters, because a decoder is several times slower with `stream`.
    let end = piece.length;
    if (isUtf8 && at + end < bytes.length)
      do end--;
      while (end > pieceBytes - 4 && (piece[end] ?? 0) >> 6 === 0b10);
    const text = decoder.decode(piece.subarray(0, end), { stream: !isUtf8 });
    yield isUtf8 && at === 0 ? text.replace(/^\ufeff/, "") : text;
    at += end;
  }
  yield decoder.decode();
}

/** Returns the start of a text, well enough to tell its kind. */
export const startOf = (bytes: FileBytes, count: number, encoding = utf16Of(bytes) ?? "utf-8"): string =>
  [...textPieces(bytes.subarray(0, count), encoding)].join("");

/** Finds the encoding. Text without a byte order mark that is neither UTF-16 nor UTF-8 counts as that of a western Windows. */
export function* guessEncoding(bytes: FileBytes): Work<string> {
  const utf16 = utf16Of(bytes);
  if (utf16 !== null) return utf16;
  if (bytes.subarray(0, 3).join() === "239,187,191") return "utf-8";
  try {
    for (const _ of textPieces(bytes, "utf-8", true)) yield;
    return "utf-8";
  } catch (error) {
    if (!(isError(error) && error.name === "TypeError")) throw error;
    return "windows-1252";
  }
}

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

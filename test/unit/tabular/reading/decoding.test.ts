import * as fc from "fast-check";
import { expect, test } from "vitest";
import { textPieces } from "../../../../src/core/tabular/reading/decoding.ts";
import { readingOf } from "../../../../src/core/tabular/reading/reading.ts";

const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");

test.each(["é", "€", "😀", "\ufeff"])(
  "decoding an imported file preserves the character %j across a chunk boundary",
  (character) => {
    for (let before = 65_526; before <= 65_536; before++) {
      const text = `${"a".repeat(before)}${character.repeat(3)}z`;
      expect([...textPieces(Buffer.from(`\ufeff${text}`), "utf8")].join("") === text).toBe(true);
    }
  },
);

test.each([
  ["utf-8", Buffer.from("\ufeffname\ncafé\n")],
  ["utf-16le", utf16("\ufeffname\ncafé\n")],
  ["utf-16be", utf16("\ufeffname\ncafé\n").swap16()],
])("an import takes the encoding %s from the byte order mark", (encoding, bytes) => {
  const { used, columns, firstRows } = readingOf(bytes);
  expect([used.encoding, columns[0]?.name, firstRows[0]?.fields]).toEqual([encoding, "name", ["café"]]);
});

test.each([
  ["windows-1252", bytesOf("name\ncaf\xe9 \x80\n"), "café €", "Line 2 is not valid UTF-8"],
  ["windows-1251", bytesOf("name\n\xc8\xe2\xe0\xed\n"), "Иван", "Line 2 is not valid UTF-8"],
  ["shift_jis", bytesOf("name\n\x93\xfa\x96\x7b\n"), "日本", "Line 2 is not valid UTF-8"],
  ["utf-16le", utf16("name\ncafe\n"), "cafe", "UTF-16 without a byte order mark"],
  ["utf-16be", utf16("name\ncafe\n").swap16(), "cafe", "UTF-16 without a byte order mark"],
  ["utf-16le", utf16("あい\nうえ"), "うえ", "UTF-16 without a byte order mark"],
])("an import reads %s only if it is chosen", (encoding, bytes, value, refusal) => {
  expect(readingOf(bytes, { encoding }).firstRows[0]?.fields).toEqual([value]);
  expect(() => readingOf(bytes)).toThrow(refusal);
  expect(() => readingOf(bytes)).toThrow("choose its encoding");
});

test.each([
  ["a cut-off character", Buffer.from("name\nZoë\n日").subarray(0, -1), "Line 3 is not valid UTF-8"],
  [
    "a stray byte after a byte order mark",
    bytesOf("\xef\xbb\xbfname\nZo\xc3\xab\nCaf\xe9\n"),
    "Line 3 is not valid UTF-8",
  ],
  ["half of a surrogate pair", utf16("\ufeffname\na\ud83d\nb\n"), "Line 2 is not valid UTF-16LE"],
  ["the bytes of an image", bytesOf("\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01"), "binary or encrypted"],
])("an import refuses a file with %s", (_, bytes, message) => {
  expect(() => readingOf(bytes)).toThrow(message);
});

test("the refusal of an invalid byte names its line", () => {
  fc.assert(
    fc.property(fc.nat(20_000), fc.constantFrom("\n", "\r\n", "\r"), (before, end) => {
      const bytes = Buffer.concat([Buffer.from(`日本語${end}`.repeat(before + 2)), bytesOf(`\xe9${end}a`)]);
      expect(() => [...textPieces(bytes, "utf-8")]).toThrow(`Line ${before + 3} is`);
    }),
    { numRuns: 30 },
  );
});

import * as fc from "fast-check";

/** Ranges of code points with one to four bytes in UTF-8. The gap is that of the surrogates. */
const ranges = [
  { min: 0, max: 0x7f },
  { min: 0x80, max: 0x7ff },
  { min: 0x800, max: 0xd7ff },
  { min: 0xe000, max: 0xffff },
  { min: 0x1_0000, max: 0x10_ffff },
];

/**
 * Any character, as the `unit` of `fc.string`. The units "binary" and "grapheme" of fast-check keep a table of 80 MB, which slows
 * every collection of garbage in all later tests.
 */
export const anyCharacter: fc.Arbitrary<string> = fc
  .oneof(...ranges.map((range) => fc.integer(range)))
  .map((point) => String.fromCodePoint(point));

import { expect, test } from "vitest";
import { textPieces } from "../../../../src/core/tabular/reading/decoding.ts";

test.each(["é", "€", "😀", "\ufeff"])(
  "decoding an imported file preserves the character %j across a chunk boundary",
  (character) => {
    for (let before = 65_526; before <= 65_536; before++) {
      const text = `${"a".repeat(before)}${character.repeat(3)}z`;
      expect([...textPieces(Buffer.from(`\ufeff${text}`), "utf8", true)].join("") === text).toBe(true);
    }
  },
);

import { expect, test } from "vitest";
import { textOf, utf8Of } from "../../../../src/core/sql/request/json-text.ts";

test.each([0, 1, 127, 128, 129, 300])(
  "JSON string escapes between runs of %i plain bytes are decoded correctly",
  (length) => {
    const text = ["", '"', "\\", "\n", "\x01", "é"].map((character) => character + "x".repeat(length)).join("");
    const bytes = new TextEncoder().encode(JSON.stringify(text).slice(1, -1));
    expect(textOf(utf8Of({ bytes, isEscaped: true }))).toBe(text);
  },
);

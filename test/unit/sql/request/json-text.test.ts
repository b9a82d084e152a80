import { expect, test } from "vitest";
import { JsonScanner, NotJson } from "../../../../src/core/sql/request/json-scanner.ts";
import { textOf, utf8Of } from "../../../../src/core/sql/request/json-text.ts";

test.each([0, 1, 127, 128, 129, 300])(
  "JSON string escapes between runs of %i plain bytes are decoded correctly",
  (length) => {
    const text = ["", '"', "\\", "\n", "\x01", "é"].map((character) => character + "x".repeat(length)).join("");
    const bytes = new TextEncoder().encode(JSON.stringify(text).slice(1, -1));
    expect(textOf(utf8Of({ bytes, isEscaped: true }))).toBe(text);
  },
);

test.each([0, 1, 127, 128, 129, 300])("a string is checked to its end, %i plain bytes after an escape", (length) => {
  const read = (last: string): string => {
    const json = new JsonScanner(new TextEncoder().encode(`"\\"a\\\\${"x".repeat(length)}${last}`));
    return textOf(utf8Of(json.readString()));
  };
  expect(read('é\\n\\u0041","b"')).toBe(`"a\\${"x".repeat(length)}é\nA`);
  for (const wrong of ["", "\\", '\\x"', '\\u00"', '\n"']) expect(() => read(wrong), wrong).toThrow(NotJson);
});

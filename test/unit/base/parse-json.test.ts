import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseJson } from "../../../src/core/base/mod.ts";

test.each([
  ["", 1, 1],
  ["nonsense", 1, 1],
  ['[\n  {"a": 1},\n]', 3, 1],
  ['[\n  {"a": 1}\n  {"b": 2}\n]', 3, 3],
  ['{"a": "x\n"}', 1, 7],
  ["{'a': 1}", 1, 2],
  ['{"a" 1}', 1, 6],
  ['{"a": 01}', 1, 7],
  ['{"a": [1, 2}', 1, 12],
  ['[{"a": 1}\n', 2, 1],
  ["[] []", 1, 4],
  ['{"a": 1, // comment\n "b": 2}', 1, 10],
])("the JSON syntax error in %j is reported at line %i, column %i", (text, line, column) => {
  expect(parseJson(text)).toEqual({ ok: false, error: `JSON syntax error in line ${line}, column ${column}` });
});

test("parseJson accepts any valid JSON, and reports an inserted control character at or before its column", async () => {
  await fc.assert(
    fc.property(fc.json(), fc.nat(), (text, seed) => {
      expect(parseJson(text)).toEqual({ ok: true, value: JSON.parse(text) });
      const at = seed % (text.length + 1);
      const spoilt = parseJson(`${text.slice(0, at)}\u0001${text.slice(at)}`);
      if (spoilt.ok) throw new Error("it has a control character");
      // The error points at the token that contains the character, so it can't be after that character.
      expect(Number(spoilt.error.match(/column (\d+)/)?.[1])).toBeLessThanOrEqual(at + 1);
    }),
  );
});

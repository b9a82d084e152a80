import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { csvLine, csvParts, jsonParts, tabbed, unguarded } from "../../../../src/core/tabular/writing/mod.ts";

describe("an export", () => {
  test("runs no formulas in a spreadsheet, and keeps numbers", () => {
    const row = ["=1+1", "+1", "-2", "@a", " =b", "\tc", "x;=1", -2, { integer: "-9007199254740993" }, null, ""];
    expect(csvParts(["=a"], [row]).join("")).toBe(
      `\ufeff'=a\r\n'=1+1,'+1,'-2,'@a,' =b,"'\tc","x;'=1",-2,-9007199254740993,,""\r\n`,
    );
    expect(tabbed([["=1", "a\tb"]])).toBe(`'=1\t"a\tb"`);
  });

  test("runs no formulas in a spreadsheet that splits at other signs than commas", () => {
    const text = fc.string({ unit: fc.constantFrom(...'a=+-@;,\t\r\n "') });
    fc.assert(
      fc.property(fc.array(text, { minLength: 1 }), (row) => {
        expect(csvLine(row)).not.toMatch(/(?:^|[;\t\r\n])[ "]*[=+\-@]/);
      }),
    );
  });

  test("guards text in a way that an import can undo", () => {
    const text = fc.string({ unit: fc.constantFrom(..."a=+-@;,\t\r\n \"'") });
    fc.assert(
      fc.property(text, fc.constantFrom(",", ";", "\t", "|"), (value, separator) => {
        const field = csvLine([value], { separator }).slice(0, -2);
        const read = field.startsWith('"') ? field.slice(1, -1).replaceAll('""', '"') : field;
        expect(unguarded(read, separator)).toBe(value);
      }),
      { seed: 1, numRuns: 5000 },
    );
  });

  test("in JSON keeps double columns and all digits", () => {
    const text = jsonParts(["a", "a", "b"], [[{ integer: "9007199254740993" }, { real: 2 }, { blob: "AP8=" }]]).join(
      "",
    );
    expect(text).toBe('[\n  {"a": 9007199254740993, "a_2": 2.0, "b": "AP8="}\n]\n');
  });
});

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { csvLine, csvParts, jsonParts, tabbed, unguarded } from "../../../../src/core/tabular/writing/mod.ts";

describe("an export", () => {
  test("a CSV or tab-separated export escapes spreadsheet formulas, but not negative numbers", () => {
    const row = ["=1+1", "+1", "-2", "@a", " =b", "\tc", "x;=1", -2, { integer: "-9007199254740993" }, null, ""];
    expect(csvParts(["=a"], [row]).join("")).toBe(
      `\ufeff'=a\r\n'=1+1,'+1,'-2,'@a,' =b,"'\tc","x;'=1",-2,-9007199254740993,,""\r\n`,
    );
    expect(tabbed([["=1", "a\tb"]])).toBe(`'=1\t"a\tb"`);
  });

  test("a CSV export escapes formulas for spreadsheets that split at semicolons, tabs or line breaks", async () => {
    const text = fc.string({ unit: fc.constantFrom(...'a=+-@;,\t\r\n "') });
    await fc.assert(
      fc.property(fc.array(text, { minLength: 1 }), (row) => {
        expect(csvLine(row)).not.toMatch(/(?:^|[;\t\r\n])[ "]*[=+\-@]/);
      }),
    );
  });

  test("an import can undo the formula escaping of a CSV export", async () => {
    const text = fc.string({ unit: fc.constantFrom(..."a=+-@;,\t\r\n \"'") });
    await fc.assert(
      fc.property(text, fc.constantFrom(",", ";", "\t", "|"), (value, separator) => {
        const field = csvLine([value], { separator }).slice(0, -2);
        const read = field.startsWith('"') ? field.slice(1, -1).replaceAll('""', '"') : field;
        expect(unguarded(read, separator)).toBe(value);
      }),
      { seed: 1, numRuns: 5000 },
    );
  });

  test("a JSON export keeps columns with duplicate names, and all digits of large integers", () => {
    const text = jsonParts(["a", "a", "b"], [[{ integer: "9007199254740993" }, { real: 2 }, { blob: "AP8=" }]]).join(
      "",
    );
    expect(text).toBe('[\n  {"a": 9007199254740993, "a_2": 2.0, "b": "AP8="}\n]\n');
  });
});

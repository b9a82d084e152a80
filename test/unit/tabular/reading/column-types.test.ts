/** An import converts a value only if it has one reading. */
import { describe, expect, test } from "vitest";
import { type Choices, readingOf } from "../../../../src/core/tabular/reading/mod.ts";
import { importedFile } from "../../../support/imported-file.ts";

/** Imports values as the column `v` beside a column of words. */
function column(values: readonly string[], choices: Choices = {}, declared?: string) {
  const { separator = ",", types: [type] = [] } = choices;
  const lines = values.map((value) => `x${separator}${value.includes(separator) ? `"${value}"` : value}\n`);
  const file = `name${separator}v\n${lines.join("")}`;
  const types = declared === undefined ? undefined : ["TEXT", declared];
  const { rows, warnings } = importedFile(file, { ...choices, types: [undefined, type] }, types);
  return { values: rows.map(([, value]) => value), warnings };
}

const semicolons: Choices = { separator: ";" };
const real: Choices = { types: ["REAL"] };
const integer: Choices = { types: ["INTEGER"] };

describe("a new column", () => {
  test.each<[string[], unknown[], Choices?]>([
    [
      ["3.125", "1.250"],
      [3.125, 1.25],
    ],
    [["3.125", "1.250"], [3.125, 1.25], { separator: "\t" }],
    [["3.125", "0.250"], [3.125, 0.25], semicolons],
    [["3.125", "2,5"], [3125, 2.5], semicolons],
    [["1.234.567", "1.250"], [1234567, 1250], semicolons],
    [
      ["1,234", "5.5"],
      [1234, 5.5],
    ],
    [
      ["1,234,567", "250,000"],
      [1234567, 250000],
    ],
    [
      ["1 200", "601 234 567"],
      [1200, 601234567],
    ],
    [["1,23,456.78"], [123456.78]],
    [
      ["12.50", "1.5", "3"],
      [12.5, 1.5, 3],
    ],
    [
      ["1.5", "1.50", "12.50"],
      [1.5, 1.5, 12.5],
    ],
    [
      ["1.2", "1.20", "3.05"],
      [1.2, 1.2, 3.05],
    ],
    [
      ["1.2", "1.20", "-2.5"],
      [1.2, 1.2, -2.5],
    ],
    [
      ["2", "2.0", "2.00"],
      [2, 2, 2],
    ],
    [["1,5", "1,50"], [1.5, 1.5], semicolons],
    [
      ["0.30000000000000004", "0.10000000000000001", "1.000000000000000056e-01"],
      [0.1 + 0.2, 0.1, 0.1],
    ],
    [
      ["9007199254740993", "-1"],
      [9007199254740993n, -1],
    ],
    [
      ["+100", "-50", "(3)"],
      [100, -50, -3],
    ],
  ])("with %j has the numbers %s, without a warning", (texts, values, choices) => {
    expect(column(texts, choices)).toEqual({ values, warnings: [] });
  });

  test.each<[string[], string, Choices, unknown[], Choices?]>([
    [
      ["3.125", "1.250"],
      "“3.125” can be read in two ways. Set the option decimal",
      { mark: "." },
      [3.125, 1.25],
      semicolons,
    ],
    [["1,234", "5"], "“1,234” can be read in two ways. Set the option decimal", { mark: "." }, [1234, 5]],
    [["1,234"], "“1,234” can be read in two ways. Set the option decimal", { mark: "," }, [1.234], semicolons],
    [["1.10", "1.1"], "“1.1” may be a version", real, [1.1, 1.1]],
    [["12345678901234567.89"], "would be rounded. To accept that, choose real", real, [12345678901234568]],
    [["9007199254740993", "1.5"], "“9007199254740993” would be rounded", real, [2 ** 53, 1.5]],
    [["1e+999"], "“1e+999” would be rounded", real, [Number.POSITIVE_INFINITY]],
    [["1", "2", "(3)"], "“(3)” may be a code. To compute with it, choose integer", integer, [1, 2, -3]],
    [["+100", "+250"], "“+100” may be a code", integer, [100, 250]],
    [["101,102,103"], "“101,102,103” may be a code", { ...integer, mark: "." }, [101102103]],
    [["555.123.456"], "“555.123.456” may be a code", integer, [555123456], semicolons],
    [["192.168.100.200"], "“192.168.100.200” may be a code", integer, [192168100200], semicolons],
    [["$1.50", "-$2"], "“$1.50” has a unit. To compute with it, choose real", real, [1.5, -2]],
    [["12,00 S", "5,00 H"], "“12,00 S” has a unit", real, [-12, 5], semicolons],
    [
      ["01/02/2024"],
      "“01/02/2024” may have the day or the month first. Set the option dates",
      { dates: "mdy" },
      ["2024-01-02"],
    ],
    [
      ["12/22/25", "3/1/99"],
      "“12/22/25” has no century. Set the option dates",
      { dates: "mdy" },
      ["2025-12-22", "1999-03-01"],
    ],
    [["31.01.2026", "05-Jan-26"], "“05-Jan-26” has no century", { dates: "dmy" }, ["2026-01-31", "2026-01-05"]],
    [["Jan 5, 26"], "“Jan 5, 26” has no century", { dates: "mdy" }, ["2026-01-05"]],
    [["10.12.15", "11.10.20"], "“10.12.15” has no century", { dates: "keep" }, ["10.12.15", "11.10.20"]],
  ])("with %j stays text, because %s", (texts, reason, settling, values, choices) => {
    expect(column(texts, choices)).toEqual({ values: texts, warnings: [expect.stringContaining(reason)] });
    expect(column(texts, { ...choices, ...settling }).values).toEqual(values);
  });

  test.each<[string[], string, Choices?]>([
    [["1", "2", "many"], "v is text because “many” is not a number. (1 value, at line 4)"],
    [["1/31/55", "12/24/61"], "the century of “1/31/55” is unknown"],
    [["1/31/26", "12/24/61"], "the century of “12/24/61” is unknown", { dates: "mdy" }],
    [["13.02.2024", "30.02.2024"], "“30.02.2024” is not a date in the order dmy"],
    [["13.02.2024"], "“13.02.2024” is not a date in the order mdy", { dates: "mdy" }],
    [["13/02/2024", "02/13/2024"], "is not a date in the order"],
  ])("with %j stays text, and warns: %s", (texts, reason, choices) => {
    expect(column(texts, choices)).toEqual({ values: texts, warnings: [expect.stringContaining(reason)] });
  });

  test.each([[["0123", "456"]], [["+4930123456"]], [["5%", "7%"]], [["true", "false"]], [["NA", "DE"]]])(
    "with %j stays text without a warning",
    (texts) => expect(column(texts)).toEqual({ values: texts, warnings: [] }),
  );

  test("with versions stays text even if the two that would merge are 9,000 lines apart", () => {
    const versions = Array.from({ length: 9000 }, (_, at) => `${at}.1`);
    expect(column([...versions, "1.10"]).warnings).toEqual([
      expect.stringMatching(/“1.10” may be a version.*line 9002/),
    ]);
  });

  test.each<[string, unknown[]]>([
    ["a;b\n1.250;2,5", [1250, 2.5]],
    ["a;b\n1.250;2.5", [1.25, 2.5]],
    ["a;b\n1.250;2,50 €", [1250, "2,50 €"]],
    ['a,b\n"1,250",2.5', [1250, 2.5]],
    ['a,b\n1.250,"2,5"', ["1.250", 2.5]],
    ["a;b;c\n1.250;2,5;2.5", ["1.250", 2.5, "2.5"]],
    ["a;b\n1.250;192.168.100.200", ["1.250", "192.168.100.200"]],
    ["a;b\n1.250;01.02", ["1.250", "01.02"]],
    ["a,b\n01/02/2024,01/13/24", ["01/02/2024", "01/13/24"]],
  ])("in %j takes its notation from the other columns only if they prove it", (file, row) => {
    expect(importedFile(file).rows).toEqual([row]);
  });
});

describe("a column that exists", () => {
  test.each<[string, string[], unknown[], Choices?]>([
    ["REAL", ["1.5", "1.50", "n/a", ""], [1.5, 1.5, null, null]],
    ["DECIMAL(9,2)", ["($1.50)", "$2"], [-1.5, 2]],
    ["INTEGER", ["+100", "9007199254740993"], [100, 9007199254740993n]],
    ["INTEGER", ["007"], [7], integer],
    ["INTEGER", ["1", "open"], [1, "open"], { types: ["TEXT"] }],
    ["REAL", ["3.125"], [3.125], { ...semicolons, mark: "." }],
    ["BOOLEAN", ["true", "FALSE", " True", "0", "1", "", "null"], [1, 0, 1, 0, 1, null, null]],
    ["bool", ["false"], [0]],
    ["DATE", ["31.01.2026", "2026-02-01", "n/a"], ["2026-01-31", "2026-02-01", null]],
    ["DATETIME", ["1767225600"], [1767225600]],
    ["DATE", ["01/02/2024"], ["01/02/2024"], { dates: "keep" }],
    ["TEXT", ["1,234", "007", "true"], ["1,234", "007", "true"]],
    ["UUID", ["a-1", "n/a"], ["a-1", "n/a"]],
    ["", ["1,234"], ["1,234"]],
  ])("of the type %j stores %j as %s", (declared, texts, values, choices) => {
    expect(column(texts, choices, declared).values).toEqual(values);
  });

  test.each<[string, string[], string, Choices?]>([
    [
      "REAL",
      ["2", "3.125"],
      "Line 3: v takes numbers, but “3.125” can be read in two ways. Set the option decimal",
      semicolons,
    ],
    ["INTEGER", ["1,234"], "Line 2: v takes numbers, but “1,234” can be read in two ways. Set the option decimal"],
    ["REAL", ["1,5"], "“1,5” has another decimal mark", { mark: "." }],
    ["REAL", ["1", "open"], "Line 3: v takes numbers, but “open” is not a number."],
    ["REAL", ["1", "5%"], "“5%” is not a number"],
    ["INTEGER", ["true"], "“true” is not a number"],
    ["INTEGER", ["007"], "“007” would lose its leading zeros. To accept that, choose integer in the option types."],
    ["INTEGER", ["9223372036854775808"], "would be rounded"],
    ["NUMERIC", ["12345678901234567.89"], "would be rounded"],
    ["REAL", ["9007199254740993"], "would be rounded"],
    ["REAL", ["$5", "5 €"], "Line 3: v takes numbers, but “5 €” would lose its currency"],
    ["BOOLEAN", ["true", "yes"], "Line 3: v takes true, false, 1 and 0, but has “yes”."],
    ["DATE", ["01/02/2024"], "Line 2: v takes dates, but “01/02/2024” may have the day or the month first"],
    ["TIMESTAMP", ["1/31/55"], "Line 2: v takes dates, but the century of “1/31/55” is unknown"],
    ["STRING", ["a", "007"], "Line 3: v has the type STRING, so SQLite would change “007”"],
  ])("of the type %j refuses %j", (declared, texts, message, choices) => {
    expect(() => column(texts, choices, declared)).toThrow(message);
  });

  test("converts the strings of JSON like other texts", () => {
    const file = '{"n":"12","b":"true"}\n{"n":1.5,"b":false}\n';
    expect(importedFile(file, {}, ["REAL", "BOOLEAN"]).rows).toEqual([
      [12, 1],
      [1.5, 0],
    ]);
    expect(() => importedFile('{"n":"many"}', {}, ["INTEGER"])).toThrow("“many” is not a number");
  });
});

test("a chosen type of numbers refuses other text", () => {
  expect(() => column(["1", "x"], integer)).toThrow("Line 3: v takes numbers, but “x” is not a number.");
});

test("a string of JSON that looks like a BLOB stays text", () => {
  expect(readingOf(Buffer.from(`{"a":"x'00'"}`)).columns).toMatchObject([{ type: "TEXT" }]);
});

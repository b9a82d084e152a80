import { expect, test } from "vitest";
import { rowsText } from "../../../../src/core/cli/shell/result-text.ts";
import { parseVerbatim } from "../../../../src/core/cli/shell/verbatim-json.ts";

const rows = {
  columns: ["id", "name"],
  values: [
    [parseVerbatim("9007199254740993"), 'a "b",\nc'],
    [parseVerbatim("1e+21"), null],
  ],
};

test("the shell's column mode escapes control characters, and aligns wide characters", () => {
  expect(rowsText({ columns: ["t"], values: [["日本"], ["a\u001b[2J"]] }, "column")).toBe(
    "+----------+\n| t        |\n+----------+\n| 日本     |\n+----------+\n| a\\x1b[2J |\n+----------+\n",
  );
});

test.each([
  ["é", 1],
  ["e\u0301", 1],
  ["ｱ", 1],
  ["か\u3099", 2],
  ["𠮷", 2],
  ["🇯🇵", 2],
  ["1\ufe0f\u20e3", 2],
  ["🏳\ufe0f\u200d⚧\ufe0f", 2],
  ["👍", 2],
  ["👍🏽", 2],
  ["❤\ufe0f", 2],
  ["👨\u200d👩\u200d👧", 2],
])("the shell's column mode gives %s a width of %i", (text, width) => {
  expect(rowsText({ columns: ["t"], values: [[text]] }, "column")).toContain(`+-${"-".repeat(width)}-+\n`);
});

test("the shell's CSV mode quotes only where needed, and its JSON mode keeps all digits and sorts keys", () => {
  expect(rowsText(rows, "csv")).toBe('id,name\n9007199254740993,"a ""b"",\nc"\n1e+21,NULL\n');
  expect(rowsText({ columns: ["b", "a", "b"], values: [["<", parseVerbatim("1.50"), true]] }, "json")).toBe(
    '[\n  {\n    "a": 1.50,\n    "b": true\n  }\n]\n',
  );
  expect(rowsText({ columns: ["a"], values: [] }, "json")).toBe("[]\n");
});

test("the shell's line mode right-aligns column names, and separates rows with a blank line", () => {
  expect(
    rowsText(
      {
        columns: ["id", "name"],
        values: [
          ["1", "x"],
          ["2", null],
        ],
      },
      "line",
    ),
  ).toBe("  id = 1\nname = x\n\n  id = 2\nname = NULL\n");
});

test("the shell parses JSON strings of 16 MiB", () => {
  const long = "a".repeat(2 ** 24);
  expect(parseVerbatim(`"${long}"`)).toBe(long);
});

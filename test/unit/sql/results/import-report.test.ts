import { expect, test } from "vitest";
import { storedReport } from "../../../../src/core/sql/results/mod.ts";

const report = '{"rows":3,"warnings":[],"expectedChanges":3}';
const response = '{"results":[{"rows_affected":2}]}';
const stored = (json: string, text: string) => storedReport(json, new TextEncoder().encode(text));

test("the stored report counts the rows that the transaction has changed", () => {
  expect(JSON.parse(stored(report, response))).toEqual({ rows: 2, warnings: [expect.stringContaining("skipped 1")] });
});

test.each([
  ["no JSON", response],
  ["null", response],
  ['{"expectedChanges":3}', response],
  [report, `${response}\n${response}`],
  [report, '{"results":1}'],
])("a guest's report %s with the response %j is stored as it came", (json, text) => {
  expect(stored(json, text)).toBe(json);
});

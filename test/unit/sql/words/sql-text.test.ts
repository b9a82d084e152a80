import * as fc from "fast-check";
import { expect, test } from "vitest";
import { statementEnd, statementRanges } from "../../../../src/core/sql/words/mod.ts";

test("the string-based and the UTF-8 statement splitter find the same end of a statement", async () => {
  const parts = ["'", '"', "`", "[", "]", "--", "/*", "*/", "\n", ";", " END", " x", " CASE", " $a(", ")"];
  const first = fc.constantFrom(
    "SELECT ",
    "CREATE TRIGGER t BEGIN x",
    "EXPLAIN QUERY PLAN CREATE TEMP TRIGGER t BEGIN x",
  );
  await fc.assert(
    fc.property(first, fc.array(fc.constantFrom(...parts)), (start, rest) => {
      const sql = start + rest.join("");
      // After `; END` anything but a semicolon is a syntax error, and the two readers may disagree.
      fc.pre(!/;.*END(?!;|$)/s.test(sql));
      const [[, end = 0] = []] = statementRanges(sql);
      expect(Math.min(end + 1, sql.length)).toBe(statementEnd(new TextEncoder().encode(sql), 0));
    }),
    { seed: 1, numRuns: 1000 },
  );
});

test("the statement splitter handles millions of doubled quotes without exhausting the regex engine", () => {
  const first = `SELECT '${";''".repeat(4_000_000)}'`;
  expect(statementRanges(`${first};SELECT 1`).map(([, end]) => end)).toEqual([first.length, first.length + 9]);
});

import { expect, test } from "vitest";
import { effectsOf, remainsOf } from "../../../src/console/query/effects.ts";
import { labelling } from "../../../src/console/query/series.ts";
import { splitStatements } from "../../../src/console/sql/statements.ts";

const nothing = "None of the statements has changed anything.";

/** In these scripts, a `!` marks the statements that fail. */
test.each([
  ["INSERT; INSERT !", true, "undone failed", nothing],
  ["INSERT; INSERT", true, "done done", "Statements 1 and 2 have taken effect nevertheless."],
  ["BEGIN; INSERT; SELECT; INSERT !; COMMIT !", false, "done undone done failed failed", nothing],
  ["BEGIN; INSERT; INSERT !; COMMIT", false, "done done failed done", "Statement 2 has taken effect nevertheless."],
  ["BEGIN; INSERT; END !; INSERT", false, "done undone failed done", "Statement 4 has taken effect nevertheless."],
  ["BEGIN; INSERT; ROLLBACK", false, "done undone done", nothing],
  ["BEGIN; INSERT", false, "done undone", nothing],
  ["SAVEPOINT a; INSERT; INSERT !; RELEASE ! a", false, "done undone failed failed", nothing],
  [
    "BEGIN; INSERT; SAVEPOINT a; INSERT; ROLLBACK TO A; RELEASE a; COMMIT",
    false,
    "done done done undone done done done",
    "Statement 2 has taken effect nevertheless.",
  ],
  ["SELECT; SELECT !", false, "done failed", null],
  ["INSERT !", false, "failed", null],
])("the console knows what remains of %s (atomic: %s)", (script, isAtomic, expected, remains) => {
  const statements = splitStatements(script);
  const failures = statements.map(({ sql }) => sql.includes("!"));
  const effects = effectsOf(statements, failures, isAtomic);
  expect(effects.join(" ")).toBe(expected);
  expect(remainsOf(statements, effects)).toBe(remains);
});

test.each([
  [0.004, 2, "0.004"],
  [-0.123456, 2, "-0.1235"],
  [0.5, 2, "0.50"],
  [0, 2, "0.00"],
  [1234.567, 2, "1,234.57"],
  [2.5e-9, 0, "2.50e-9"],
  [{ integer: "9223372036854775807" }, 0, "9,223,372,036,854,775,807"],
  [null, 2, ""],
])("a chart labels %j among numbers with %i decimals as %j", (value, decimals, label) => {
  expect(labelling(decimals)(value)).toBe(label);
});

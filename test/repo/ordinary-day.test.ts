import { expect, test } from "vitest";
import { differencesBetween, type Observations, objections } from "../e2e/upgrade/ordinary-day/comparison.ts";

const nothing: Observations = { data: {}, plans: {}, counts: {} };
const compare = (before: Partial<Observations>, after: Partial<Observations>): readonly string[] =>
  differencesBetween({ ...nothing, ...before }, { ...nothing, ...after });

test.each([
  [["a", "b"], []],
  [["a"], ["t: lost 1 (b)"]],
  [["a", "b", "b"], ["t: gained 1 (b)"]],
  [["a", "c"], ["t: lost 1 (b), gained 1 (c)"]],
  [["b", "a"], ["t: the order has changed"]],
])("the rows %j in place of a and b give the differences %j", (rows, differences) => {
  expect(compare({ data: { t: ["a", "b"] } }, { data: { t: rows } })).toEqual(differences);
});

test.each([
  ["SEARCH t USING INDEX i (a=?)", "SCAN t LEFT-JOIN", true],
  ["SEARCH t USING INDEX i (a=?)", "SCAN t USING COVERING INDEX i", true],
  ["SEARCH t USING INDEX i (a=?)", "SEARCH t USING AUTOMATIC COVERING INDEX (a=?)", true],
  ["SEARCH t USING INDEX i (a=?)", "BLOOM FILTER ON t (a=?)", true],
  ["SEARCH t USING INDEX i (a=?)", "SEARCH t USING INDEX j (a=?)", false],
  ["SCAN u", "SCAN t", true],
  ["SCAN t", "SCAN t USING COVERING INDEX i", false],
  ["SCAN t", "SEARCH t USING INDEX i (a=?)", false],
])("a plan that changes from %s to %s has a new scan: %s", (before, after, isNew) => {
  expect(compare({ plans: { q: [before] } }, { plans: { q: [after] } })).toEqual(isNew ? ["q: a new scan of t"] : []);
});

test.each([
  [100, 10, false],
  [100, 149, false],
  [100, 150, true],
  [0, 0, false],
  [1, 3, false],
  [0, 3, true],
])("a count that changes from %d to %d is worse: %s", (before, after, isWorse) => {
  const differences = compare({ counts: { n: before } }, { counts: { n: after } });
  expect(differences).toEqual(isWorse ? [`n: ${after} instead of ${before}`] : []);
});

test("whatever only one of the days has observed is a difference", () => {
  const day = { data: { t: ["a"] }, plans: { q: [] }, counts: { n: 0 } };
  expect(compare(day, {})).toHaveLength(3);
  expect(compare({}, day)).toHaveLength(3);
});

test("a difference is accepted only if it is listed with a reason, and a listed one has to occur", () => {
  const accepted = [
    { pattern: /^a:/, reason: "It is deliberate." },
    { pattern: /^b:/, reason: "" },
    { pattern: /^d:/, reason: "It was deliberate." },
  ];
  expect(objections(["a: 1", "b: 1", "c: 1"], accepted)).toEqual([
    "b: 1",
    "c: 1",
    "/^d:/ is listed, but no longer differs",
  ]);
});

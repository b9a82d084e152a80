/** A leading space keeps a number off the fast paths without changing its meaning, so these tests compare it with and without one. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ColumnTally } from "../../../../src/core/tabular/reading/column-tally.ts";
import { markOf, storageOf } from "../../../../src/core/tabular/reading/column-types.ts";
import { isLongFraction, numberIn } from "../../../../src/core/tabular/reading/numbers.ts";

const marks = [".", ","] as const;
const fractions = fc.oneof(
  fc.noBias(fc.integer()).map((number) => String(number / 7001)),
  fc.stringMatching(/^-?[1-9]\d{0,22}\.\d{14,42}$/),
  fc.stringMatching(/^-?[01]\.50{14,16}$/),
);
const lookalikes = fc.stringMatching(/^[-+$]?0?\d{0,23}[.,]\d{0,20}(e5|%|-|\.1)?$/);

test("the fast path for long fractions gives the same SQL as the general parser", async () => {
  const texts = await fc.sample(fc.oneof(fractions, lookalikes), { seed: 1, numRuns: 3000 });
  expect(texts.filter(isLongFraction).length).toBeGreaterThan(1000);
  for (const text of texts)
    for (const mark of marks) expect(numberIn(text, mark), text).toBe(numberIn(` ${text}`, mark));
});

function verdictsOn(texts: readonly string[]): unknown {
  const tally = new ColumnTally(10_000, ",");
  for (const [line, text] of texts.entries()) tally.add(text, line + 1);
  const notation = { ...markOf([tally], ";"), separator: ";", chosenDates: undefined, provenDates: null };
  return [notation, storageOf(tally, { name: "a", declared: undefined, chosen: undefined }, notation)];
}

test("the fast path for long fractions gives the same types and warnings as the general parser", async () => {
  const others = fc.constantFrom("+49", "(3)", "1,5", "1.5", "1.234", "007", "NA", "tea");
  const columns = fc.array(fc.oneof(fractions, fractions, lookalikes, others), { maxLength: 5 });
  for (const texts of await fc.sample(columns, { seed: 1, numRuns: 1000 })) {
    const padded = texts.map((text) => (isLongFraction(text) ? ` ${text}` : text));
    expect(verdictsOn(texts), texts.join(" ")).toEqual(verdictsOn(padded));
  }
});

import { expect, test } from "vitest";
import { partitionPoint } from "../../../src/core/base/mod.ts";

test("partitionPoint returns the first of equal values, or the end if all values are lower", () => {
  const values = [2, 3, 3, 5];
  const firstFrom = (from: number, sought: number): number =>
    partitionPoint(from, values.length, (place) => (values[place] ?? 0) < sought);
  expect([1, 2, 3, 4, 5, 6].map((sought) => firstFrom(0, sought))).toEqual([0, 0, 1, 3, 3, 4]);
  expect(firstFrom(2, 3)).toBe(2);
  expect(partitionPoint(0, 0, () => true)).toBe(0);
});

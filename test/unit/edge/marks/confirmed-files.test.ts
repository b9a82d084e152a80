import { expect, test } from "vitest";
import {
  keptCount,
  markOf,
  missingOf,
  noteAnswer,
  parseConfirmedWrites,
} from "../../../../src/core/edge/marks/confirmed-files.ts";

const hash = "0".repeat(32);
const file = {
  hash,
  target: { type: "default" },
  birthMs: 500,
  through: 10,
  gapCount: 0,
  gapEnd: 0,
  lostCount: 0,
} as const;

test.each([
  ["a copy that has them all", { through: 10, lostCount: 0 }, 10, 0],
  ["a copy that is only behind", { through: 4, lostCount: 0 }, 4, 0],
  ["a mark that has gone back", { through: 4, lostCount: 0 }, 10, 6],
  ["the same loss, after a later write has passed over it", { through: 11, lostCount: 6 }, 10, 6],
  ["a second loss", { through: 9, lostCount: 2 }, 10, 3],
  ["writes that the hub has lost before their answer arrived", { through: 10, lostCount: 0 }, 15, 0],
])("the writes that are missing in %s", (_, mark, dueCount, expected) => {
  expect(missingOf(file, mark, dueCount).count).toBe(expected);
});

test.each([
  ["0.8.0", undefined],
  ["a later release", 3],
])("a gap that a hub of %s has reported counts once, whichever state the copy is in", (_, lostTotal) => {
  const answered = { ...file };
  noteAnswer(answered, { through: 12, lostCount: 3, lostTotal, knownFrom: 0, rejections: [], obstacle: null }, 12);
  const marks = [10, 7].map((through) => ({ through, lostCount: 0 }));
  for (const mark of [...marks, { through: 12, lostCount: lostTotal ?? 0 }])
    expect(missingOf(answered, mark, 10)).toMatchObject({ count: 3, end: 10 });
});

test("only a state from before the rollback has the lost writes, although a later one has more", () => {
  const passed = { through: 15, lostCount: 3 };
  const missing = missingOf(file, passed, 10);
  const earlier = [10, 9, 7].map((through) => ({ through, lostCount: 0 }));
  expect([...earlier, passed].map((mark) => keptCount(missing, 3, mark))).toEqual([3, 2, 0, 0]);
});

test("an absent mark means a loss, unless it may have expired", () => {
  const marks = new Map();
  expect(markOf(file, { marks, horizonMs: 499 })).toEqual({ through: 0, lostCount: 0 });
  expect(markOf(file, { marks, horizonMs: 500 })).toBe(null);
  expect(markOf({ ...file, birthMs: null }, { marks, horizonMs: 500 })).not.toBe(null);
});

test("a damaged record is recognized", () => {
  const text = JSON.stringify({ files: [file], loss: { count: 1, saveError: null } });
  expect(parseConfirmedWrites(text)).toEqual(JSON.parse(text));
  for (const damaged of ["", text.slice(0, -1), text.replace("through", "thr0ugh"), text.replace("000", "0x0")])
    expect(parseConfirmedWrites(damaged)).toBe(null);
});

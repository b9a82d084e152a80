import * as fc from "fast-check";
import { expect, test } from "vitest";
import { applyPageChanges, writePageChanges } from "../../../../src/core/storage/log/page-changes.ts";

const pageWords = 128;

/** A page and its next version, which differ in some runs. */
const versions = fc
  .record({
    before: fc.uint32Array({ minLength: pageWords, maxLength: pageWords }),
    runs: fc.array(
      fc.record({
        at: fc.nat(pageWords - 1),
        words: fc.uint32Array({ minLength: 1, maxLength: 80 }),
      }),
      { maxLength: 12 },
    ),
  })
  .map(({ before, runs }) => {
    const after = before.slice();
    for (const { at, words } of runs) after.set(words.subarray(0, pageWords - at), at);
    return { before, after };
  });

test("a page diff reproduces the new page and is at most one word larger than a page", async () => {
  await fc.assert(
    fc.property(versions, fc.nat(5), ({ before, after }, at) => {
      const into = new Uint32Array(at + pageWords + 1);
      const end = writePageChanges(before, after, into, at);
      expect(end).toBeLessThanOrEqual(into.length);
      const page = before.slice();
      expect(applyPageChanges(into.subarray(at, end), page)).toBe(true);
      expect(page).toEqual(after);
    }),
    { numRuns: 500 },
  );
});

test("the diff of an unchanged page is empty, and changing every other word costs no more than a page", () => {
  const before = new Uint32Array(pageWords);
  const into = new Uint32Array(pageWords + 1);
  expect(writePageChanges(before, before, into, 0)).toBe(0);
  const after = before.map((_, word) => word % 2);
  expect(writePageChanges(before, after, into, 0)).toBe(pageWords);
});

test("applying an arbitrary page diff never writes beyond the page, and out-of-range diffs are rejected", async () => {
  await fc.assert(
    fc.property(fc.uint32Array({ maxLength: 40 }), (changes) => {
      const memory = new Uint32Array(pageWords + 8);
      applyPageChanges(changes, memory.subarray(0, pageWords));
      expect(memory.subarray(pageWords)).toEqual(new Uint32Array(8));
    }),
  );
  expect(applyPageChanges(Uint32Array.of((pageWords << 16) | 1, 7), new Uint32Array(pageWords))).toBe(false);
  expect(applyPageChanges(Uint32Array.of(2, 7), new Uint32Array(pageWords))).toBe(false);
});

test("page diffs work for 64 KiB pages, whether all words change or only the last", () => {
  const before = new Uint32Array(65_536 / 4);
  for (const after of [before.map((_, word) => word + 1), before.with(-1, 7)]) {
    const into = new Uint32Array(before.length + 1);
    const end = writePageChanges(before, after, into, 0);
    const page = before.slice();
    expect(applyPageChanges(into.subarray(0, end), page)).toBe(true);
    expect(page).toEqual(after);
  }
});

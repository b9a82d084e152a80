import { array, assert, integer, nat, property, record } from "fast-check";
import { expect, test } from "vitest";
import { ChangeHistory } from "../../../../src/core/backup/log/change-history.ts";
import { entryAt, versionAt } from "./committed-entries.ts";

const ample = 2 ** 24;
const clockAt = (ms: number) => ({ monotonicMs: () => ms, nowMs: () => ms });
const pagesOf = (history: ChangeHistory, index: number): readonly number[] | null => {
  const changed = history.since(versionAt(index).checksum);
  return changed === null
    ? null
    : [...changed.lists({ pageSize: 512, pageCount: 1_000 }, 1_000)].flatMap((list) => [...list]);
};

test("the log shipper's history returns the pages changed since a version, plus at most 10 s of earlier changes", () => {
  const history = new ChangeHistory(versionAt(3), ample);
  expect(pagesOf(history, 3)).toEqual([]);
  history.add(entryAt(4, [1, 2]), clockAt(0));
  history.add(entryAt(6, [7]), clockAt(9_999));
  history.add(entryAt(9, [1, 5]), clockAt(10_000));
  expect(pagesOf(history, 3)).toEqual([1, 2, 5, 7]);
  expect(pagesOf(history, 4)).toEqual([1, 2, 5, 7]);
  expect(pagesOf(history, 6)).toEqual([1, 5]);
  expect(pagesOf(history, 9)).toEqual([]);
  expect(pagesOf(history, 5)).toBeNull();
  expect(history.newest).toEqual({ ...versionAt(9), timeMs: 9000, receivedMs: 10_000, isLive: true });
});

test("the log shipper's history counts every page as changed after a database is loaded", () => {
  const history = new ChangeHistory(versionAt(0), ample);
  history.add(entryAt(1, [1]), clockAt(0));
  history.add(entryAt(2, "all"), clockAt(20_000));
  expect(history.since(versionAt(1).checksum)?.isAll).toBe(true);
  expect(history.since(versionAt(2).checksum)?.isEmpty).toBe(true);
});

test("under any memory limit, the log shipper's history returns either all pages changed since a version or null", async () => {
  const step = record({ pages: array(integer({ min: 1, max: 900 }), { minLength: 1 }), afterMs: nat(12_000) });
  await assert(
    property(array(step), nat(20_000), (steps, memoryBytesMax) => {
      const history = new ChangeHistory(versionAt(0), memoryBytesMax);
      let nowMs = 0;
      for (const [at, { pages, afterMs }] of steps.entries()) {
        nowMs += afterMs;
        history.add(entryAt(at + 1, pages), clockAt(nowMs));
      }
      for (let index = 0; index <= steps.length; index++) {
        const told = pagesOf(history, index);
        const changed = steps.slice(index).flatMap(({ pages }) => pages);
        if (told !== null) expect(told).toEqual(expect.arrayContaining(changed));
        else expect(index).toBeLessThan(steps.length);
      }
    }),
  );
});

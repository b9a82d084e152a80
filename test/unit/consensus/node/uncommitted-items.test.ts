import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type LogIndex, logIndex } from "../../../../src/core/base/mod.ts";
import { UncommittedItems } from "../../../../src/core/consensus/node/mod.ts";

const items = (...indexes: readonly number[]) => indexes.map((index) => ({ index: logIndex(index) }));

test("data buffered for uncommitted log entries is returned once, in order, when their index commits", () => {
  const ahead = new UncommittedItems<{ index: LogIndex }>();
  ahead.logged(null, items(1, 3));
  ahead.logged(4, items(4));
  expect(ahead.take(logIndex(3))).toEqual(items(1, 3));
  expect(ahead.take(logIndex(3))).toEqual([]);
  expect(ahead.find(({ index }) => index === 4)).toEqual({ index: 4 });
  expect(ahead.take(logIndex(9))).toEqual(items(4));
});

test("data buffered for truncated log entries is ignored until the storage engine confirms the truncation", () => {
  const ahead = new UncommittedItems<{ index: LogIndex }>();
  ahead.logged(1, items(5, 6));
  ahead.cut(3, logIndex(6));
  // The engine received this job before the truncation.
  ahead.logged(2, items(7));
  ahead.logged(null, items(8));
  expect(ahead.valid(items(5, 6))).toEqual(items(5));
  // The truncation, and the entries that are stored with it.
  ahead.logged(3, items(6));
  expect(ahead.valid(items(6))).toEqual(items(6));
  ahead.logged(4, items(7));
  expect(ahead.take(logIndex(9))).toEqual(items(5, 6, 7));
});

test("each of two pending log truncations discards the data buffered for its entries until storage confirms it", () => {
  const ahead = new UncommittedItems<{ index: LogIndex }>();
  ahead.cut(2, logIndex(6));
  ahead.cut(4, logIndex(4));
  ahead.logged(2, items(6));
  ahead.logged(3, items(3));
  ahead.logged(4, items(4));
  expect(ahead.take(logIndex(9))).toEqual(items(3, 4));
});

/** Adds or truncates entries. The engine is `lag` jobs behind. */
const job = fc.oneof(
  fc.record({ type: fc.constant("add" as const) }),
  fc.record({ type: fc.constant("cut" as const), back: fc.nat(5) }),
);

test("the data buffered for uncommitted entries ends up matching the log, however late the storage engine reports", async () => {
  await fc.assert(
    fc.property(fc.array(job, { maxLength: 30 }), fc.array(fc.nat(3), { maxLength: 60 }), (jobs, delays) => {
      const ahead = new UncommittedItems<{ index: LogIndex; job: number }>();
      const log: { index: LogIndex; job: number }[] = [];
      const reports: (() => void)[] = [];
      for (const [jobId, one] of jobs.entries()) {
        if (one.type === "add") {
          const item = { index: logIndex(log.length + 1), job: jobId };
          log.push(item);
          reports.push(() => ahead.logged(jobId, [item]));
        } else {
          log.length = Math.max(0, log.length - one.back);
          ahead.cut(jobId, logIndex(log.length + 1));
          reports.push(() => ahead.logged(jobId, []));
        }
        for (let count = delays[jobId] ?? 0; count > 0; count--) reports.shift()?.();
      }
      for (const report of reports) report();
      expect(ahead.take(logIndex(100))).toEqual(log);
    }),
  );
});

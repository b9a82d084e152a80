import { expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import { EntryCache } from "../../../../src/core/cluster/replication/entry-cache.ts";
import type { EntryBatch } from "../../../../src/core/storage/files/mod.ts";

/** One entry of 4 kB in the log, of which ten bytes are sent to followers. */
const small = (index: number): EntryBatch => ({
  first: logIndex(index),
  sizes: Uint32Array.of(4_000),
  carriedSizes: Uint32Array.of(10),
  lastTerm: term(1),
  images: [],
  bytes: new Uint8Array(10),
});

const has = (cache: EntryCache, index: number): boolean =>
  cache.find({
    first: logIndex(index),
    runs: [{ first: logIndex(index), term: term(1) }],
    bytes: [4_000],
    configurations: [],
  }) !== null;

test("the entry cache counts entries by their size in the log, and evicts them in batches", () => {
  const cache = new EntryCache(4_000_000);
  let drops = 0;
  let oldest = 1;
  for (let index = 1; index <= 10_000; index++) {
    cache.add(small(index), term(1));
    if (!has(cache, oldest)) {
      drops++;
      while (!has(cache, oldest)) oldest++;
      expect(index - oldest + 1).toBe(750);
    }
    expect(index - oldest).toBeLessThan(1_000);
  }
  expect(drops).toBeLessThan(40);
});

test("cached entries expire after a whole interval", () => {
  const cache = new EntryCache(32e6);
  for (let index = 1; index <= 3_000; index++) {
    cache.add(small(index), term(1));
    if (index % 1_000 === 0) cache.expire();
  }
  expect([2_000, 2_001, 3_000].map((index) => has(cache, index))).toEqual([false, true, true]);
});

import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { RecentRows } from "../../../../src/core/cluster/replication/recent-rows.ts";
import { cannotCollect, survivors } from "../../../support/collected.ts";

test.skipIf(cannotCollect)(
  "the cache of recent row changes frees those beyond its size limit immediately",
  async () => {
    const recent = new RecentRows(10 * 10_200);
    const added = Array.from({ length: 15 }, (_, place) => {
      const [index, changes] = [logIndex(place + 1), new Uint8Array(10_000)];
      recent.logged([{ index, timeMs: 0, changes }]);
      recent.commit(index);
      return new WeakRef(changes);
    });
    expect(await survivors(added)).toBe(10);
    expect(recent.next({ index: logIndex(4), row: 0 })).toBeNull();
    expect(recent.next({ index: logIndex(5), row: 0 })).toMatchObject({ index: 6, changes: { length: 10_000 } });
  },
);

test("row changes expire after a whole interval, except for the last megabyte", () => {
  const recent = new RecentRows(32e6);
  const commit = (first: number, last: number): void => {
    for (let index = first; index <= last; index++)
      recent.logged([{ index: logIndex(index), timeMs: 0, changes: new Uint8Array(100_000) }]);
    recent.commit(logIndex(last));
  };
  const oldest = (): number =>
    Array.from({ length: 100 }, (_, index) => recent.next({ index: logIndex(index), row: 0 })).findIndex(Boolean) + 1;
  commit(1, 50);
  recent.expire();
  expect(oldest()).toBe(1);
  commit(51, 80);
  recent.expire();
  expect(oldest()).toBe(51);
  recent.expire();
  expect(oldest()).toBe(71);
});

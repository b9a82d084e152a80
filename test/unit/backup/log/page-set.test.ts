import { array, assert, boolean, integer, property, tuple } from "fast-check";
import { expect, test } from "vitest";
import { PageSet } from "../../../../src/core/backup/log/page-set.ts";

const pgno = integer({ min: 1, max: 20_000 });

test("the backup's set of changed pages yields each page once, in order, up to the last page of the database", async () => {
  await assert(
    property(array(array(pgno)), pgno, integer({ min: 1, max: 50 }), (added, pageCount, countMax) => {
      const set = new PageSet();
      for (const pgnos of added) {
        const other = new PageSet();
        other.add(Uint32Array.from(pgnos));
        set.addSet(other);
      }
      const lists = [...set.lists({ pageSize: 4096, pageCount }, countMax)];
      const expected = [...new Set(added.flat())].filter((page) => page <= pageCount).sort((a, b) => a - b);
      expect(lists.flatMap((list) => [...list])).toEqual(expected);
      expect(lists.every(({ length }, at) => length === countMax || at === lists.length - 1)).toBe(true);
      expect(set.isEmpty).toBe(added.flat().length === 0);
    }),
  );
});

test("once the backup's set of changed pages covers all pages, it still does after more pages are added", async () => {
  await assert(
    property(tuple(array(pgno), boolean()), ([pgnos, comesFirst]) => {
      const [set, all] = [new PageSet(), new PageSet()];
      all.add("all");
      if (comesFirst) set.addSet(all);
      set.add(Uint32Array.from(pgnos));
      if (!comesFirst) set.addSet(all);
      expect(set.isAll).toBe(true);
      expect([...set.lists({ pageSize: 4096, pageCount: 5 }, 3)]).toEqual([
        Uint32Array.of(1, 2, 3),
        Uint32Array.of(4, 5),
      ]);
    }),
  );
});

test("the backup's set of changed pages takes less than 45 kB for each GB of a database", () => {
  const set = new PageSet();
  const pageCount = 2 ** 18;
  set.add(Uint32Array.from({ length: pageCount }, (_, at) => at + 1));
  expect(set.memoryBytes).toBeLessThan(45_000);
});

test("the backup's set of changed pages never lists SQLite's lock page", () => {
  const set = new PageSet();
  set.add("all");
  const pages = [...set.lists({ pageSize: 65_536, pageCount: 16_386 }, 20_000)].flatMap((list) => [...list]);
  expect([pages.length, pages.slice(-2)]).toEqual([16_385, [16_384, 16_386]]);
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { IdMap } from "../../../src/core/base/mod.ts";

test("the map for increasing IDs holds the same entries as a standard Map, even when IDs collide in a slot", async () => {
  const steps = fc.array(fc.tuple(fc.boolean(), fc.nat(9)), { minLength: 30, maxLength: 60 });
  const property = fc.property(fc.constantFrom(0, 2 ** 31 - 20, 2 ** 40), steps, (first, drawn) => {
    const [map, model] = [new IdMap<number, object>(4), new Map<number, object>()];
    let last = first;
    for (const [adds, distance] of drawn) {
      if (adds) {
        last += 1 + (distance % 3);
        const value = { last };
        model.set(last, value);
        map.add(last, value);
      } else expect(map.delete(last - distance)).toBe(model.delete(last - distance));
      expect(map.get(last - distance)).toBe(model.get(last - distance));
      expect([map.size, ...map.entries()]).toEqual([model.size, ...model]);
    }
  });
  await fc.assert(property);
});

test("iterating over the map for increasing IDs skips entries that are deleted or added meanwhile", () => {
  const map = new IdMap<number, object>(2);
  for (const id of [1, 2, 3]) map.add(id, {});
  const seen: number[] = [];
  for (const [id] of map.entries()) {
    seen.push(id);
    map.delete(2);
    map.add(id + 10, {});
  }
  expect(seen).toEqual([1, 3]);
});

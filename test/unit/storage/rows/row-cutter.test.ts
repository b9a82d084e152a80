import * as fc from "fast-check";
import { expect, test } from "vitest";
import { RowCutter } from "../../../../src/core/storage/rows/mod.ts";
import { changes, streamOf } from "./changes-fixture.ts";

test("splitting row changes into chunks keeps their order, and each chunk describes the tables that it uses", async () => {
  await fc.assert(
    fc.property(
      changes,
      fc.integer({ min: 1, max: 2000 }),
      fc.array(fc.integer({ min: 0, max: 4000 }), { maxLength: 6 }),
      (all, bytesMax, cuts) => {
        const stream = streamOf(all);
        let next = 0;
        let hasEnded = false;
        const cutter = new RowCutter(bytesMax, ({ firstRow, rowCount, isLast, changes: bytes }) => {
          expect([firstRow, hasEnded]).toEqual([next, false]);
          expect(bytes).toEqual(streamOf(all.slice(firstRow, firstRow + rowCount)));
          if (rowCount > 1) expect(bytes.length).toBeLessThanOrEqual(bytesMax);
          next += rowCount;
          hasEnded = isLast;
        });
        const places = [0, ...cuts.filter((cut) => cut < stream.length).sort((a, b) => a - b), stream.length];
        for (const [nth, from] of places.entries()) cutter.add(stream.slice(from, places[nth + 1] ?? from));
        cutter.end();
        expect([next, hasEnded]).toEqual([all.length, all.length > 0]);
      },
    ),
    { numRuns: 500 },
  );
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { firstInCi } from "../../../support/variants.ts";
import { GroupEngine, sqlite } from "./group-fixture.ts";
import { ask, contents, load, schema } from "./random-requests.ts";

function freshEngine(instance: Sqlite, foreignKeys: boolean): GroupEngine {
  const engine = new GroupEngine(instance, foreignKeys);
  engine.run({ sql: schema });
  return engine;
}

const runs = Number(process.env.QUOLITE_PROPERTY_RUNS ?? "150");

test.each(firstInCi([true, false]))(
  "a group commit gives the same results and data as running its requests one by one (foreign keys: %s)",
  async (foreignKeys) => {
    const instance = await sqlite();
    await fc.assert(
      fc.property(fc.array(fc.oneof({ weight: 12, arbitrary: ask }, load), { minLength: 1, maxLength: 12 }), (asks) => {
        const grouped = freshEngine(instance, foreignKeys);
        const single = freshEngine(instance, foreignKeys);
        try {
          expect(grouped.run(...asks)).toEqual(asks.map((one) => single.runAlone(one)));
          expect(contents(grouped)).toEqual(contents(single));
        } finally {
          grouped.close();
          single.close();
        }
      }),
      { numRuns: runs },
    );
  },
);

import { describe, expect, test } from "vitest";
import { dataDirs } from "../stress/fuzz/data-directories.ts";
import { databaseTargets } from "../stress/fuzz/database-targets.ts";
import { parserTargets } from "../stress/fuzz/parser-targets.ts";
import { cutDown, fuzz } from "../stress/fuzz/run.ts";

/** The same few inputs as `npm run stress -- fuzz` generates. */
const sample = { inputs: 300, budgetMs: 20_000 };

describe("fuzzing", () => {
  const targets = [...parserTargets, dataDirs];
  test.each(targets.map((target) => [target.name, target] as const))(
    "fuzzing the target %s with malformed input finds no failure",
    async (_name, target) => {
      expect((await fuzz(target, 1, sample)).failure).toBeNull();
    },
  );

  test("fuzzing SQL statements and database files finds no failure", async () => {
    for (const target of await databaseTargets()) expect((await fuzz(target, 1, sample)).failure).toBeNull();
  });

  test("the fuzzer finds a planted bug, and shrinks the input to the bytes that trigger it", async () => {
    const target = {
      name: "fragile",
      make: (rng: { below(limit: number): number }) => Uint8Array.from({ length: 100 }, () => rng.below(256)),
      judge: (input: Uint8Array) => (input.includes(7) && input.includes(9) ? "7 and 9" : null),
    };
    const { failure } = await fuzz(target, 1, { inputs: 1000, budgetMs: 20_000 });
    if (failure === null) throw new Error("nothing was found");
    const least = await cutDown(target, failure, async () => undefined);
    expect([...least.input].sort()).toEqual([7, 9]);
  });
});

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { planMemory } from "../../../src/core/base/mod.ts";

// The table has a row on both sides of each threshold. Its values were tuned on small machines, so change one only with a measurement.
const [names = [], ...rows] = readFileSync(join(import.meta.dirname, "../../fixtures/memory-plans.tsv"), "utf8")
  .trimEnd()
  .split("\n")
  .map((line) => line.split("\t"));

test.each(rows)(
  "the memory limits for a machine of %s bytes, a process limit of %s and a runtime of %s match the tuned values",
  (...row) => {
    const [systemBytes = 0, processBytes, runtimeBytes] = row.map(Number);
    const { sizes, ...decisions } = planMemory(systemBytes, processBytes, runtimeBytes);
    const planned = Object.entries({ systemBytes, processBytes, runtimeBytes, ...decisions, ...sizes });
    expect(planned.map(([name, value]) => `${name} ${value}`)).toEqual(names.map((name, at) => `${name} ${row[at]}`));
  },
);

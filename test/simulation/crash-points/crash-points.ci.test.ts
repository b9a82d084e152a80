import { expect, test } from "vitest";
import { isFullTier } from "../../support/tier.ts";
import { type CrashRow, findingsOf, runCrashJob } from "./crash-job.ts";
import { procedureNames } from "./procedures.ts";

const task = { type: "crash", first: 1, stride: isFullTier ? 1 : 13 } as const;

test("a node ends with the cluster's data wherever it crashes while its copy is replaced", {
  timeout: 1_800_000,
}, async () => {
  const rows: CrashRow[] = [];
  // One process for all of them would grow too large.
  for (const name of procedureNames)
    rows.push(...(await runCrashJob({ procedures: [name], task, seed: 1, showsTrace: false })));
  expect(findingsOf(rows)).toEqual([]);
  expect(rows.length * task.stride).toBeGreaterThan(1_000);
});

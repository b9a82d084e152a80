import { join } from "node:path";
import { expect, test } from "vitest";
import { findingsOf, runCrashJob } from "./crash-job.ts";
import { marks } from "./marked-disks.ts";
import { procedureNames } from "./procedures.ts";

const everyProcedure = { procedures: procedureNames, seed: 1, showsTrace: false };

test("a node that crashes while its copy is replaced ends with the cluster's data, at a sample of points", async () => {
  const rows = await runCrashJob({ ...everyProcedure, task: { type: "crash", first: 55, stride: 1_000 } });
  expect(findingsOf(rows)).toEqual([]);
  expect(rows.filter(({ operation }) => operation !== null)).toHaveLength(2 * procedureNames.length);
});

test("a node finishes each procedure in which release 0.7.0 was killed", async () => {
  const dir = join(import.meta.dirname, "../../fixtures/marked-disks/31b5cff8");
  const rows = await runCrashJob({ ...everyProcedure, task: { type: "open", dir } });
  expect(findingsOf(rows)).toEqual([]);
  expect(rows).toHaveLength(marks.length);
});

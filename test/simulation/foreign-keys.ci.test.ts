import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { readVerdicts } from "../e2e/runtimes/verdicts.ts";
import { buildSimulator } from "./mutants/build-simulator.ts";

test("a cluster passes the cases of foreign-key-cases.ts", { timeout: 300_000 }, async () => {
  const program = await buildSimulator(null, "test/simulation/foreign-key-cases.ts");
  const verdicts = readVerdicts((await promisify(execFile)(process.execPath, [program])).stdout);
  for (const { name, error } of verdicts) expect.soft(error, name).toBeNull();
  expect(verdicts).toHaveLength(7);
});

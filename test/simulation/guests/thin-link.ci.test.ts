import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { readVerdicts } from "../../e2e/runtimes/verdicts.ts";
import { buildSimulator } from "../mutants/build-simulator.ts";

test("a guest on a thin link passes the cases of thin-link-cases.ts", { timeout: 300_000 }, async () => {
  const program = await buildSimulator(null, "test/simulation/guests/thin-link-cases.ts");
  const verdicts = readVerdicts((await promisify(execFile)(process.execPath, [program])).stdout);
  for (const { name, error } of verdicts) expect.soft(error, name).toBeNull();
  expect(verdicts.length).toBeGreaterThan(8);
});

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";

test("SQL with a million tokens needs no memory for each of them", () => {
  const program = join(import.meta.dirname, "many-tokens-program.ts");
  const { stdout, stderr } = spawnSync(process.execPath, ["--max-old-space-size=64", program], { encoding: "utf8" });
  expect(stdout.trim().split("\n"), stderr).toEqual([
    expect.stringContaining("no such table: gone"),
    expect.not.stringContaining("error"),
    expect.not.stringContaining("error"),
    "done",
  ]);
});

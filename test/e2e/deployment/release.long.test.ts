import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { commandFor } from "../../support/server-process.ts";

const root = join(import.meta.dirname, "../../..");
const read = (path: string): string => readFileSync(join(root, path), "utf8");

test("the release script writes a bill of materials and checksums, and the workflow's scripts exist", () => {
  const workflow = read(".github/workflows/release.yml");
  for (const [path] of workflow.matchAll(/\b(?:scripts|deploy)\/[\w-]+\.\w+/g))
    expect(existsSync(join(root, path)), path).toBe(true);
  execFileSync(commandFor("node", "scripts/build/release-papers.ts").join(" "), { shell: true, stdio: "pipe" });
  const bill: { components: { name: string }[] } = JSON.parse(read("dist/release/bill-of-materials.cdx.json"));
  const names = bill.components.map(({ name }) => name);
  expect(names).toEqual(expect.arrayContaining(["bun", "hono", "@sqlite.org/sqlite-wasm"]));
  expect(names).not.toContain("vitest");
  expect(read("dist/release/SHA256SUMS")).toMatch(/^[0-9a-f]{64} {2}quolite-\d+\.\d+\.\d+\.tgz$/m);
});

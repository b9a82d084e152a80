import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");

test.each([
  [
    "docs/troubleshooting.md",
    /^###? (?!Production checklist|Keeping a node|Stopping a node)(.+)$/gm,
    10,
    "test/e2e/cluster",
  ],
  ["docs/troubleshooting.md", /^### (Stopping a node.+)$/gm, 2, "test/e2e/node"],
  ["docs/clustering.md", /^### (.+)$/gm, 16, "test/e2e/cluster"],
  ["docs/backup.md", /^## (.+)$/gm, 4, "test/e2e/node"],
  ["docs/deploying.md", /^## (?!Runtimes|Platforms)(.+)$/gm, 7, "test/e2e/node"],
])("each procedure of %s is a test of that name", (path, heading, countMin, folder) => {
  const page = readFileSync(join(root, path), "utf8");
  const procedures = [...page.matchAll(heading)].map(([, name = ""]) => name.toLowerCase());
  expect(procedures.length).toBeGreaterThanOrEqual(countMin);
  const source = readdirSync(join(root, folder))
    .filter((name) => name.endsWith(".test.ts"))
    .map((name) => readFileSync(join(root, folder, name), "utf8"))
    .join("\n");
  const titles = source.matchAll(/(?:\b(?:test|describe)|\))\(\s*"([^"]+)"/g);
  const names = Array.from(titles, ([, name = ""]) => name.toLowerCase());
  const missing = procedures.filter((procedure) => !names.some((name) => name.split(/[:,]| \(%/)[0] === procedure));
  expect(missing).toEqual([]);
});

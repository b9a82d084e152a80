/** Holds the tables of docs/contributing/testing.md against the tags of the tests with real processes. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { isInGate } from "../support/gate-files.ts";

const root = join(import.meta.dirname, "../..");
const read = (path: string) => readFileSync(join(root, path), "utf8");

function filesInTable(heading: string) {
  const table = read("docs/contributing/testing.md")
    .split("\n\n")
    .find((block) => block.startsWith(`| ${heading} |`));
  return table?.match(/test\/[\w/-]+\.test\.ts/g) ?? [];
}

test("each promise of the README has its tests in the gate", () => {
  const files = filesInTable("promise");
  expect(files.length).toBeGreaterThan(10);
  expect(files.filter((file) => !isInGate(file))).toEqual([]);
});

test("a file with real processes has a test in the gate, or the page says why not", () => {
  const files = globSync("test/e2e/**/*.test.ts", {
    cwd: root,
  }).map((file) => file.replaceAll("\\", "/"));
  expect(files.filter((file) => !isInGate(file)).sort()).toEqual(filesInTable("only in the full tier").sort());
});

test("no test is retried", () => {
  const files = [...globSync("test/**/*.test.ts", { cwd: root }), "vitest.config.ts"];
  expect(files.filter((file) => /[{,]\s+retry: \d/.test(read(file)))).toEqual([]);
});

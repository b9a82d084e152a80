import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");
const read = (path: string) => readFileSync(join(root, path), "utf8");

test("no test is configured to retry, because a flaky test is a bug", () => {
  const files = [...globSync("test/**/*.test.ts", { cwd: root }), "vitest.config.ts"];
  expect(files.filter((file) => /[{,]\s+retry: \d/.test(read(file)))).toEqual([]);
});

test("every test file has a directory and a suffix that one of the test commands runs", () => {
  const run =
    /^test\/((unit|integration|simulation|stress|repo)\/[^.]+(\.ci)?|e2e\/smoke\/[^.]+|e2e\/(?!smoke)[^.]+(\.long)?)\.test\.ts$/;
  const files = globSync("test/**/*.test.ts", { cwd: root }).map((file) => file.replaceAll("\\", "/"));
  expect(files.filter((file) => !run.test(file))).toEqual([]);
});

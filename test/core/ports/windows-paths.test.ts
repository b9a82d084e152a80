import { expect, test } from "vitest";
import { withSlashes } from "../../../src/core/ports/mod.ts";

test.each([
  ["C:\\data\\node 1", "C:/data/node 1"],
  ["C:\\", "C:/"],
  ["\\\\server\\share\\data", "//server/share/data"],
  ["\\\\?\\C:\\data", "C:/data"],
  ["\\\\?\\UNC\\server\\share\\data", "//server/share/data"],
  ["\\\\?\\Volume{1}\\data", "//?/Volume{1}/data"],
])("the Windows path %s becomes %s", (path, expected) => {
  expect(withSlashes(path, "win32")).toBe(expected);
});

test("a backslash is part of a name on other systems", () => {
  expect(withSlashes("/data/a\\b", "linux")).toBe("/data/a\\b");
});

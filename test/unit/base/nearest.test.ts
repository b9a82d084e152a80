import { expect, test } from "vitest";
import { nearest } from "../../../src/core/base/mod.ts";

test.each([
  ["repari", "repair"],
  ["repai", "repair"],
  ["hepl", "help"],
  ["help", "help"],
  ["data", null],
  ["x", null],
  ["mysql", null],
  ["sqk", "sql"],
  ["", null],
])("the spelling suggestion for %j is %j", (word, found) => {
  expect(nearest(word, ["help", "repair", "q", "sql"])).toBe(found);
});

import { expect, test } from "vitest";
import { nearest, resembledKey } from "../../../src/core/base/mod.ts";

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

test.each([
  ["tableFilter", "table_filter"],
  ["Table-Filter", "table_filter"],
  ["tabel_filter", "table_filter"],
  ["tables", "table"],
  ["DB", "db"],
  ["dc", null],
  ["title", null],
  ["comment", null],
  ["_", null],
])("the key %j resembles %j", (key, found) => {
  expect(resembledKey(key, ["db", "table", "table_filter"])).toBe(found);
});

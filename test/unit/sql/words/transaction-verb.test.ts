import { expect, test } from "vitest";
import { readTransactionVerb } from "../../../../src/core/sql/words/mod.ts";

const read = (sql: string, from = 0): string | null => {
  const verb = readTransactionVerb(new TextEncoder().encode(sql), from);
  if (verb === null) return null;
  const words = verb.type === "begin" ? [verb.type, verb.keyword, verb.name && `'${verb.name}'`] : [verb.type];
  return `${words.filter((word) => word !== null).join(" ")}|${new TextDecoder().decode(new TextEncoder().encode(sql).subarray(verb.end))}`;
};

test.each([
  ["BEGIN", "begin|"],
  ["begin transaction", "begin|"],
  ["BEGIN DEFERRED TRANSACTION named; SELECT 1", "begin deferred 'named'| SELECT 1"],
  ["BEGIN IMMEDIATE;", "begin immediate|"],
  ["BEGIN EXCLUSIVE", "begin exclusive|"],
  ["BEGIN CONCURRENT", "begin concurrent|"],
  ["BEGIN READONLY", "begin readonly|"],
  ["BEGIN TRANSACTION READONLY", "begin 'readonly'|"],
  [" ;; -- first\n /* then */ BEGIN /* é */ IMMEDIATE -- last", "begin immediate|"],
  [`\ufeffBEGIN ${" ".repeat(250)}IMMEDIATE`, "begin immediate|"],
  ["COMMIT", "commit|"],
  ["END TRANSACTION;INSERT", "commit|INSERT"],
  ["ROLLBACK TRANSACTION", "rollback|"],
])("readTransactionVerb recognizes the verb, keyword, name and end of %j", (sql, expected) => {
  // Offsets count bytes, not characters.
  expect(read(sql.replace("é", "e"))).toBe(expected);
  expect(readTransactionVerb(new TextEncoder().encode(sql))).not.toBeNull();
});

test.each([
  "",
  "SELECT 1",
  "BEGINS",
  "BEGIN IMMEDIATE DEFERRED",
  "ROLLBACK TO a",
  "ROLLBACK TRANSACTION TO a",
  "COMMIT 1",
  "CREATE TABLE begin(x)",
  "ROLLBACK TRANSACTION TO",
])("readTransactionVerb returns null for %j, and leaves it to SQLite", (sql) => {
  expect(read(sql)).toBeNull();
});

test("readTransactionVerb starts reading at a given offset in a script", () => {
  expect(read("SELECT 1; COMMIT; SELECT 2", 9)).toBe("commit| SELECT 2");
});

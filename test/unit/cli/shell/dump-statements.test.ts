import { expect, test } from "vitest";
import { isLooseDump, needsLoad } from "../../../../src/core/cli/shell/dump-statements.ts";
import { codeOf } from "../../../../src/core/sql/words/mod.ts";

const counter = "INSERT INTO sqlite_sequence VALUES('t', 7)";
const drop = "DROP TABLE sqlite_sequence";

test.each([
  ['DROP TABLE IF EXISTS "sqlite_sequence"', true],
  ["create table main.[SQLITE_STAT4](tbl, idx)", true],
  ["INSERT INTO `main`.`sqlite_stat1` VALUES('t', NULL, '1')", true],
  ["CREATE TABLE quolite_migrations(position)", true],
  ["DROP TABLE sqlite_stat1", false],
  ["DELETE FROM sqlite_sequence", false],
  ["INSERT OR REPLACE INTO sqlite_sequence VALUES('t', 7)", false],
  ["INSERT INTO notes VALUES('sqlite_sequence')", false],
])("a transaction with %s goes to /db/load: %s", (sql, expected) => {
  expect(needsLoad(sql, codeOf(sql))).toBe(expected);
});

test.each([
  [[counter], false],
  [["CREATE TABLE sqlite_sequence(name,seq)", counter], true],
  [["INSERT INTO sqlite_stat4 VALUES(1, 2, 3, 4, 5, 6)"], true],
  [["PRAGMA foreign_keys = false;", "-- table\nDROP TABLE sqlite_sequence;", "ANALYZE", "-- end"], true],
  [["DROP TABLE sqlite_sequence; BEGIN;", counter, "COMMIT"], true],
  [["BEGIN", drop, counter, "COMMIT"], false],
  [[drop, "BEGIN", "DELETE FROM t"], false],
  [[drop, "SELECT 1"], false],
  [[drop, ".tables"], false],
  [["CREATE TABLE sqlite_sequence(name,seq)", "DELETE FROM sqlite_sequence"], false],
])("a file with %j goes to /db/load as a whole: %s", (texts, expected) => {
  expect(isLooseDump(texts)).toBe(expected);
});

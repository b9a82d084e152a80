import { expect, test } from "vitest";
import { outlives, passageOf } from "../../../../src/core/sql/executor/late-statements.ts";
import { endsTransaction, readStatement } from "../../../../src/core/sql/words/mod.ts";

const typeOf = (sql: string) => readStatement(Buffer.from(sql)).type;

test.each([
  ["-- a comment", "runs", "runs"],
  ["ROLLBACK", "runs", "runs"],
  ["BEGIN IMMEDIATE", "runs", "begins again"],
  ["SAVEPOINT a", "runs", "fails"],
  ["ROLLBACK TO a", "fails", "fails"],
  ["RELEASE a", "fails", "fails"],
  ["END", "fails and ends", "fails and ends"],
  ["SELECT 1", "fails", "fails"],
  ["; DELETE FROM t", "fails", "fails"],
])("after a time limit, %s %s, and in a lost transaction it %s", (sql, afterLimit, afterLoss) => {
  expect([passageOf(typeOf(sql), false), passageOf(typeOf(sql), true)]).toEqual([afterLimit, afterLoss]);
});

test.each([
  ["SELECT 1", true, true],
  ["DELETE FROM t", false, true],
  ["COMMIT", false, false],
])("whether a transaction outlives a timeout or a shortage in %s is %s and %s", (sql, afterTimeout, afterShortage) => {
  expect([outlives(typeOf(sql), true), outlives(typeOf(sql), false)]).toEqual([afterTimeout, afterShortage]);
});

test.each([
  ["BEGIN; DELETE FROM t; COMMIT; -- done", true],
  ["BEGIN; DELETE FROM t", false],
  ["BEGIN; COMMIT; BEGIN;;", false],
  ["BEGIN; CREATE TRIGGER a AFTER INSERT ON t BEGIN SELECT 1; END; SELECT 'COMMIT'", false],
])("whether %s ends its transaction is %s", (sql, ends) => {
  expect(endsTransaction(Buffer.from(sql))).toBe(ends);
});

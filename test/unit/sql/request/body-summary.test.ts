import { expect, test } from "vitest";
import {
  bodySummary,
  encodeBaton,
  joinBatch,
  newStream,
  schemaChangeSummary,
} from "../../../../src/core/sql/request/mod.ts";

const bytesOf = (text: string) => new TextEncoder().encode(text);
const json = (value: unknown) => bytesOf(JSON.stringify(value));
const sql = "SELECT a FROM t WHERE b = 'secret' AND c = ?";
const shown = "SELECT a FROM t WHERE b = ? AND c = ?";
const args = { named_args: [{ name: "sql", value: { type: "text", value: '"sql":"secret' } }] };
const baton = encodeBaton({ ...newStream, texts: new Map([[7, sql]]) });

test.for([
  ["text", bytesOf(sql)],
  ["json", json(["BEGIN IMMEDIATE", [sql, "secret", ["secret"], '"],["secret'], [sql, { sql: "secret" }]])],
  ["batch", joinBatch([json([[sql, "secret"]]), json([[sql, "secret"]])])],
  ["pipeline", json({ baton: null, requests: [{ type: "execute", stmt: { ...args, sql } }] })],
  ["pipeline", json({ baton, requests: [{ type: "execute", stmt: { sql_id: 7, ...args } }] })],
] as const)("a %s body shows its SQL, and no value wherever it is cut", ([format, body]) => {
  expect(bodySummary(format, body)).toBe(shown);
  for (let length = 0; length < body.length; length++)
    expect(bodySummary(format, body.subarray(0, length))).not.toContain("sec");
});

test("a body shows its first three statements, or else its BEGIN", () => {
  const tables = ["a", "b", "c", "d"].map((name) => `DELETE FROM ${name}`);
  expect(bodySummary("json", json(["BEGIN", ...tables]))).toBe(tables.slice(0, 3).join("; "));
  expect(bodySummary("json", json(["BEGIN"]))).toBe("BEGIN");
});

test.for([
  [["DROP TABLE coupons"], "DROP TABLE coupons"],
  [['DROP TABLE IF EXISTS main."my orders";'], 'DROP TABLE IF EXISTS main."my orders"'],
  [["BEGIN; SELECT 'secret'; CREATE UNIQUE INDEX i ON t(a); DROP TABLE u"], "CREATE UNIQUE INDEX i …"],
  [["CREATE TABLE t(a)", "INSERT INTO t VALUES('O'Brien', 'secret')"], "CREATE TABLE t …"],
  [["DROP TABLE t; INSERT INTO t VALUES(secret)"], "DROP TABLE t"],
  [["SELECT 'O'Brien', 'secret'", "ALTER TABLE t ADD b DEFAULT 'secret'"], "ALTER TABLE t …"],
  [["CREATE TABLE t AS SELECT 'dogs' bone', 'secret', 'cats' milk'"], "CREATE TABLE t …"],
  [["CREATE TABLE t(a DEFAULT ‘secret’, b DEFAULT $$secret$$)"], "CREATE TABLE t …"],
  [["CREATE TABLE 't(a DEFAULT secret)"], "CREATE TABLE ?"],
  [["CREATE USER bob WITH PASSWORD secret"], "CREATE USER …"],
  [["DROP TABLE t # secret"], "DROP TABLE t …"],
  [["DROP TABLE"], "DROP TABLE"],
] as const)("a log shows only the first schema change of %j, up to its name", ([statements, logged]) => {
  expect(schemaChangeSummary("json", json(statements))).toBe(logged);
});

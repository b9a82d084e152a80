import sqlite3InitModule from "@sqlite.org/sqlite-wasm";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { database, rows, run, startSqlite } from "./sqlite-fixture.ts";

const sqlite = await startSqlite({ graceMs: 0, survivesAborts: true });
const { writer } = database(sqlite);

test.each([
  ["LIKE", "A", "a", 50_000],
  ["LIKE", "%A", "xa", 25_000],
  ["LIKE", "%_é", "xyé", 12_500],
  ["GLOB", "*a", "xa", 25_000],
  ["GLOB", "*[ab]", "xb", 10_000],
])("%s handles a 50,000-byte pattern that repeats %s", (operator, piece, text, count) => {
  const match = (value: string) => rows(writer, `SELECT ? ${operator} ?`, value, piece.repeat(count));
  expect(match(text.repeat(count))).toEqual([[1]]);
  expect(match(text.repeat(count - 1))).toEqual([[0]]);
  expect(match(`${text.repeat(count)}z`)).toEqual([[0]]);
});

test.each(["LIKE", "GLOB"])("%s rejects a pattern over 50,000 bytes, as SQLite does", (operator) => {
  expect(run(writer, `SELECT 'a' ${operator} ?`, "a".repeat(50_001))).toMatchObject({
    message: "LIKE or GLOB pattern too complex",
  });
});

test("LIKE and GLOB match the same strings as in plain SQLite", async () => {
  const plain = new (await sqlite3InitModule()).oo1.DB();
  onTestFinished(() => plain.close());
  const joined = (...pieces: string[]) => fc.string({ unit: fc.constantFrom(...pieces), maxLength: 12, size: "max" });
  const like = joined("%", "%", "%a", "%é", "_", "a", "B", "\\", "\\%");
  const glob = joined("*", "*", "*a", "*é", "?", "a", "b", "*[ab]", "[^a]", "[");
  const sql = "SELECT ?1 LIKE ?2, ?1 LIKE ?2 ESCAPE '\\', ?1 LIKE ?2 ESCAPE '%', ?1 GLOB ?3";
  const property = fc.property(joined("a", "aa", "ab", "b", "é", "%"), like, glob, (text, likePattern, globPattern) => {
    const values = [text, likePattern, globPattern];
    expect(rows(writer, sql, ...values)).toEqual(plain.selectArrays(sql, values));
  });
  await fc.assert(property, { numRuns: 5_000, seed: 1 });
});

test.each([
  ["one wildcard", `%${"a".repeat(49_998)}b`],
  ["many wildcards", `${"%a".repeat(12_000)}${"a".repeat(25_000)}b`],
])("a slow LIKE pattern with %s can be interrupted, and later matches are still correct", (_, pattern) => {
  const { connection } = database(sqlite).reader();
  let checks = 0;
  connection.setInterrupt(() => ++checks > 300);
  expect(run(connection, "SELECT ? LIKE ?", "a".repeat(10_000_000), pattern)).toMatchObject({ message: "interrupted" });
  expect(rows(writer, "SELECT 'abcd' LIKE '%a%b%c%d', 'abdc' LIKE '%a%b%c%d'")).toEqual([[1, 0]]);
});

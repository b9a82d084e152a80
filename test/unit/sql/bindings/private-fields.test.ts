import { expect, test } from "vitest";
import { statusRuns, statusScanSteps, statusVmSteps } from "../../../../src/core/sql/bindings/mod.ts";
import type { Connection } from "../../../../src/core/sql/sqlite/connection.ts";
import { StorageClass } from "../../../../src/core/sql/sqlite/mod.ts";
import type { Statement } from "../../../../src/core/sql/sqlite/statement.ts";
import { database, prepare, rows, startSqlite, stepAll } from "../sqlite/sqlite-fixture.ts";

const { writer } = database(await startSqlite(), "CREATE TABLE t(r REAL); INSERT INTO t VALUES(1), (2.5), (3)");
const { heap, database: pointer } = writer as Connection;
const { exports } = heap;

const integers = [0n, -1n, 2n ** 31n - 1n, 2n ** 31n, -(2n ** 31n) - 1n, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)];
const others = [
  "r",
  "r + 0",
  "-0.0",
  "9e999",
  "NULL",
  "''",
  "'1' || 'é'",
  "x''",
  "x'00ff'",
  "zeroblob(3)",
  "json('[]')",
];

test.each([...integers.map(String), ...others])("the column %s is what SQLite's functions return", (expression) => {
  const statement = prepare(writer, `SELECT 7, ${expression} FROM t`) as Statement;
  while (statement.step() === "row") {
    const type = statement.columnType(1);
    expect(type).toBe(exports.sqlite3_column_type(statement.pointer, 1));
    expect(statement.columnNumber(1)).toBe(exports.sqlite3_column_double(statement.pointer, 1));
    // This converts a number, which then has two representations.
    const bytes = statement.columnBytes(1).slice();
    const start = exports.sqlite3_column_blob(statement.pointer, 1);
    expect(bytes).toEqual(heap.view(start, exports.sqlite3_column_bytes(statement.pointer, 1)));
    expect(statement.columnType(1)).toBe(exports.sqlite3_column_type(statement.pointer, 1));
  }
  statement.release();
});

test("a column that doesn't exist is NULL, and so is each column without a row", () => {
  const statement = prepare(writer, "SELECT 1");
  const types = () => [-1, 0, 1].map((column) => statement.columnType(column));
  const none = Array(3).fill(StorageClass.null);
  expect(types()).toEqual(none);
  statement.step();
  expect(types()).toEqual([StorageClass.null, StorageClass.integer, StorageClass.null]);
  statement.step();
  expect(types()).toEqual(none);
  statement.release();
});

test("a statement's counters are those of sqlite3_stmt_status", () => {
  const statement = prepare(writer, "SELECT sum(r) FROM t") as Statement;
  const status = (counter: number) => exports.sqlite3_stmt_status(statement.pointer, counter, 0);
  stepAll(statement);
  const expected = { scanSteps: status(statusScanSteps), vmSteps: status(statusVmSteps), autoIndexRows: 0 };
  expect(expected.scanSteps).toBe(2);
  expect(statement.takeWork()).toEqual(expected);
  expect([status(statusScanSteps), status(statusVmSteps), status(statusRuns)]).toEqual([0, 0, 1]);
  statement.release();
});

test.each(["BEGIN", "COMMIT", "SAVEPOINT s", "RELEASE s"])("inTransaction follows SQLite after %s", (sql) => {
  rows(writer, sql);
  expect(writer.inTransaction).toBe(exports.sqlite3_get_autocommit(pointer) === 0);
});

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { disallowedPragma } from "../../../../src/core/sql/request/mod.ts";
import { bodyOf, startSqlite, TestDatabase } from "./database.ts";

const sqlite = await startSqlite();
let database: TestDatabase;
beforeAll(() => {
  database = new TestDatabase(sqlite);
  database.execute(["CREATE TABLE t(id INTEGER PRIMARY KEY, v)", "INSERT INTO t VALUES(1, 'a')"]);
});
afterAll(() => database.close());

const refused = '{"error":"attempt to change database via query operation"}';

describe("writes in a query request", () => {
  test.each([
    "INSERT INTO t VALUES(2, 'b')",
    "UPDATE t SET v = 1",
    "DELETE FROM t RETURNING id",
    "CREATE TABLE u(x)",
    "CREATE TEMP TABLE u(x)",
    "DROP TABLE t",
    "ANALYZE",
    "INSERT INTO t VALUES(2, 'b'); -- note",
  ])("a query request rejects the write %s", (sql) => {
    expect(database.query([sql])).toBe(`{"results":[${refused}]}`);
    expect(database.query([sql], { associative: true })).toBe(`{"results":[${refused.replace("{", '{"rows":[],')}]}`);
  });

  test.each(["CREATE TABLE IF NOT EXISTS t(x)", "DROP TABLE IF EXISTS nosuch", "PRAGMA foreign_keys=ON"])(
    "a query request returns an empty result for the no-op %s",
    (sql) => {
      expect(database.query([sql])).toBe('{"results":[{}]}');
    },
  );

  test("a query request allows EXPLAIN of a write, and continues after a failing statement", () => {
    expect(database.query(["EXPLAIN INSERT INTO t VALUES(2, 'b')"])).toContain('"columns":["addr","opcode"');
    expect(database.query(["nonsense", "DELETE FROM t", "SELECT id FROM t"])).toContain(`${refused},{"columns":["id"]`);
    expect(database.query(["nonsense", "DELETE FROM t", "SELECT id FROM t"], { transaction: true })).toContain(
      `${refused},{"columns":["id"],"types":["integer"],"values":[[1]]}]}`,
    );
  });
});

describe("classifying /db/request bodies as read-only", () => {
  test.each<[statements: readonly string[], isRead: boolean]>([
    [["SELECT 1", "", "-- nothing", "PRAGMA user_version", "BEGIN", "COMMIT"], true],
    [["EXPLAIN INSERT INTO t VALUES(3, 'c')"], true],
    [["EXPLAIN QUERY PLAN DELETE FROM t"], true],
    [["SELECT 1; DELETE FROM t"], false],
    [["SELECT 1; BEGIN; SELECT * FROM nosuch; -- DELETE FROM t"], true],
    [["PRAGMA query_only=0", "DELETE FROM t"], true], // rejected without reaching the writer
    [["SELECT 1", "DELETE FROM t"], false],
    [["DELETE FROM t; SELECT 1"], false],
    [["SELECT * FROM nosuch"], false],
    [["nonsense"], false],
    [["BEGIN IMMEDIATE"], false],
    [["VACUUM"], false],
    [["PRAGMA user_version=4"], false],
    [["PRAGMA journal_mode"], true],
    [["CREATE TEMP TABLE x(y)"], false],
    [["INSERT INTO t VALUES(3, 'c') RETURNING id"], false],
  ])("/db/request treats %j as read-only: %s", (statements, isRead) => {
    const run = database.startRead("request", bodyOf(statements));
    if (run !== "not-read-only") run.close();
    expect(run !== "not-read-only").toBe(isRead);
  });

  test("a read-only /db/request reports errors in the same format as a query", () => {
    expect(database.request(["SELECT abs(-9223372036854775808)"], { associative: true })).toBe(
      '{"results":[{"rows":[],"error":"integer overflow"}]}',
    );
    expect(database.request(["PRAGMA query_only=0"])).toContain(disallowedPragma);
  });
});

test("a cached query reports the current column names and types after a schema change", () => {
  const own = new TestDatabase(sqlite);
  const ask = (options = {}): string => own.query(["SELECT * FROM u"], options);
  own.execute(["CREATE TABLE u(a INTEGER)", "INSERT INTO u VALUES(1)"]);
  const first = '{"results":[{"columns":["a"],"types":["integer"],"values":[[1]]}]}';
  for (let time = 0; time < 3; time++) expect(ask()).toBe(first);
  expect(JSON.stringify(JSON.parse(ask({ pretty: true })))).toBe(first);
  expect(ask({ qualifyColumns: true })).toBe(first.replace('"a"', '"u.a"'));
  expect(ask({ associative: true })).toBe('{"results":[{"types":{"a":"integer"},"rows":[{"a":1}]}]}');
  own.execute(["ALTER TABLE u RENAME COLUMN a TO b"]);
  for (let time = 0; time < 3; time++) expect(ask()).toBe(first.replace('"a"', '"b"'));
  own.execute(["ALTER TABLE u ADD COLUMN c"]);
  expect(ask()).toBe('{"results":[{"columns":["b","c"],"types":["integer",""],"values":[[1,null]]}]}');
  own.execute(["UPDATE u SET c = 'x'"]);
  expect(ask()).toBe('{"results":[{"columns":["b","c"],"types":["integer","text"],"values":[[1,"x"]]}]}');
  own.close();
});

import { describe, expect, test } from "vitest";
import { isShortRead, isShortWrite } from "../../../../src/core/sql/sqlite/short-statements.ts";

const isShort = (sql: string): boolean => isShortRead(new TextEncoder().encode(sql), 0);

describe("a short read is one SELECT from one table at most", () => {
  test.each([
    "SELECT 1",
    "select * from t where id = 1",
    ' SELECT "id", `name`, [x] FROM main."t" AS a WHERE a.id IN (1, 2, 3) ORDER BY id, name LIMIT 5 ;',
    "SELECT 'from a, b' FROM t WHERE name = 'it''s, where'",
    "SELECT id FROM t WHERE id = :id AND name = $name",
    "/* from a, b */ SELECT $a(') FROM t -- , u",
    "SELECT a FROM t INDEXED BY i WHERE b IS NULL",
  ])("the SQL classifier accepts %j as a read that is short enough for the main thread", (sql) =>
    expect(isShort(sql)).toBe(true),
  );

  test.each([
    "",
    "INSERT INTO t VALUES(1)",
    "EXPLAIN SELECT 1",
    "VALUES(1)",
    "SELECT 1; SELECT 2",
    "SELECT 1; PRAGMA integrity_check",
    "SELECT * FROM t, t u",
    "SELECT * FROM t JOIN t u",
    "SELECT * FROM (t)",
    "SELECT * FROM json_each('[]')",
    "SELECT * FROM t WHERE id IN (SELECT 1)",
    "SELECT 1 UNION SELECT 2",
    "SELECT 1 UNION VALUES(2)",
    "WITH a AS (VALUES(1)) SELECT * FROM a",
    `SELECT ${"1,".repeat(600)} 1`,
    // SQL that SQLite tokenizes in an unexpected way.
    "SELECT ?1FROM t, t u",
    "SELECT $a(') FROM t, t u, t v WHERE '')",
    "SELECT :a(') FROM t, t u, t v WHERE '')",
    "SELECT 1 IS DISTINCT FROM x WHERE 1 FROM t, t u",
    "SELECT 1 /* ' */ FROM t, t u -- ' FROM t",
    "SELECT x'' FROM t, t u",
    "SELECT 1 FROM t\u00a0where, t u",
    "SELECT * FROM t \ufeffJOIN t u",
  ])("the SQL classifier doesn't accept %j as a read that is short enough for the main thread", (sql) =>
    expect(isShort(sql)).toBe(false),
  );
});

describe("a short write changes one table and reads no other", () => {
  const isShort = (sql: string): boolean => isShortWrite(new TextEncoder().encode(sql), 0);

  test.each([
    "INSERT INTO t(a, b) VALUES(?, 'select'), (3, 4)",
    "insert or replace into main.t default values;",
    "INSERT INTO t VALUES(1) ON CONFLICT(id) DO UPDATE SET n = excluded.n + 1 RETURNING id",
    "REPLACE INTO t VALUES(1)",
    "UPDATE t SET n = n + 1 WHERE id IN (1, 2)",
    "DELETE FROM t WHERE id = :id",
  ])("the SQL classifier accepts %j as a write that is short enough for the main thread", (sql) =>
    expect(isShort(sql)).toBe(true),
  );

  test.each([
    "",
    "SELECT 1",
    "CREATE TABLE t(a)",
    "VACUUM",
    "EXPLAIN INSERT INTO t VALUES(1)",
    "INSERT INTO t SELECT * FROM t",
    "INSERT INTO t \ufeffSELECT * \ufeffFROM t",
    "INSERT INTO t VALUES((SELECT max(id) FROM t))",
    "WITH a AS (VALUES(1)) INSERT INTO t SELECT * FROM a",
    "UPDATE t SET n = u.n FROM u WHERE u.id = t.id",
    "DELETE FROM t WHERE id IN (SELECT id FROM u)",
    "INSERT INTO t VALUES(1); DROP TABLE t",
    "INSERT INTO t VALUES(1) -- ' \n SELECT",
    "INSERT INTO t VALUES($a('), (SELECT ''))",
    `INSERT INTO t VALUES(${"1,".repeat(600)} 1)`,
  ])("the SQL classifier doesn't accept %j as a write that is short enough for the main thread", (sql) =>
    expect(isShort(sql)).toBe(false),
  );
});

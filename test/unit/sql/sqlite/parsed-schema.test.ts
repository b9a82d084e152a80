import { expect, test } from "vitest";
import { MemorySnapshots } from "./memory-store.ts";
import { database, prepare, refusal, rows, startSqlite } from "./sqlite-fixture.ts";

const sqlite = await startSqlite();

test.each([
  "SELECT * FROM t UNION ALL SELECT 8, 9",
  "SELECT * FROM t ORDER BY 2",
  "SELECT * FROM t JOIN t AS u USING(b)",
  "SELECT 1 WHERE (1, 2) IN (SELECT * FROM t)",
])("a reader with a stale cached schema runs %s against the new schema", (sql) => {
  const { store, writer, reader } = database(sqlite, "CREATE TABLE t(a)");
  const { connection } = reader();
  rows(connection, "SELECT * FROM t");
  rows(writer, "ALTER TABLE t ADD COLUMN b");
  store.publish();
  expect(rows(connection, sql)).toEqual(rows(writer, sql));
  connection.close();
  writer.close();
});

test.each([
  ["is malformed", "UPDATE sqlite_schema SET sql = 'CREATE TABLE t(('", 1e6],
  ["has a statement beyond the limit", `UPDATE sqlite_schema SET sql = 'CREATE TABLE t(${"a".repeat(2000)})'`, 1024],
])("connections open with a schema that %s, and only their statements fail", (_name, change, sqlBytesMax) => {
  const { store, writer } = database(sqlite, "CREATE TABLE t(a)");
  expect(writer.runOnSchema(change).ok).toBe(true);
  writer.close();
  store.publish();
  const options = { foreignKeys: true, sqlBytesMax, cacheBytes: 1 << 20 };
  for (const connection of [
    sqlite.openWriter(store, options),
    sqlite.openReader(new MemorySnapshots(store), options),
  ]) {
    for (const sql of ["SELECT * FROM t", "CREATE TABLE u(a)", "PRAGMA auto_vacuum=1"])
      expect(refusal(connection, sql).message).toContain("malformed database schema (t)");
    connection.resetState();
    connection.close();
  }
});

test("a cached statement is reused until the schema changes, even if the change is rolled back", () => {
  const { writer } = database(sqlite, "CREATE TABLE t(a); CREATE VIEW v AS SELECT 1");
  const cached = () => {
    const statement = prepare(writer, "SELECT * FROM v");
    statement.release();
    return statement;
  };
  const first = cached();
  rows(writer, "INSERT INTO t VALUES(1); CREATE TABLE IF NOT EXISTS t(a)");
  expect(cached()).toBe(first);
  rows(writer, "BEGIN; DROP VIEW v; CREATE VIEW v AS SELECT 2");
  expect(rows(writer, "SELECT * FROM v")).toEqual([[2]]);
  rows(writer, "ROLLBACK");
  expect(rows(writer, "SELECT * FROM v")).toEqual([[1]]);
  writer.close();
});

test("an EXPLAIN fails instead of reading freed memory if the schema is discarded before its next step", () => {
  const { writer } = database(sqlite, "CREATE TABLE t(a)");
  const statement = prepare(writer, "EXPLAIN INSERT INTO t VALUES(1)");
  expect(statement.step()).toBe("row");
  writer.forgetSchema();
  expect(statement.step()).toMatchObject({ message: "database schema has changed: run the EXPLAIN again" });
  writer.close();
});

test("an EXPLAIN that needs no schema runs although other SQL has parsed one since", () => {
  const { store, writer } = database(sqlite, "CREATE TABLE t(a)");
  const connection = sqlite.openReader(new MemorySnapshots(store), { foreignKeys: false });
  rows(connection, "SELECT * FROM t");
  rows(writer, "CREATE TABLE u(a)");
  store.publish();
  const statement = prepare(connection, "EXPLAIN SELECT 1");
  rows(connection, "SELECT * FROM t");
  expect(statement.step()).toBe("row");
  connection.close();
  writer.close();
});

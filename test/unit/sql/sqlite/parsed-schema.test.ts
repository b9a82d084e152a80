import { expect, test } from "vitest";
import { MemorySnapshots } from "./memory-store.ts";
import { database, refusal, rows, startSqlite } from "./sqlite-fixture.ts";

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

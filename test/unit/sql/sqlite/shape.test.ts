import { beforeAll, expect, test } from "vitest";
import type { SqlConnection, Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { database, prepare, rows, startSqlite } from "./sqlite-fixture.ts";

let sqlite: Sqlite;
beforeAll(async () => {
  sqlite = await startSqlite();
});

/** Returns the names and declared types after the first step. */
function shape(connection: SqlConnection, sql: string): (string | null)[] {
  const statement = prepare(connection, sql);
  statement.step();
  const columns: (string | null)[] = [];
  for (let at = 0; at < statement.columnCount(); at += 1) {
    columns.push(new TextDecoder().decode(statement.columnName(at)), statement.columnDeclaredType(at));
  }
  statement.release();
  return columns;
}

test("a cached statement reports the columns of the current schema after each schema change", () => {
  const { store, writer, reader } = database(sqlite, "CREATE TABLE t(a INTEGER)");
  const { connection } = reader();
  const all = "SELECT * FROM t";
  for (const row of ["", "INSERT INTO t(a) VALUES(1)"]) {
    const changes: [string, (string | null)[]][] = [
      ["", ["a", "INTEGER"]],
      ["ALTER TABLE t ADD COLUMN b TEXT", ["a", "INTEGER", "b", "TEXT"]],
      ["ALTER TABLE t RENAME COLUMN b TO c", ["a", "INTEGER", "c", "TEXT"]],
      ["ALTER TABLE t DROP COLUMN c", ["a", "INTEGER"]],
      ["DROP TABLE t; CREATE TABLE t(x BLOB, a REAL, y)", ["x", "BLOB", "a", "REAL", "y", null]],
      ["DROP TABLE t; CREATE VIEW t AS SELECT 1 AS a, 'x' AS b", ["a", null, "b", null]],
      ["DROP VIEW t; CREATE TABLE t(a INTEGER)", ["a", "INTEGER"]],
    ];
    for (const [change, columns] of changes) {
      rows(writer, `${change}; ${change.includes("CREATE TABLE t(a INTEGER)") ? row : ""}`);
      store.publish();
      expect(shape(writer, all), change).toEqual(columns);
      expect(shape(connection, all), change).toEqual(columns);
    }
  }
});

test("a reader with a cached schema immediately sees a table that was created or dropped", () => {
  const { store, writer, reader } = database(sqlite);
  const { connection } = reader();
  expect(connection.prepare(new TextEncoder().encode("SELECT * FROM t"), 0).ok).toBe(false);
  rows(writer, "CREATE TABLE t(a); INSERT INTO t VALUES(1)");
  store.publish();
  expect(rows(connection, "SELECT * FROM t")).toEqual([[1]]);
  rows(writer, "DROP TABLE t");
  store.publish();
  const statement = prepare(connection, "SELECT 1");
  statement.release();
  expect(() => rows(connection, "SELECT * FROM t")).toThrow("no such table: t");
});

test("a rename that would turn a view's NATURAL JOIN into a cross join is refused", () => {
  const { writer } = database(
    sqlite,
    `CREATE TABLE item(sku, name); CREATE TABLE stock(sku, n);
     INSERT INTO item VALUES(1, 'tea'), (2, 'jam'); INSERT INTO stock VALUES(1, 5), (2, 7);
     CREATE VIEW shelf AS SELECT name, n FROM item NATURAL JOIN stock`,
  );
  expect(() => rows(writer, "ALTER TABLE item RENAME sku TO code")).toThrow("participates in a NATURAL JOIN");
  expect(rows(writer, "SELECT count(*) FROM shelf")).toEqual([[2]]);
});

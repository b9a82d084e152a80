import { expect, test } from "vitest";
import { PlainConnection } from "./plain-sqlite.ts";

test("case_sensitive_like after a write to an R-Tree doesn't change LIKE in plain SQLite's other connections", () => {
  using writer = new PlainConnection(":memory:");
  writer.run("CREATE VIRTUAL TABLE r USING rtree(id, low, high)");
  writer.runAll(["BEGIN", "INSERT INTO r VALUES(1, 2, 3)", "PRAGMA case_sensitive_like = ON"]);
  using reader = new PlainConnection(":memory:");
  reader.runAll(["CREATE TABLE t(b TEXT UNIQUE)", "INSERT INTO t VALUES('p')"]);
  expect(reader.run("SELECT count(*) FROM t WHERE b LIKE 'P'")).toMatchObject({ rows: [[1]] });
});

test("plain SQLite can open a full-text index after a rollback over a failed ALTER TABLE and a write to an R-Tree", () => {
  using db = new PlainConnection(":memory:");
  db.run("CREATE VIRTUAL TABLE f USING fts5(body)");
  db.run("CREATE VIRTUAL TABLE r USING rtree(id, low, high)");
  for (const sql of ["CREATE TABLE e(a)", "CREATE TABLE t(a, b)", "BEGIN", "SAVEPOINT s", "DROP TABLE e"]) db.run(sql);
  expect(db.run("ALTER TABLE t RENAME COLUMN b TO a").error).toContain("duplicate column name");
  db.run("INSERT INTO r VALUES(1, 2, 3)");
  db.run("ROLLBACK TO s");
  expect(db.run("INSERT INTO f VALUES('p')")).toMatchObject({ changes: 1 });
});

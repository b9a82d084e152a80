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

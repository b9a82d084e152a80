/** Inside a transaction, SQLite keeps the rows of some failed statements. A client that has begun none must never see that. */
import { expect, onTestFinished, test } from "vitest";
import { DirectRunner } from "../../../../src/core/sql/executor/mod.ts";
import { startSqlite, TestDatabase } from "./database.ts";

const sqlite = await startSqlite();
const wrongType = "INSERT INTO t VALUES(1), ('x')";

function open(): TestDatabase {
  const database = new TestDatabase(sqlite);
  onTestFinished(() => database.close());
  database.execute(["CREATE TABLE t(x INT) STRICT"]);
  return database;
}

test.each([
  ["INSERT INTO t SELECT 1 UNION ALL SELECT value FROM json_each('x')", "malformed JSON"],
  [wrongType, "cannot store TEXT"],
  [`${wrongType} RETURNING x`, "cannot store TEXT"],
])("%s leaves its group, and then leaves no row", (sql, message) => {
  const database = open();
  expect(database.inGroup("execute", [sql])).toBe("alone, touched");
  expect(database.execute([sql])).toContain(message);
  expect(database.query(["SELECT count(*) FROM t"])).toContain("[[0]]");
});

test("a direct write with a wrong type has no effect that its group could commit", () => {
  const { writer, clock } = open();
  writer.run("BEGIN");
  expect(new DirectRunner(clock).write(writer, { sql: wrongType, values: [], bytes: 0 }, "group")).toBeNull();
});
